//! `cargo xtask ci`: runs all checks of a commit that need only cargo, and prints how long each took.
//!
//! All steps use the release profile, as do the simulation and the container image, so that large libraries are
//! compiled only once. The `build` step selects the whole workspace, like the `test` step. cargo unifies features over
//! the selected packages, so building only `-p klamm` would compile half of the dependencies again. Clippy and rustdoc
//! only need crate metadata. They still run with `--release`, so that they reuse the output of slow build scripts such
//! as librdkafka's. Simulation seeds and cluster tests need no step, because they are ordinary tests of their crates.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

/// Runs the steps in order. The quick checks (fmt, layers, file length) all run, even if one fails. From then on, any
/// failure stops the command, because later steps would fail for the same reason.
pub(crate) fn ci(root: &Path) -> anyhow::Result<()> {
    let mut times = Vec::new();
    let cheap = [
        timed(&mut times, "fmt", || cargo(root, "fmt --all --check", &[])),
        timed(&mut times, "layers", || crate::layers::layers(root)),
        timed(&mut times, "file length", || crate::file_length::file_length(root)),
    ];
    let result = cheap
        .into_iter()
        .collect::<anyhow::Result<()>>()
        .and_then(|()| compile_and_test(root, &mut times));
    for (step, time) in times {
        eprintln!("xtask ci: {step:<12} {:>7.1} s", time.as_secs_f64());
    }
    result
}

fn compile_and_test(root: &Path, times: &mut Vec<(&'static str, Duration)>) -> anyhow::Result<()> {
    let clippy = "clippy --release --workspace --all-targets --locked -- -D warnings";
    timed(times, "clippy", || cargo(root, clippy, &[]))?;
    let doc = "doc --release --workspace --no-deps --locked --document-private-items";
    timed(times, "doc", || cargo(root, doc, &[("RUSTDOCFLAGS", "-D warnings")]))?;
    let build = "build --release --workspace --bins --tests --locked";
    timed(times, "build", || cargo(root, build, &[]))?;
    let test = "test --release --workspace --locked --no-fail-fast";
    timed(times, "test", || cargo(root, test, &[]))
}

fn timed(
    times: &mut Vec<(&'static str, Duration)>,
    step: &'static str,
    run: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    eprintln!("xtask ci: {step}");
    let start = Instant::now();
    let result = run();
    times.push((step, start.elapsed()));
    result.with_context(|| format!("step '{step}' failed"))
}

/// Runs cargo in the workspace. Spaces separate the arguments.
pub(crate) fn cargo(root: &Path, arguments: &str, environment: &[(&str, &str)]) -> anyhow::Result<()> {
    let status = Command::new(env!("CARGO"))
        .args(arguments.split(' '))
        .envs(environment.iter().copied())
        .current_dir(root)
        .status()
        .context("can't start cargo")?;
    ensure!(status.success(), "cargo {arguments} failed with {status}");
    Ok(())
}
