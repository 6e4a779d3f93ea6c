//! The binary of all packages: statically linked, with its debug info in a separate file.

use std::env::consts::{ARCH, OS};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};

use super::stage::{Stage, VERSION};
use crate::klamm_binary::{Profile, klamm_binary};

/// The stripped binary, and the facts that package managers need about it.
#[derive(Debug)]
pub(super) struct Binary {
    pub(super) program: PathBuf,
    pub(super) symbols: PathBuf,
    /// The minor version of the oldest glibc 2.x that can run the binary. `None` for a static binary, which needs no
    /// glibc.
    pub(super) glibc: Option<u32>,
    pub(super) debian_architecture: &'static str,
    pub(super) node_architecture: &'static str,
    _files: Stage,
}

impl Binary {
    /// Splits the `klamm` binary into a stripped program and a file of debug info. Uses the binary in `KLAMM_BIN` if
    /// that is set, and otherwise builds a static binary.
    pub(super) fn prepare(root: &Path, out: &Path) -> Result<Self> {
        let (debian_architecture, node_architecture) = match (OS, ARCH) {
            ("linux", "x86_64") => ("amd64", "x64"),
            ("linux", "aarch64") => ("arm64", "arm64"),
            _ => bail!("packages are built on Linux for x86_64 and aarch64, not on {OS} for {ARCH}"),
        };
        let source = klamm_binary(root, Profile::Static)?;
        let source = source.to_str().context("the binary's path isn't UTF-8")?;
        let (stage, symbols) = (Stage::new(root, out)?, format!("klamm-{VERSION}-linux-{ARCH}.debug"));
        stage.run("objcopy", &["--only-keep-debug", source, &symbols])?;
        let link = format!("--add-gnu-debuglink={symbols}");
        stage.run("objcopy", &["--strip-all", &link, source, "klamm"])?;
        let glibc = needed_glibc(&stage.run("readelf", &["--version-info", "klamm"])?);
        if let Some(minor) = glibc {
            eprintln!("note: {source} isn't static, so the packages need glibc 2.{minor} or later");
        }
        Ok(Self {
            program: stage.path("klamm"),
            symbols: stage.path(&symbols),
            glibc,
            debian_architecture,
            node_architecture,
            _files: stage,
        })
    }
}

fn needed_glibc(version_info: &str) -> Option<u32> {
    let minor = |word: &str| match word {
        // This marker means that the binary uses packed relocations, which glibc supports since 2.36.
        "GLIBC_ABI_DT_RELR" => Some(36),
        _ => word.strip_prefix("GLIBC_2.")?.split('.').next()?.parse().ok(),
    };
    version_info.split_whitespace().filter_map(minor).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_symbol_version_decides_which_glibc_is_needed() {
        assert_eq!(
            needed_glibc("Name: GLIBC_2.2.5 Name: GLIBC_2.34 Name: GLIBC_2.9 Name: GCC_4.2.0"),
            Some(34)
        );
        assert_eq!(needed_glibc("Name: GLIBC_2.34 Name: GLIBC_ABI_DT_RELR"), Some(36));
        assert_eq!(needed_glibc("No version information found in this file."), None);
    }
}
