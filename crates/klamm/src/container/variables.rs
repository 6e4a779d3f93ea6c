//! Translates the environment variables of Kafka's container images into those of `klamm server`, and adds the images'
//! defaults.
//!
//! Variables win over the mounted file, and both win over the defaults.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::Result;
use config::{Endpoint, Properties, properties_from_environment};

use super::data_directory::MARKED_DATA_VOLUME;
use super::escapes::unescaped;
use super::image::Image;
use super::security::is_security_variable;
use super::single_node::VOTERS;
use super::volumes::Volumes;

/// The folders in which Bitnami's image looks for mounted files. The first folder that has the file wins.
pub(super) const BITNAMIS_FOLDERS: [&str; 2] = ["bitnami/kafka/config", "opt/bitnami/kafka/config"];

/// Variables that count as unset if they are empty. Templates that brokers and controllers share leave them empty.
const UNSET_IF_EMPTY: [&str; 3] = ["CLUSTER_ID", "KAFKA_ADVERTISED_LISTENERS", "KAFKA_CLUSTER_ID"];

/// The files and volumes that are mounted into the container.
#[derive(Debug, Default)]
pub(super) struct Mounts {
    /// The entries of `server.properties`.
    pub(super) file: Properties,
    /// The image at whose path `server.properties` is mounted.
    pub(super) file_image: Option<Image>,
    pub(super) volumes: Volumes,
    /// The root of the container's file system.
    pub(super) root: PathBuf,
    bitnamis_folders: Vec<PathBuf>,
}

impl Mounts {
    /// Creates the mounts below `root`, still without a file and volumes.
    pub(super) fn new(root: &Path, variables: &BTreeMap<String, String>) -> Self {
        let chosen = variables
            .get("KAFKA_MOUNTED_CONF_DIR")
            .filter(|folder| !folder.is_empty());
        let folders = chosen.map(String::as_str).into_iter().chain(BITNAMIS_FOLDERS);
        Self {
            root: root.to_owned(),
            bitnamis_folders: folders
                .map(|folder| root.join(folder.trim_start_matches('/')))
                .collect(),
            ..Self::default()
        }
    }

    /// The path of the file `name` in Bitnami's folders, if it exists. An inaccessible file is treated as existing, so
    /// that the attempt to read it reports the error.
    pub(super) fn bitnamis_file(&self, name: &str) -> Option<PathBuf> {
        let mut paths = self.bitnamis_folders.iter().map(|folder| folder.join(name));
        paths.find(|path| path.try_exists().unwrap_or(true))
    }
}

/// The environment for `klamm server`. It has no `Debug`, because variables contain passwords.
#[derive(Default)]
pub(super) struct NodeVariables {
    pub(super) variables: BTreeMap<String, String>,
    /// The image that the configuration was written for.
    pub(super) image: Image,
    /// Whether the node listens on port 9092 in addition to its advertised port (`--keep-default-port`). Docker may
    /// forward the advertised port to port 9092 inside the container.
    pub(super) keeps_default_port: bool,
    /// The names of the variables that only another image reads.
    pub(super) ignored: Vec<String>,
    /// The decisions and warnings for the log.
    pub(super) notes: Vec<String>,
    pub(super) mounts: Mounts,
}

impl NodeVariables {
    pub(super) fn new(mut variables: BTreeMap<String, String>, mounts: Mounts) -> Self {
        variables.retain(|name, value| name != "KAFKA_LOG_DIRS" || value != MARKED_DATA_VOLUME);
        Self {
            variables,
            mounts,
            ..Self::default()
        }
    }

    /// Turns the container's variables into those of `klamm server`.
    pub(super) fn translate(&mut self) -> Result<()> {
        let earlier = self.earlier_data();
        self.choose_image();
        self.check_ignored(&earlier)?;
        let forbids_plaintext = self.forbids_plaintext();
        if self.image == Image::Bitnami {
            self.translate_bitnami_names()?;
        }
        self.variables
            .retain(|name, value| !UNSET_IF_EMPTY.contains(&name.as_str()) || !value.is_empty());
        for (name, value) in &mut self.variables {
            if key_of(name).is_some_and(|key| !key.starts_with("klamm.")) && !is_security_variable(name) {
                *value = unescaped(value);
            }
        }
        self.choose_data_directory(earlier);
        if self.image == Image::Bitnami {
            self.name_bitnamis_listeners();
        }
        self.derive_listeners();
        self.complete_quorum()?;
        self.translate_security(forbids_plaintext)
    }

    /// The mounted file's properties, overridden by the environment variables.
    pub(super) fn properties(&self) -> Properties {
        let mut properties = self.mounts.file.clone();
        properties.merge(properties_from_environment(&self.variables));
        properties
    }

    pub(super) fn get(&self, key: &str) -> Option<String> {
        self.properties()
            .get(key)
            .map(|value| value.trim().to_owned())
            .filter(|value| !value.is_empty())
    }

    pub(super) fn set(&mut self, key: &str, value: &str) {
        // Several names give the same key, for example with `-` and with `___`.
        self.variables.retain(|name, _| key_of(name).as_deref() != Some(key));
        self.variables.insert(variable_of(key), value.to_owned());
    }

    pub(super) fn set_default(&mut self, key: &str, value: &str) {
        if self.get(key).is_none() {
            self.set(key, value);
        }
    }

    /// Sets `listeners` if it is missing: the node listens on each advertised port, on all interfaces. A controller
    /// also listens on its port in the list of voters.
    fn derive_listeners(&mut self) {
        if self.get("listeners").is_some() {
            return;
        }
        let roles = self.get("process.roles").unwrap_or_default();
        let advertised = self.get("advertised.listeners").unwrap_or_default();
        let mut listeners: Vec<String> = ports(&advertised)
            .map(|(name, port)| format!("{name}://:{port}"))
            .collect();
        self.keeps_default_port = roles == "broker"
            && listeners.len() == 1
            && ports(&advertised).all(|(name, port)| name.eq_ignore_ascii_case("PLAINTEXT") && port != 9092);
        if listeners.is_empty() && roles != "controller" {
            listeners.push("PLAINTEXT://:9092".to_owned());
        }
        if let Some((name, port)) = self.controller_listener()
            && roles.contains("controller")
            && ports(&advertised).all(|(other, _)| other != name)
        {
            listeners.push(format!("{name}://:{port}"));
        }
        if roles.is_empty() {
            self.set_default("advertised.listeners", "PLAINTEXT://localhost:9092");
        }
        self.set("listeners", &listeners.join(","));
    }

    pub(super) fn node_id(&self) -> Option<String> {
        self.get("node.id").or_else(|| self.get("broker.id"))
    }

    pub(super) fn controller_name(&self) -> Option<String> {
        let names = self.get("controller.listener.names")?;
        Some(names.split(',').next()?.trim().to_owned())
    }

    fn controller_listener(&self) -> Option<(String, u16)> {
        let (voters, prefix) = (self.get(VOTERS)?, format!("{}@", self.node_id()?));
        let address = voters.split(',').find_map(|voter| voter.trim().strip_prefix(&prefix))?;
        Some((self.controller_name()?, Endpoint::parse(address)?.port))
    }

    /// The address that the listener `name` binds.
    pub(super) fn listener(&self, name: &str) -> Option<Endpoint> {
        let listeners = self.get("listeners")?;
        let (_, endpoint) = endpoints(&listeners).find(|(known, _)| known.eq_ignore_ascii_case(name))?;
        Some(endpoint)
    }

    /// The name of the listener at which brokers reach each other.
    pub(super) fn inter_broker_name(&self) -> String {
        self.get("inter.broker.listener.name")
            .or_else(|| self.get("security.inter.broker.protocol"))
            .unwrap_or_else(|| "PLAINTEXT".to_owned())
    }
}

/// The key that `klamm server` reads from this variable.
pub(super) fn key_of(name: &str) -> Option<String> {
    let properties = properties_from_environment([(name, "")]);
    let (key, _) = properties.iter().next()?;
    Some(key.to_owned())
}

/// The name of the variable for this key.
pub(super) fn variable_of(key: &str) -> String {
    let name = key.replace('_', "__").replace('-', "___").replace('.', "_");
    format!("KAFKA_{}", name.to_ascii_uppercase())
}

/// The names and addresses in a list of listeners. Invalid entries are skipped here, and reported when the node starts.
pub(super) fn endpoints(listeners: &str) -> impl Iterator<Item = (&str, Endpoint)> {
    listeners.split(',').filter_map(|listener| {
        let (name, address) = listener.trim().split_once("://")?;
        Some((name, Endpoint::parse(address)?))
    })
}

/// The names and ports in a list of listeners.
pub(super) fn ports(listeners: &str) -> impl Iterator<Item = (&str, u16)> {
    endpoints(listeners).map(|(name, endpoint)| (name, endpoint.port))
}

#[cfg(test)]
#[path = "variables_tests.rs"]
mod tests;
