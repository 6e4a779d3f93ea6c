//! `cargo xtask package`: builds the packages of docs/guide/install.md from the files in `deploy`.

mod binary;
mod command;
mod libraries;
mod servers;
mod stage;

pub(crate) use command::{Kind, package};
