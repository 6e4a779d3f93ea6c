//! Runs cargo for the other commands, and times their steps.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

/// The profile of all builds. A `--config` after cargo's subcommand discards those before it, so it has to repeat this one.
pub(crate) const PROFILE: [&str; 2] = ["--config", ".cargo/tests.toml"];

/// A call of cargo in the workspace. Spaces separate the arguments.
pub(crate) fn cargo(root: &Path, arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO"));
    command.args(PROFILE);
    command.args(arguments.split(' ')).current_dir(root);
    // `cargo run` has set these variables for xtask. Build scripts of libraries watch some of them, so they would run
    // again whenever cargo is called from a shell after it was called from here.
    let of_xtask = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(of_xtask)) {
        command.env_remove(name);
    }
    command
}

/// Runs a command, which must succeed.
pub(crate) fn run(command: &mut Command) -> anyhow::Result<()> {
    let status = command.status().context("can't start cargo")?;
    let arguments: Vec<_> = command.get_args().map(|argument| argument.to_string_lossy()).collect();
    ensure!(status.success(), "cargo {} failed with {status}", arguments.join(" "));
    Ok(())
}

/// The steps of a command. Their times are printed when this value is dropped.
#[derive(Debug, Default)]
pub(crate) struct Steps {
    times: Vec<(String, Duration)>,
}

impl Steps {
    /// Runs and times a step.
    pub(crate) fn step(&mut self, name: &str, run: impl FnOnce() -> anyhow::Result<()>) -> anyhow::Result<()> {
        eprintln!("xtask: {name}");
        let start = Instant::now();
        let result = run();
        self.times.push((name.to_owned(), start.elapsed()));
        result.with_context(|| format!("step '{name}' failed"))
    }
}

impl Drop for Steps {
    fn drop(&mut self) {
        for (name, time) in &self.times {
            eprintln!("xtask: {name:<20} {:>7.1} s", time.as_secs_f64());
        }
    }
}
