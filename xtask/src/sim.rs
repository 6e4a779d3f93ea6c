//! `cargo xtask sim`: runs the simulation's own program, which uses all cores.

use std::path::Path;

use crate::cargo::{cargo, run};

/// Runs `seeds` seeds, starting with `first`. `profile` is the name of a cargo profile. `workloads` has the flags of
/// the program `sim`, each with whether it is set.
pub(crate) fn sim(
    root: &Path,
    profile: &str,
    seeds: u64,
    first: u64,
    workloads: &[(&str, bool)],
) -> anyhow::Result<()> {
    let arguments =
        format!("run --quiet --locked --profile {profile} --package sim -- --seeds {seeds} --first {first}");
    let flags = workloads.iter().filter(|(_, is_set)| *is_set).map(|(flag, _)| flag);
    run(cargo(root, &arguments).args(flags))
}
