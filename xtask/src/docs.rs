//! `cargo xtask docs`: writes the generated pages, and builds the site. A test of the `klamm` crate normally checks
//! that these pages are current. With `KLAMM_WRITE_DOCS`, the test writes them instead.

use std::path::Path;
use std::process::Command;

use crate::cargo::{cargo, run};

/// Writes the pages of the configuration, the metrics and the commands, unless `site_only`. Then builds the site.
pub(crate) fn docs(root: &Path, site_only: bool) -> anyhow::Result<()> {
    if !site_only {
        let test = "test --package klamm --locked the_generated_pages_are_current";
        run(cargo(root, test).env("KLAMM_WRITE_DOCS", "1"))?;
    }
    run(Command::new("bash").arg(root.join("docs/site/build.sh")))
}
