//! The kinds of packages, which are built in parallel.

use std::fs;
use std::io::{self, Write as _};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::ValueEnum;
use rustix::fs::Mode;

use super::contents::Contents;
use super::stage::Stage;
use super::{libraries, servers};
use crate::klamm_binary::{Profile, klamm_binary};

/// A kind of package.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// The binary, links for Kafka's tools and the systemd unit, as .tar.gz
    Archive,
    /// The debug info that the packaged binary lacks
    Symbols,
    /// Debian package; needs dpkg-deb
    Deb,
    /// Image for `docker load`; needs Docker
    Image,
    /// Helm chart
    Helm,
    /// Python wheel; needs python3 with pip
    Wheel,
    /// npm package that installs from its file
    Npm,
    /// The packages for an npm registry: `klamm`, and one with each binary
    Npmjs,
    /// JUnit extension; needs a JDK and Maven
    Jar,
    /// The jar with its POM, sources and Javadoc, for a Maven repository
    Maven,
}

/// Builds the given kinds, or all that need no Docker and aren't for a registry, and prints the size and the path of each file.
pub(crate) fn package(root: &Path, kinds: &[Kind], out: Option<PathBuf>) -> Result<()> {
    let mut kinds = kinds.to_vec();
    if kinds.is_empty() {
        kinds.extend(
            Kind::value_variants()
                .iter()
                .filter(|kind| !matches!(kind, Kind::Image | Kind::Npmjs | Kind::Maven)),
        );
    }
    let out = &create_output(&out.unwrap_or_else(|| root.join("dist")))?;
    let needs_binary = kinds.iter().any(|kind| *kind != Kind::Helm);
    let prepare = || Contents::prepare(root, out, &[klamm_binary(root, Profile::Static)?], None);
    let contents = needs_binary.then(prepare).transpose()?;
    let packer = Packer {
        root,
        out,
        contents: contents.as_ref(),
        image: None,
        maven_group: libraries::MAVEN_GROUP,
    };
    ensure!(!packer.pack(&kinds)?.is_empty(), "these packages exist only for Linux");
    Ok(())
}

/// Creates the directory for the packages, and returns its absolute path.
pub(super) fn create_output(out: &Path) -> Result<PathBuf> {
    // Set the umask to 022, because all users must be able to read the installed files.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    fs::create_dir_all(out).with_context(|| format!("can't create {}", out.display()))?;
    Ok(std::path::absolute(out)?)
}

/// Prints the size and the path of a finished file.
pub(super) fn report(file: PathBuf) -> Result<PathBuf> {
    let bytes = fs::metadata(&file)?.len();
    writeln!(io::stdout(), "{:>7} kB  {}", bytes.div_ceil(1000), file.display())?;
    Ok(file)
}

/// Builds packages into `out`.
#[derive(Debug)]
pub(super) struct Packer<'a> {
    pub(super) root: &'a Path,
    pub(super) out: &'a Path,
    /// The chart needs none.
    pub(super) contents: Option<&'a Contents>,
    /// The chart's default image.
    pub(super) image: Option<&'a str>,
    pub(super) maven_group: &'a str,
}

impl Packer<'_> {
    /// Builds each kind for each platform that has it, and returns the files.
    pub(super) fn pack(&self, kinds: &[Kind]) -> Result<Vec<PathBuf>> {
        std::thread::scope(|scope| {
            let start = |&kind| scope.spawn(move || self.pack_kind(kind));
            let threads: Vec<_> = kinds.iter().map(start).collect();
            let mut files = Vec::new();
            for thread in threads {
                files.extend(thread.join().unwrap_or_else(|panic| resume_unwind(panic))?);
            }
            Ok(files)
        })
    }

    fn pack_kind(&self, kind: Kind) -> Result<Vec<PathBuf>> {
        let contents = || self.contents.context("this package needs a binary");
        let build = match kind {
            Kind::Helm => return Ok(vec![self.staged(|stage| servers::helm(stage, self.image))?]),
            Kind::Jar => return Ok(vec![self.staged(|stage| libraries::jar(stage, contents()?))?]),
            Kind::Maven => {
                return Ok(vec![
                    self.staged(|stage| libraries::maven(stage, contents()?, self.maven_group))?,
                ]);
            }
            Kind::Symbols => {
                let files = contents()?.binaries.iter().flat_map(|binary| &binary.symbols);
                return files.map(|file| self.deliver(file)).collect();
            }
            Kind::Archive => servers::archive,
            Kind::Deb => servers::deb,
            Kind::Image => servers::image,
            Kind::Wheel => libraries::wheel,
            Kind::Npm => libraries::npm,
            Kind::Npmjs => libraries::npmjs_binary,
        };
        let (contents, needs_linux) = (contents()?, matches!(kind, Kind::Deb | Kind::Image));
        contents
            .binaries
            .iter()
            .filter(|binary| binary.platform.is_linux() || !needs_linux)
            .map(|binary| self.staged(|stage| build(stage, contents, binary)))
            .chain((kind == Kind::Npmjs).then(|| self.staged(|stage| libraries::npmjs_main(stage, contents))))
            .collect()
    }

    fn staged(&self, build: impl FnOnce(&Stage) -> Result<PathBuf>) -> Result<PathBuf> {
        let stage = Stage::new(self.root, self.out)?;
        self.deliver(&build(&stage)?)
    }

    fn deliver(&self, built: &Path) -> Result<PathBuf> {
        let file = self
            .out
            .join(built.file_name().context("the package has no file name")?);
        fs::copy(built, &file).with_context(|| format!("can't copy {}", built.display()))?;
        report(file)
    }
}
