//! `cargo xtask package` and `release`: build the packages of docs/guide/install.md from the files in `deploy`.

mod binary;
mod command;
mod contents;
mod crates;
mod libraries;
mod notices;
mod platform;
mod release;
mod sbom;
mod servers;
mod stage;

pub(crate) use command::{Kind, package};
pub(crate) use release::{ReleaseOptions, release};
