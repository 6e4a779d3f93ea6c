//! What goes into the packages beside the files of `deploy`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};

use super::binary::Binary;
use super::crates::{Crate, linked_crates};
use super::notices::{NOTICES, notices};
use super::stage::Stage;

/// One binary for each platform, and the licence notices for all of them.
#[derive(Debug)]
pub(super) struct Contents {
    pub(super) binaries: Vec<Binary>,
    pub(super) crates: Vec<Crate>,
    pub(super) notices: String,
    /// The address of the repository, for the manifests.
    pub(super) url: Option<String>,
}

impl Contents {
    pub(super) fn prepare(root: &Path, out: &Path, programs: &[PathBuf], url: Option<String>) -> Result<Self> {
        let (mut binaries, mut platforms) = (Vec::new(), Vec::new());
        for program in programs {
            let binary = Binary::prepare(Stage::new(root, out)?, program)?;
            ensure!(
                !platforms.contains(&binary.platform),
                "two binaries are for {}",
                binary.platform
            );
            platforms.push(binary.platform);
            binaries.push(binary);
        }
        let crates = linked_crates(root, &platforms)?;
        let notices = notices(root, &crates)?;
        Ok(Self {
            binaries,
            crates,
            notices,
            url,
        })
    }

    /// The program that runs on this machine. It creates the links of Kafka's tools for all platforms.
    pub(super) fn host_program(&self) -> Result<&Path> {
        let binary = self.binaries.iter().find(|binary| binary.platform.is_host());
        Ok(&binary
            .context("one binary must be for this machine's platform")?
            .program)
    }

    /// Puts Klamm's licence and the notices into a folder of a package.
    pub(super) fn add_licenses(&self, stage: &Stage, folder: &str) -> Result<()> {
        stage.copy("LICENSE", &format!("{folder}/LICENSE"))?;
        Ok(fs::write(stage.path(folder).join(NOTICES), &self.notices)?)
    }
}
