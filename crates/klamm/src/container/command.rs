//! Reads the container's environment and mounted files, and starts the node or prints its properties.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};

use admin::text_files::read_properties;
use anyhow::{Context as _, Result};
use clap::Subcommand;
use terminal::output::{note, write_line};

use super::escapes::file_text;
use super::health;
use super::image::Image;
use super::variables::{Mounts, NodeVariables};
use super::volumes::Volumes;
use crate::node_tools::server_command;

/// The steps of the container image's start scripts.
#[derive(Debug, Subcommand)]
pub(crate) enum ContainerCommand {
    /// Run the node. This writes no configuration file, so the root file system can be read-only.
    Run {
        /// Only check the settings, like `klamm server --check`.
        #[arg(long)]
        check: bool,
    },
    /// Print the node's properties, except for cluster.id, which `kafka-storage format` stores.
    Properties,
    /// Check the running node at its own addresses.
    Health,
}

impl ContainerCommand {
    pub(crate) fn run(self) -> Result<()> {
        match self {
            Self::Run { check } => {
                let (node, file) = configure()?;
                let mut server = server_command()?;
                server
                    .args(file)
                    .args(check.then_some("--check"))
                    .args(node.keeps_default_port.then_some("--keep-default-port"));
                Err(server.env_clear().envs(node.variables).exec()).context("can't start the node")
            }
            Self::Properties => {
                let mut properties = configure()?.0.properties();
                properties.remove("cluster.id");
                write_line(&file_text(&properties))
            }
            Self::Health => health::check(),
        }
    }
}

/// Translates the environment, and logs the decisions. Also returns the path of the mounted `server.properties`.
fn configure() -> Result<(NodeVariables, Option<PathBuf>)> {
    let variables: BTreeMap<String, String> = std::env::vars().collect();
    let mut mounts = Mounts::new(Path::new("/"), &variables);
    mounts.volumes = Volumes::parse(&String::from_utf8_lossy(
        &std::fs::read("/proc/self/mountinfo").unwrap_or_default(),
    ));
    // An inaccessible file counts as present, so that reading it fails. Otherwise the node would silently start with
    // the defaults.
    let apaches =
        Some(PathBuf::from("/mnt/shared/config/server.properties")).filter(|file| file.try_exists().unwrap_or(true));
    let file = apaches
        .map(|file| (file, Image::Apache))
        .or_else(|| Some((mounts.bitnamis_file("server.properties")?, Image::Bitnami)));
    if let Some((path, image)) = &file {
        mounts.file = read_properties(path)?;
        mounts.file_image = Some(*image);
    }
    let mut node = NodeVariables::new(variables, mounts);
    // The decisions also explain an error.
    let translated = node.translate();
    node.notes.iter().for_each(|text| note(text));
    translated?;
    Ok((node, file.map(|(path, _)| path)))
}
