//! `cargo xtask sim`: runs the simulation's own program, which uses all cores.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, bail};

/// Runs `seeds` seeds, starting with `first`.
pub(crate) fn sim(root: &Path, seeds: u64, first: u64, transactions: bool) -> anyhow::Result<()> {
    let status = Command::new(env!("CARGO"))
        .args(["run", "--quiet", "--release", "--locked", "--package", "sim", "--"])
        .args(["--seeds", &seeds.to_string(), "--first", &first.to_string()])
        .args(transactions.then_some("--transactions"))
        .current_dir(root)
        .status()
        .context("can't start cargo")?;
    if !status.success() {
        bail!("the simulation failed with {status}: see its output above");
    }
    Ok(())
}
