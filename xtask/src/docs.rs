//! `cargo xtask docs`: writes the generated pages. A test of the `klamm` crate normally checks that they are current.
//! With `KLAMM_WRITE_DOCS`, the test writes them instead.

use std::path::Path;

use crate::cargo::{cargo, run};

/// Writes docs/configuration.md, metrics.md and commands.md.
pub(crate) fn docs(root: &Path) -> anyhow::Result<()> {
    let test = "test --package klamm --locked the_generated_pages_are_current";
    run(cargo(root, test).env("KLAMM_WRITE_DOCS", "1"))
}
