//! `cargo xtask soak`: runs `tests/soak` with the binary that ships.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use crate::klamm_binary::{Profile, klamm_binary};

/// The script replaces this process, so that Ctrl-C returns to the shell only after the cleanup.
pub(crate) fn soak(root: &Path, options: &[String]) -> anyhow::Result<()> {
    let binary = if options.iter().any(|option| option == "--help" || option == "-h") {
        // The help needs no build.
        root.to_owned()
    } else {
        klamm_binary(root, Profile::Static)?
    };
    let mut script = Command::new("bash");
    script.arg(root.join("tests/soak/run.sh")).args(options);
    Err(anyhow::Error::new(script.env("KLAMM_BIN", binary).exec()).context("can't start bash"))
}
