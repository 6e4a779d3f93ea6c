//! `cargo xtask compat` tests clients of other languages with `tests/compat/run.sh`. `cargo xtask compat diff` sends
//! the same requests to Apache Kafka and to Klamm with `tests/compat/diff/run.sh`.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};

use crate::klamm_binary::{Profile, klamm_binary};

/// Runs the test script for the given `parts`, or for all parts if the list is empty. The script prints its own
/// requirements and results.
pub(crate) fn compat(root: &Path, parts: &[String]) -> anyhow::Result<()> {
    let (script, parts) = match parts {
        [first, rest @ ..] if first == "diff" => ("tests/compat/diff/run.sh", rest),
        all => ("tests/compat/run.sh", all),
    };
    let status = Command::new("bash")
        .arg(root.join(script))
        .args(parts)
        .env("KLAMM_BIN", klamm_binary(root, Profile::Dev)?)
        .current_dir(root)
        .status()
        .context("can't start bash")?;
    ensure!(status.success(), "{script} failed with {status}");
    Ok(())
}
