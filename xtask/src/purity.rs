//! Checks that crates/logic is pure (LAYER-3). That code gets all its inputs as arguments, so its tests need no setup,
//! and the simulator's seed alone determines its behaviour.
//!
//! The compiler can't check this. So this module searches the sources for modules of the standard library that access
//! the system, and the manifests for crates that do. Tests are exempt.

use std::path::Path;

use crate::metadata::{DependencyKind, Package};
use crate::sources::{Source, sources};

const LOGIC: &str = "crates/logic";
/// The switch for deliberate bugs is a thread-local. Only tests set it.
const BUGS: &str = "crates/logic/bugs/";
/// Modules of the standard library with access to the system, or with shared state.
const STD_MODULES: [&str; 6] = ["fs", "net", "thread", "env", "process", "io"];
/// Paths that pure code must not use.
const PATHS: [&str; 10] = [
    "Instant",
    "SystemTime",
    "tokio::",
    "rand::",
    "Mutex",
    "RwLock",
    "Condvar",
    "AtomicU64",
    "thread_local!",
    "static mut",
];
/// Crates with tasks, clocks, randomness, locks, sockets or files.
const CRATES: [&str; 9] = [
    "tokio",
    "rand",
    "parking_lot",
    "arc-swap",
    "rustix",
    "socket2",
    "tempfile",
    "tonic",
    "futures",
];

/// Returns a message for each impure dependency and each impure line of code in crates/logic.
pub(crate) fn purity(root: &Path, packages: &[Package]) -> anyhow::Result<Vec<String>> {
    let mut violations = Vec::new();
    for package in packages.iter().filter(|package| package.folder.starts_with(LOGIC)) {
        for dependency in &package.dependencies {
            if dependency.kind != DependencyKind::Dev && CRATES.contains(&dependency.name.as_str()) {
                violations.push(format!(
                    "{} is logic and may not depend on {}",
                    package.name, dependency.name
                ));
            }
        }
    }
    for file in sources(root, LOGIC)?
        .iter()
        .filter(|file| !file.is_test() && !file.path.ends_with("/build.rs") && !file.path.starts_with(BUGS))
    {
        violations.extend(impure_lines(file));
    }
    Ok(violations)
}

fn impure_lines(file: &Source) -> Vec<String> {
    let lines = file
        .product_lines()
        .into_iter()
        .enumerate()
        .filter(|(_, line)| !line.trim_start().starts_with("//"));
    let found = lines.filter_map(|(at, line)| Some((at, impurity(code_of(line))?)));
    found
        .map(|(at, what)| format!("{}:{}: logic uses {what}", file.path, at + 1))
        .collect()
}

/// Removes a trailing comment from the line.
fn code_of(line: &str) -> &str {
    line.split_once(" //").map_or(line, |(code, _)| code)
}

fn impurity(line: &str) -> Option<&'static str> {
    let module = STD_MODULES.into_iter().find(|module| names_std(line, module));
    module.or_else(|| PATHS.into_iter().find(|path| names(line, path)))
}

fn names_std(line: &str, module: &str) -> bool {
    if names(line, &format!("std::{module}")) {
        // Allow `std::io` except for the standard streams. `Read`, `Write` and `Cursor` also work in memory, and
        // compression libraries need them.
        return module != "io" || ["stdin", "stdout", "stderr"].iter().any(|stream| line.contains(stream));
    }
    let group = line.split_once("std::{").map(|(_, group)| group);
    module != "io" && group.is_some_and(|group| names(group, module))
}

/// Whether `line` contains `word` as a whole word.
fn names(line: &str, word: &str) -> bool {
    let part = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(word).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let after = line[at + word.len()..].chars().next();
        let open_end = !word.ends_with(part);
        before.is_none_or(|c| !part(c)) && (open_end || after.is_none_or(|c| !part(c)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn impure_code_is_recognised() {
        for line in [
            "use std::fs;",
            "use std::{collections::BTreeMap, net};",
            "let now = Instant::now();",
            "tokio::spawn(x)",
        ] {
            assert!(impurity(line).is_some(), "{line}");
        }
    }

    #[test]
    fn harmless_lines_pass() {
        for line in [
            "use std::io::Read;",
            "let operand::X = 1;",
            "struct InstantLike;",
            "use std::time::Duration;",
        ] {
            assert!(impurity(line).is_none(), "{line}");
        }
    }
}
