//! Reads the container's environment and mounted files, and starts the node or prints its properties.

use std::os::unix::process::CommandExt as _;
use std::path::Path;

use admin::output::{note, write_line};
use admin::text_files::read_properties;
use anyhow::{Context as _, Result};
use clap::Subcommand;
use config::Properties;

use super::variables::{DATA_VOLUME, Mounts, NodeVariables};
use crate::node_tools::server_command;

/// The paths at which Kafka's container images look for a mounted configuration. The first file that exists is used.
const FILES: [&str; 3] = [
    "/mnt/shared/config/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];

/// The steps of the container image's start scripts.
#[derive(Debug, Subcommand)]
pub(crate) enum ContainerCommand {
    /// Run the node. This writes no configuration file, so the root file system can be read-only.
    Run,
    /// Print the node's properties, except for cluster.id, which `kafka-storage format` stores.
    Properties,
}

impl ContainerCommand {
    pub(crate) fn run(self) -> Result<()> {
        // An inaccessible file counts as present, so that reading it fails. Otherwise the node would silently start
        // with the defaults.
        let file = FILES
            .into_iter()
            .map(Path::new)
            .find(|file| file.try_exists().unwrap_or(true));
        let mounts = Mounts {
            file: file.map(read_properties).transpose()?.unwrap_or_default(),
            is_bitnamis_file: file.is_some_and(|file| file.iter().any(|part| part == "bitnami")),
            root: "/".into(),
            has_data: Path::new(DATA_VOLUME).join("meta.properties").exists(),
        };
        let node = NodeVariables::new(std::env::vars().collect(), mounts)?;
        if node.replaces_zookeeper {
            note("ZooKeeper isn't used: this broker is its own controller, and forms a cluster of one node.");
        }
        if !node.unused.is_empty() {
            let names = node.unused.join(", ");
            note(&format!(
                "warning: set without effect: {names} (no TLS or SASL listener uses them, \
                 or other settings override them)"
            ));
        }
        match self {
            Self::Run => {
                let mut server = server_command()?;
                server
                    .args(file)
                    .args(node.keeps_default_port.then_some("--keep-default-port"));
                Err(server.env_clear().envs(node.variables).exec()).context("can't start the node")
            }
            Self::Properties => {
                let mut properties = node.properties();
                properties.remove("cluster.id");
                write_line(&file_text(&properties))
            }
        }
    }
}

fn file_text(properties: &Properties) -> String {
    let escape = |value: &str| value.replace('\\', "\\\\").replace('\n', "\\n").replace('\r', "\\r");
    let lines: Vec<String> = properties
        .iter()
        .map(|(key, value)| format!("{key}={}", escape(value)))
        .collect();
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_properties_are_read_back_unchanged() {
        let mut properties = Properties::new();
        properties.set("listeners", "A://:1,\r\nB://:2\\");
        assert_eq!(
            Properties::parse(&file_text(&properties)).get("listeners"),
            properties.get("listeners")
        );
    }
}
