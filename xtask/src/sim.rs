//! `cargo xtask sim`: runs the simulation's own program, which uses all cores.

use std::path::Path;

use crate::cargo::{cargo, run};

/// Runs `seeds` seeds, starting with `first`. `profile` is the name of a cargo profile.
pub(crate) fn sim(root: &Path, profile: &str, seeds: u64, first: u64, transactions: bool) -> anyhow::Result<()> {
    let arguments =
        format!("run --quiet --locked --profile {profile} --package sim -- --seeds {seeds} --first {first}");
    run(cargo(root, &arguments).args(transactions.then_some("--transactions")))
}
