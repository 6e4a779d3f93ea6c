//! `cargo xtask layers`: checks the dependencies between crates.
//!
//! The rules are the tables `layers` and `doors` in ARCHITECTURE.md, so that the document stays correct:
//! * LAYER-1: a crate and its tests depend only on the crates in its row of `layers`. Every crate has a row.
//! * LAYER-2: a third-party crate that is listed in `doors` is used only in the folders of its row.
//! * LAYER-3: crates/logic is pure ([`crate::purity`]).
//! * LAYER-5: tests compile each outside crate with one set of features ([`crate::workspace_hack`]).
//! * LAYER-6: only tests depend on crates/testing.
//! * LAYER-7: a node reserves the memory for each decompression ([`crate::decompression`]).
//!
//! It also checks that each invariant id has one meaning ([`crate::invariant_ids`]).

use std::fs;
use std::path::Path;

use anyhow::Context;

use crate::invariant_ids::check_ids;
use crate::metadata::{DependencyKind, Package, packages};
use crate::sources::{Source, sources};
use crate::table::{Row, table};
use crate::workspace_hack::{HACK, check_features};
use crate::{outcome, purity};

const TESTING: &str = "crates/testing";

/// Checks all rules and reports all violations.
pub(crate) fn layers(root: &Path) -> anyhow::Result<()> {
    let document = fs::read_to_string(root.join("ARCHITECTURE.md")).context("can't read ARCHITECTURE.md")?;
    let mut packages = packages(root)?;
    let mut violations = check_features(&packages);
    // This crate has no code, so the other rules don't apply to it.
    packages.retain(|package| package.name != HACK);
    for package in &mut packages {
        package.dependencies.retain(|dependency| dependency.name != HACK);
    }
    let doors = table(&document, "doors")?;
    violations.extend(check_layers(&packages, &table(&document, "layers")?));
    violations.extend(check_testing(&packages));
    violations.extend(check_doors(&packages, &doors));
    let mut files = sources(root, "crates")?;
    for file in &files {
        violations.extend(check_names(file, &doors));
        violations.extend(crate::decompression::unreserved_calls(file));
    }
    files.extend(sources(root, "xtask")?);
    let promises =
        fs::read_to_string(root.join("docs/reference/promises.md")).context("can't read docs/reference/promises.md")?;
    violations.extend(check_ids(&files, &promises));
    violations.extend(purity::purity(root, &packages)?);
    outcome("layers", &violations)
}

fn check_layers(packages: &[Package], rows: &[Row]) -> Vec<String> {
    let mut violations = Vec::new();
    for package in packages {
        let Some(row) = rows.iter().find(|row| row.subject == package.name) else {
            violations.push(format!(
                "{} has no row in the layers table of ARCHITECTURE.md",
                package.name
            ));
            continue;
        };
        let inside = package.dependencies.iter().filter(|dependency| dependency.inside);
        for dependency in inside.filter(|dependency| !row.allowed.contains(&dependency.name)) {
            violations.push(format!("{} may not depend on {}", package.name, dependency.name));
        }
    }
    for row in rows
        .iter()
        .filter(|row| packages.iter().all(|package| package.name != row.subject))
    {
        violations.push(format!(
            "{} has a row in ARCHITECTURE.md, but there is no such crate",
            row.subject
        ));
    }
    violations
}

fn check_testing(packages: &[Package]) -> Vec<String> {
    let (testing, product): (Vec<_>, Vec<_>) = packages.iter().partition(|package| is_below(&package.folder, TESTING));
    let mut violations = Vec::new();
    for package in product {
        let inside = package
            .dependencies
            .iter()
            .filter(|it| it.inside && it.kind != DependencyKind::Dev);
        for dependency in inside.filter(|dependency| testing.iter().any(|test| test.name == dependency.name)) {
            violations.push(format!(
                "{} may not depend on {} of {TESTING}",
                package.name, dependency.name
            ));
        }
    }
    violations
}

fn check_doors(packages: &[Package], doors: &[Row]) -> Vec<String> {
    let mut violations = Vec::new();
    for package in packages {
        for dependency in package.dependencies.iter().filter(|dependency| !dependency.inside) {
            let Some(door) = doors.iter().find(|door| door.subject == dependency.name) else {
                continue;
            };
            if !door.allowed.iter().any(|folder| is_below(folder, &package.folder)) {
                violations.push(format!(
                    "{} may not depend on {}, see \"Outside crates\" in ARCHITECTURE.md",
                    package.name, dependency.name
                ));
            }
        }
    }
    violations
}

fn check_names(file: &Source, doors: &[Row]) -> Vec<String> {
    let mut violations = Vec::new();
    for door in doors
        .iter()
        .filter(|door| !door.allowed.iter().any(|folder| is_below(&file.path, folder)))
    {
        let path = format!("{}::", door.subject.replace('-', "_"));
        let names = file
            .lines()
            .enumerate()
            .filter(|(_, line)| !is_comment(line) && names_path(line, &path));
        violations.extend(names.map(|(at, _)| format!("{}:{}: names {}", file.path, at + 1, door.subject)));
    }
    violations
}

/// Whether `line` contains `path` as a whole word. `my_tonic::` doesn't match `tonic::`.
fn names_path(line: &str, path: &str) -> bool {
    line.match_indices(path).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        before.is_none_or(|c| !c.is_alphanumeric() && c != '_' && c != ':')
    })
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with("//")
}

fn is_below(path: &str, folder: &str) -> bool {
    path == folder || path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::Dependency;

    fn package(name: &str, inside: bool, dependency: &str) -> Package {
        let dependency = Dependency {
            name: dependency.into(),
            inside,
            ..Dependency::default()
        };
        Package {
            name: name.into(),
            folder: format!("crates/io/{name}"),
            dependencies: vec![dependency],
        }
    }

    fn row(subject: &str, allowed: &[&str]) -> Row {
        Row {
            subject: subject.into(),
            allowed: allowed.iter().map(|word| (*word).to_owned()).collect(),
        }
    }

    #[test]
    fn an_upward_dependency_is_found() {
        let packages = [package("wire", true, "broker")];
        assert_eq!(
            check_layers(&packages, &[row("wire", &["types"])]),
            ["wire may not depend on broker"]
        );
    }

    #[test]
    fn a_crate_without_a_row_is_found() {
        assert_eq!(check_layers(&[package("wire", true, "types")], &[]).len(), 1);
    }

    #[test]
    fn the_product_may_not_use_a_crate_for_tests() {
        let sim = Package {
            folder: "crates/testing/sim".into(),
            ..package("sim", true, "wire")
        };
        assert_eq!(
            check_testing(&[package("wire", true, "sim"), sim]),
            ["wire may not depend on sim of crates/testing"]
        );
    }

    #[test]
    fn an_outside_crate_is_refused_beyond_its_door() {
        let doors = [row("sled", &["crates/io/controller/src/raft"])];
        assert_eq!(
            check_doors(&[package("controller", false, "sled")], &doors),
            Vec::<String>::new()
        );
        assert_eq!(check_doors(&[package("broker", false, "sled")], &doors).len(), 1);
    }

    #[test]
    fn a_path_is_matched_as_a_whole_word() {
        assert!(names_path("use tonic::Status;", "tonic::"));
        assert!(!names_path("use my_tonic::Status;", "tonic::"));
        assert!(!names_path("rpc::tonic::x", "tonic::"));
    }
}
