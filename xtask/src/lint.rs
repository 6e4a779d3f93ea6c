//! `cargo xtask lint`: the checks that read the code without running it.

use std::path::Path;

use crate::cargo::{Steps, cargo, run};

/// Runs the quick checks, all of them even if one fails. Clippy follows if they pass.
pub(crate) fn lint(root: &Path) -> anyhow::Result<()> {
    let mut steps = Steps::default();
    let quick = [
        steps.step("fmt", || run(&mut cargo(root, "fmt --all --check"))),
        steps.step("layers", || crate::layers::layers(root)),
        steps.step("file length", || crate::file_length::file_length(root)),
    ];
    quick.into_iter().collect::<anyhow::Result<()>>()?;
    let clippy = "clippy --workspace --all-targets --locked -- -D warnings";
    steps.step("clippy", || run(&mut cargo(root, clippy)))
}
