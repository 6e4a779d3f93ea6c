//! The workspace's crates, from `cargo metadata`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use serde_json::Value;

/// A crate of the workspace.
#[derive(Debug)]
pub(crate) struct Package {
    pub(crate) name: String,
    /// Its folder, relative to the root.
    pub(crate) folder: String,
    pub(crate) dependencies: Vec<Dependency>,
}

/// A direct dependency of any kind.
#[derive(Debug, Default)]
pub(crate) struct Dependency {
    pub(crate) name: String,
    /// The version requirement.
    pub(crate) version: String,
    /// The requested features, with `default` unless it is switched off.
    pub(crate) features: BTreeSet<String>,
    /// Whether it is a crate of this workspace.
    pub(crate) inside: bool,
    pub(crate) kind: DependencyKind,
}

/// The table of the manifest that names a dependency.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DependencyKind {
    #[default]
    Normal,
    Dev,
    Build,
}

/// All crates of the workspace with their direct dependencies.
pub(crate) fn packages(root: &Path) -> anyhow::Result<Vec<Package>> {
    list(&document(root)?, "packages")?
        .iter()
        .map(|package| read_package(root, package))
        .collect()
}

/// The names of the crates that cargo selects without an option.
pub(crate) fn default_members(root: &Path) -> anyhow::Result<Vec<String>> {
    let document = document(root)?;
    let ids = list(&document, "workspace_default_members")?;
    list(&document, "packages")?
        .iter()
        .filter(|package| ids.contains(&package["id"]))
        .map(|package| Ok(text(package, "name")?.to_owned()))
        .collect()
}

fn document(root: &Path) -> anyhow::Result<Value> {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--format-version", "1", "--no-deps", "--offline"])
        .current_dir(root)
        .output()
        .context("can't run cargo metadata")?;
    ensure!(
        output.status.success(),
        "cargo metadata: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(serde_json::from_slice(&output.stdout)?)
}

fn read_package(root: &Path, package: &Value) -> anyhow::Result<Package> {
    let manifest = Path::new(text(package, "manifest_path")?);
    let folder = manifest.parent().context("the path of a manifest has no folder")?;
    let folder = folder
        .strip_prefix(root)
        .unwrap_or(folder)
        .to_string_lossy()
        .replace('\\', "/");
    let dependencies = list(package, "dependencies")?
        .iter()
        .map(read_dependency)
        .collect::<anyhow::Result<_>>()?;
    Ok(Package {
        name: text(package, "name")?.to_owned(),
        folder,
        dependencies,
    })
}

fn read_dependency(dependency: &Value) -> anyhow::Result<Dependency> {
    let named = list(dependency, "features")?.iter().filter_map(Value::as_str);
    let default = (dependency["uses_default_features"] == true).then_some("default");
    Ok(Dependency {
        name: text(dependency, "name")?.to_owned(),
        version: text(dependency, "req")?.to_owned(),
        features: named.chain(default).map(str::to_owned).collect(),
        inside: dependency["path"].is_string(),
        kind: match dependency["kind"].as_str() {
            Some("dev") => DependencyKind::Dev,
            Some("build") => DependencyKind::Build,
            _ => DependencyKind::Normal,
        },
    })
}

pub(crate) fn list<'a>(value: &'a Value, key: &str) -> anyhow::Result<&'a Vec<Value>> {
    value[key]
        .as_array()
        .with_context(|| format!("cargo metadata has no list '{key}'"))
}

pub(crate) fn text<'a>(value: &'a Value, key: &str) -> anyhow::Result<&'a str> {
    value[key]
        .as_str()
        .with_context(|| format!("cargo metadata has no '{key}'"))
}
