//! `cargo xtask docs`: writes the generated pages. A test of the `klamm` crate normally checks that they are current.
//! With `KLAMM_WRITE_DOCS`, the test writes them instead.

use std::path::Path;

/// Writes docs/configuration.md and docs/metrics.md.
pub(crate) fn docs(root: &Path) -> anyhow::Result<()> {
    let test = "test --release --workspace --bins --locked the_generated_pages_are_current";
    crate::ci::cargo(root, test, &[("KLAMM_WRITE_DOCS", "1")])
}
