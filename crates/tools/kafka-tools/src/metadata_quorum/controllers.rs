//! `kafka-metadata-quorum add-controller` and `remove-controller`.

use std::path::Path;

use admin::connection::host_port;
use admin::message_fields::str_bytes;
use admin::quorum::{add_voter, remove_voter};
use admin::text_files::read_properties;
use anyhow::{Context as _, Result, ensure};
use config::{Endpoint, Properties};
use types::DirectoryId;
use wire::messages::add_raft_voter_request::Listener;

use crate::cluster::unregister_controller;
use crate::toolkit::connect::connection;
use crate::toolkit::options::Options;
use crate::toolkit::report::write_line;

/// Adds the controller whose configuration file is `--command-config`. It runs on that controller's machine.
pub(super) async fn add(options: &Options) -> Result<()> {
    let file = options.value("command-config")?;
    let file = file.context("add-controller needs the new controller's configuration file as --command-config")?;
    let properties = read_properties(Path::new(file))?;
    let controller =
        NewController::of(&properties).with_context(|| format!("{file} isn't a controller's configuration"))?;
    let NewController {
        id,
        metadata_dir,
        listeners,
    } = controller;
    let meta = Path::new(metadata_dir).join("meta.properties");
    let directory = read_properties(&meta)?.get("directory.id").and_then(DirectoryId::parse);
    let directory = directory.with_context(|| format!("{} has no directory.id", meta.display()))?;
    let shown = |it: &Listener| format!("{}://{}", it.name.as_str(), host_port(&it.host, it.port.into()));
    let endpoints = listeners.iter().map(shown).collect::<Vec<_>>().join(", ");
    let connection = connection(options)?;
    let done = if options.has("dry-run") {
        "DRY RUN of adding"
    } else {
        add_voter(
            &mut connection.connect().await?,
            id,
            directory,
            listeners,
            connection.timeout_ms(),
        )
        .await?;
        "Added"
    };
    write_line(&format!(
        "{done} controller {id} with directory id {directory} and endpoints: {endpoints}"
    ))
}

pub(super) async fn remove(options: &Options) -> Result<()> {
    options.require(&["controller-id", "controller-directory-id"])?;
    let id: i32 = options.number("controller-id")?.unwrap_or_default();
    ensure!(id >= 0, "Invalid negative --controller-id: {id}");
    let directory = options.value("controller-directory-id")?.and_then(DirectoryId::parse);
    let directory =
        directory.context("--controller-directory-id isn't a directory id, as `describe --status` shows it")?;
    let (connection, is_dry) = (connection(options)?, options.has("dry-run"));
    if !is_dry {
        remove_voter(&mut connection.connect().await?, id, directory).await?;
    }
    let done = if is_dry { "DRY RUN of removing" } else { "Removed" };
    write_line(&format!("{done} KRaft controller {id} with directory id {directory}"))?;
    if !options.has("unregister") {
        return Ok(());
    }
    if !is_dry {
        unregister_controller(&connection, id).await?;
    }
    let done = if is_dry {
        "DRY RUN of unregistering"
    } else {
        "Unregistered"
    };
    write_line(&format!("{done} KRaft controller {id}"))
}

/// What the configuration file says about a controller.
#[derive(Debug)]
struct NewController<'a> {
    id: i32,
    metadata_dir: &'a str,
    listeners: Vec<Listener>,
}

impl<'a> NewController<'a> {
    fn of(properties: &'a Properties) -> Result<Self> {
        let list = |key: &str| {
            let items = properties.get(key).unwrap_or_default().split(',');
            items.map(str::trim).filter(|item| !item.is_empty())
        };
        let id = list("node.id").next().and_then(|id| id.parse().ok());
        let id = id.filter(|id| *id >= 0).context("node.id is missing or invalid")?;
        ensure!(
            list("process.roles").any(|role| role == "controller"),
            "process.roles lacks controller"
        );
        let metadata_dir = ["metadata.log.dir", "log.dirs", "log.dir"]
            .into_iter()
            .flat_map(list)
            .next();
        let listener = |name: &str| {
            let all = list("advertised.listeners").chain(list("listeners"));
            let found = all
                .filter_map(|it| it.split_once("://"))
                .find(|(found, _)| found.eq_ignore_ascii_case(name));
            let endpoint = found.and_then(|(_, address)| Endpoint::parse(address));
            let Endpoint { host, port } =
                endpoint.with_context(|| format!("the listener {name} has no valid address"))?;
            Ok(Listener::default()
                .with_name(str_bytes(&name.to_uppercase()))
                .with_host(str_bytes(if host.is_empty() { "localhost" } else { &host }))
                .with_port(port))
        };
        let listeners: Vec<Listener> = list("controller.listener.names").map(listener).collect::<Result<_>>()?;
        ensure!(!listeners.is_empty(), "controller.listener.names is missing");
        Ok(Self {
            id,
            metadata_dir: metadata_dir.context("metadata.log.dir and log.dirs are missing")?,
            listeners,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "node.id=4\nprocess.roles=broker,controller\nlog.dirs=/a,/b\ncontroller.listener.names=one,TWO\n\
        listeners=PLAINTEXT://:1,ONE://0.0.0.0:2,TWO://:3\nadvertised.listeners=ONE://[::1]:4\n";

    #[test]
    fn a_controller_has_the_advertised_addresses_of_its_controller_listeners() {
        let properties = Properties::parse(FILE);
        let found = NewController::of(&properties).unwrap();
        assert_eq!((found.id, found.metadata_dir), (4, "/a"));
        let listeners = found
            .listeners
            .iter()
            .map(|it| (it.name.as_str(), it.host.as_str(), it.port));
        assert_eq!(
            listeners.collect::<Vec<_>>(),
            [("ONE", "::1", 4), ("TWO", "localhost", 3)]
        );
    }

    #[test]
    fn an_error_names_the_setting() {
        for (line, part) in [
            ("node.id=-1", "node.id"),
            ("process.roles=broker", "process.roles"),
            ("log.dirs=", "log.dirs"),
            ("controller.listener.names=THREE", "THREE"),
            ("controller.listener.names=", "controller.listener.names"),
        ] {
            let error = NewController::of(&Properties::parse(&format!("{FILE}{line}"))).unwrap_err();
            assert!(error.to_string().contains(part), "{error}");
        }
    }
}
