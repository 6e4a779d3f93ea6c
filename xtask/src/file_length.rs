//! `cargo xtask file-length`: checks that source files have at most 500 lines, because a longer file usually has more
//! than one purpose.
//!
//! Lines of tests aren't counted. To keep a longer file in one piece, give it a header line that starts with
//! [`EXCEPTION`] and states the reason. The check also rejects a file `x.rs` beside a folder `x`, and code in a
//! `mod.rs`, so that all modules have the same layout.

use std::path::Path;

use crate::outcome;
use crate::sources::{Source, sources};

/// The maximum number of lines in a file, not counting tests.
const LIMIT_LINES: usize = 500;
/// The start of the header line that exempts a file from the limit.
const EXCEPTION: &str = "//! Longer than 500 lines because ";

/// Checks all source files of the workspace.
pub(crate) fn file_length(root: &Path) -> anyhow::Result<()> {
    let mut violations = Vec::new();
    for folder in ["crates", "xtask", "tests"] {
        let files = sources(root, folder)?;
        violations.extend(files.iter().filter_map(too_long));
        violations.extend(files.iter().filter_map(code_in_module_list));
        violations.extend(files.iter().filter_map(|file| beside_its_folder(root, file)));
    }
    outcome("file length", &violations)
}

fn too_long(file: &Source) -> Option<String> {
    let length = file.product_lines().len();
    if file.is_test() || length <= LIMIT_LINES || has_reason(file) {
        return None;
    }
    Some(format!(
        "{}: {length} lines; split it, or give the reason in a header line '{EXCEPTION}…'",
        file.path
    ))
}

fn beside_its_folder(root: &Path, file: &Source) -> Option<String> {
    let folder = file.path.strip_suffix(".rs")?;
    let advice = || format!("{}: the module of a folder is {folder}/mod.rs", file.path);
    root.join(folder).is_dir().then(advice)
}

fn code_in_module_list(file: &Source) -> Option<String> {
    let is_list = file.path.ends_with("/mod.rs") && !file.is_test();
    let is_code =
        |line: &str| !line.starts_with("//") && line.split(' ').any(|word| ["fn", "struct", "enum"].contains(&word));
    let advice = || format!("{}: move the functions and types to a file named after them", file.path);
    (is_list && file.lines().any(is_code)).then(advice)
}

fn has_reason(file: &Source) -> bool {
    let header = file.lines().take_while(|line| line.starts_with("//!"));
    header
        .filter_map(|line| line.strip_prefix(EXCEPTION))
        .any(|reason| !reason.trim().is_empty())
}
