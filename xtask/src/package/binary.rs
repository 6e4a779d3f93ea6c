//! The binary of one platform. On Linux it is statically linked, with its debug info in a separate file.

use std::path::{Path, PathBuf};

use anyhow::Result;

use super::platform::Platform;
use super::stage::{Stage, VERSION};

/// The stripped binary, and the facts that package managers need about it.
#[derive(Debug)]
pub(super) struct Binary {
    pub(super) program: PathBuf,
    /// `None` for macOS.
    pub(super) symbols: Option<PathBuf>,
    /// The minor version of the oldest glibc 2.x that can run the binary. `None` for a static binary, which needs no
    /// glibc.
    pub(super) glibc: Option<u32>,
    pub(super) platform: Platform,
    _files: Stage,
}

impl Binary {
    /// Splits a Linux binary into a stripped program and a file of debug info. A macOS binary stays as it is, because a
    /// change would break its signature.
    pub(super) fn prepare(stage: Stage, source: &Path) -> Result<Self> {
        let platform = Platform::of_program(source)?;
        stage.copy(std::path::absolute(source)?, "klamm")?;
        // A file that one job of a workflow hands to another loses its permissions.
        stage.run("chmod", &["755", "klamm"])?;
        let (mut symbols, mut glibc) = (None, None);
        if platform.is_linux() {
            symbols = Some(split_off_symbols(&stage, platform)?);
            glibc = needed_glibc(&stage.run("readelf", &["--version-info", "klamm"])?);
        }
        if let Some(minor) = glibc {
            let source = source.display();
            eprintln!("note: {source} isn't static, so the packages need glibc 2.{minor} or later");
        }
        Ok(Self {
            program: stage.path("klamm"),
            symbols,
            glibc,
            platform,
            _files: stage,
        })
    }
}

fn split_off_symbols(stage: &Stage, platform: Platform) -> Result<PathBuf> {
    let objcopy = if platform.is_host() {
        "objcopy".to_owned()
    } else {
        format!("{}-linux-gnu-objcopy", platform.architecture)
    };
    let symbols = format!("klamm-{VERSION}-{platform}.debug");
    stage.run(&objcopy, &["--only-keep-debug", "klamm", &symbols])?;
    let link = format!("--add-gnu-debuglink={symbols}");
    stage.run(&objcopy, &["--strip-all", &link, "klamm"])?;
    Ok(stage.path(&symbols))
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
