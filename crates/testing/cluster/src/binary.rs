//! Finds the `klamm` binary: at the path in the environment variable `KLAMM_BIN`, or else in the test's target folder.

use std::path::PathBuf;

use anyhow::{Context, bail};

/// The binary under test.
///
/// # Errors
/// It doesn't exist. The message contains the command to build it.
pub fn klamm_binary() -> anyhow::Result<PathBuf> {
    if let Some(path) = std::env::var_os("KLAMM_BIN") {
        let path = PathBuf::from(path);
        return if path.is_file() {
            Ok(path)
        } else {
            bail!("KLAMM_BIN={} is not a file", path.display())
        };
    }
    // Look for the binary relative to the test executable, which is `<target>/<profile>/build/<package>/<hash>/out/<name>`.
    // `CARGO_BIN_EXE` can't be used, because Cargo sets it only for binaries of the same package.
    let test = std::env::current_exe().context("can't find the path of the test")?;
    let candidates = test.ancestors().skip(1).take(5).map(|folder| folder.join("klamm"));
    match candidates.into_iter().find(|path| path.is_file()) {
        Some(path) => Ok(path),
        None => bail!(
            "no klamm binary beside {}: run the tests with `cargo xtask test cluster`, which builds it",
            test.display()
        ),
    }
}
