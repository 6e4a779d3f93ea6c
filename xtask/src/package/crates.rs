//! The outside crates that are linked into `klamm`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::Value;

use super::platform::Platform;
use super::stage::output_of;
use crate::cargo::cargo;
use crate::metadata::{list, text};

/// An outside crate.
#[derive(Debug, Default)]
pub(super) struct Crate {
    pub(super) name: String,
    pub(super) version: String,
    /// An SPDX expression.
    pub(super) license: String,
    pub(super) authors: Vec<String>,
    /// The folder with its source.
    pub(super) folder: PathBuf,
}

/// The crates that are linked on at least one of the platforms.
pub(super) fn linked_crates(root: &Path, platforms: &[Platform]) -> Result<Vec<Crate>> {
    // `cargo metadata` alone would add the crates that only the features of tests need.
    let mut tree = cargo(
        root,
        "tree --locked --package klamm --edges normal,no-proc-macro --prefix none",
    );
    let mut metadata = cargo(root, "metadata --locked --format-version 1");
    for platform in platforms {
        tree.args(["--target", platform.rust_target]);
        metadata.args(["--filter-platform", platform.rust_target]);
    }
    let tree = output_of(&mut tree)?;
    let linked: BTreeSet<_> = tree.lines().filter_map(name_and_version).collect();
    let metadata: Value = serde_json::from_str(&output_of(&mut metadata)?)?;
    let own = list(&metadata, "workspace_members")?;
    let mut crates = Vec::new();
    for package in list(&metadata, "packages")? {
        let (name, version) = (text(package, "name")?, text(package, "version")?);
        if own.contains(&package["id"]) || !linked.contains(&(name, version)) {
            continue;
        }
        let license = text(package, "license").with_context(|| format!("{name} names no licence"))?;
        let authors = list(package, "authors")?.iter().filter_map(Value::as_str);
        crates.push(Crate {
            name: name.to_owned(),
            version: version.to_owned(),
            // Old manifests separate alternatives with a slash.
            license: license.replace(" / ", "/").replace('/', " OR "),
            authors: authors.map(str::to_owned).collect(),
            folder: Path::new(text(package, "manifest_path")?).with_file_name(""),
        });
    }
    Ok(crates)
}

fn name_and_version(line: &str) -> Option<(&str, &str)> {
    let mut words = line.split(' ');
    Some((words.next()?, words.next()?.strip_prefix('v')?))
}
