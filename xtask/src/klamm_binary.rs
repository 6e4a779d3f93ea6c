//! The `klamm` binary for tests and benchmarks.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::cargo::cargo;

/// On ARM64, a static glibc reaches only 4,096 entries of the global offset table. GNU ld can need more, and mold makes
/// about 300. Without the final `-static`, mold's binary crashes at its start.
const STATIC_LINKER: &str = if cfg!(all(target_os = "linux", target_arch = "aarch64")) {
    " -C link-arg=-fuse-ld=mold -C link-arg=-Wl,-static"
} else {
    ""
};

/// How the binary is built.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Profile {
    /// For tests. It shares its crates with the simulation.
    Dev,
    /// For measurements.
    Release,
    /// For the packages: the release build with line tables, linked statically. `cargo rustc` passes the flag only to
    /// the final crate.
    Static,
}

/// The path in `KLAMM_BIN`, or the binary of this workspace, which is built first.
pub(crate) fn klamm_binary(root: &Path, profile: Profile) -> anyhow::Result<PathBuf> {
    if let Some(program) = std::env::var_os("KLAMM_BIN") {
        return Ok(std::path::absolute(program)?);
    }
    let common = "--locked --package klamm --bin klamm --message-format=json-render-diagnostics";
    let arguments = match profile {
        Profile::Dev => format!("build {common} --profile test"),
        Profile::Release => format!("build {common} --release"),
        Profile::Static => {
            let flags = format!("-C target-feature=+crt-static{STATIC_LINKER}");
            format!("rustc {common} --no-default-features --profile packages -- {flags}")
        }
    };
    let output = cargo(root, &arguments)
        .stderr(Stdio::inherit())
        .output()
        .context("can't start cargo")?;
    ensure!(output.status.success(), "klamm doesn't compile");
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .find_map(|message| message["executable"].as_str().map(PathBuf::from))
        .context("cargo reported no binary")
}
