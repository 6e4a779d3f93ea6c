//! Checks that each outside crate is compiled with one set of features, whichever package is tested (LAYER-5).
//!
//! Cargo unifies features only over the selected packages. So `crates/workspace-hack` names every outside crate with
//! all its features, and the tests of every package depend on it.

use crate::metadata::{Dependency, DependencyKind, Package};

/// The name of the crate.
pub(crate) const HACK: &str = "workspace-hack";

/// Returns a message for each package that doesn't use the crate, and for each difference in its list.
pub(crate) fn check_features(packages: &[Package]) -> Vec<String> {
    let (hack, others): (Vec<_>, Vec<_>) = packages.iter().partition(|package| package.name == HACK);
    let listed: Vec<_> = hack.into_iter().flat_map(outside).collect();
    let mut violations = Vec::new();
    for package in &others {
        let name = &package.name;
        if package.dependencies.iter().all(|dependency| dependency.name != HACK) {
            violations.push(format!("{name} needs {HACK} in its [dev-dependencies]"));
        }
        for used in outside(package).filter(|used| !listed.iter().any(|entry| covers(entry, used))) {
            let (library, features) = (&used.name, &used.features);
            violations.push(format!("{HACK} must name {library} with {features:?}, as {name} does"));
        }
    }
    let used: Vec<_> = others.into_iter().flat_map(outside).collect();
    let unused = listed
        .iter()
        .filter(|entry| !used.iter().any(|used| covers(entry, used)));
    violations.extend(unused.map(|entry| format!("{HACK} names {}, which no package uses like this", entry.name)));
    violations
}

fn outside(package: &Package) -> impl Iterator<Item = &Dependency> {
    package.dependencies.iter().filter(|dependency| !dependency.inside)
}

/// Cargo keeps the features of build scripts' libraries apart from the others.
fn covers(entry: &Dependency, used: &Dependency) -> bool {
    (&entry.name, &entry.version) == (&used.name, &used.version)
        && (entry.kind == DependencyKind::Build) == (used.kind == DependencyKind::Build)
        && used.features.is_subset(&entry.features)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn package(name: &str, features: &[&str]) -> Package {
        let tokio = Dependency {
            name: "tokio".into(),
            features: features.iter().map(|feature| (*feature).to_owned()).collect(),
            ..Dependency::default()
        };
        let hack = Dependency {
            name: HACK.into(),
            inside: true,
            ..Dependency::default()
        };
        Package {
            name: name.into(),
            folder: String::new(),
            dependencies: vec![tokio, hack],
        }
    }

    #[test]
    fn the_list_needs_every_feature_that_a_package_asks_for() {
        let check = |used| {
            check_features(&[
                package(HACK, &["net", "time"]),
                package("wire", used),
                package("rpc", &[]),
            ])
        };
        assert_eq!(check(&["net"]), Vec::<String>::new());
        assert_eq!(
            check(&["fs"]),
            [r#"workspace-hack must name tokio with {"fs"}, as wire does"#]
        );
    }

    #[test]
    fn a_package_without_the_crate_and_an_unused_entry_are_found() {
        let mut wire = package("wire", &[]);
        wire.dependencies.clear();
        let expected = [
            "wire needs workspace-hack in its [dev-dependencies]",
            "workspace-hack names tokio, which no package uses like this",
        ];
        assert_eq!(check_features(&[package(HACK, &[]), wire]), expected);
    }
}
