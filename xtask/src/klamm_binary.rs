//! The `klamm` binary for benchmarks and chaos tests.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

/// The path in `KLAMM_BIN`, or the binary of this workspace, which is built first.
pub(crate) fn klamm_binary(root: &Path) -> anyhow::Result<PathBuf> {
    if let Some(program) = std::env::var_os("KLAMM_BIN") {
        return Ok(program.into());
    }
    let status = Command::new(env!("CARGO"))
        .args(["build", "--quiet", "--release", "--locked", "--package", "klamm"])
        .current_dir(root)
        .status()
        .context("can't start cargo")?;
    ensure!(status.success(), "klamm doesn't compile");
    // cargo puts the `klamm` binary into the same folder as this `xtask` binary.
    let own = std::env::current_exe()?;
    let folder = own.parent().context("this program's path has no folder")?;
    Ok(folder.join("klamm"))
}
