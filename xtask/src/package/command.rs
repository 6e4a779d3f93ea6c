//! The kinds of packages, which are built in parallel.

use std::fs;
use std::io::{self, Write as _};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use clap::ValueEnum;
use rustix::fs::Mode;

use super::binary::Binary;
use super::stage::Stage;
use super::{libraries, servers};

/// A kind of package.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Kind {
    /// The binary, links for Kafka's tools and the systemd unit, as .tar.gz
    Archive,
    /// The debug info that the packaged binary lacks
    Symbols,
    /// Debian package; needs dpkg-deb
    Deb,
    /// Helm chart
    Helm,
    /// Python wheel; needs python3 with pip
    Wheel,
    /// npm package
    Npm,
    /// JUnit 5 extension; needs a JDK and Maven
    Jar,
}

/// Builds the given kinds, or all, and prints the size and the path of each file.
pub(crate) fn package(root: &Path, kinds: &[Kind], out: Option<PathBuf>) -> Result<()> {
    let kinds = if kinds.is_empty() {
        Kind::value_variants()
    } else {
        kinds
    };
    // Set the umask to 022, because all users must be able to read the installed files.
    rustix::process::umask(Mode::WGRP | Mode::WOTH);
    let out = std::path::absolute(out.unwrap_or_else(|| root.join("dist")))?;
    fs::create_dir_all(&out).with_context(|| format!("can't create {}", out.display()))?;
    let needs_binary = kinds.iter().any(|kind| *kind != Kind::Helm);
    let binary = needs_binary.then(|| Binary::prepare(root, &out)).transpose()?;
    std::thread::scope(|scope| {
        let (out, binary) = (&out, binary.as_ref());
        let start = |&kind| scope.spawn(move || build(kind, root, out, binary));
        let threads: Vec<_> = kinds.iter().map(start).collect();
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
    })
}

fn build(kind: Kind, root: &Path, out: &Path, binary: Option<&Binary>) -> Result<()> {
    let stage = Stage::new(root, out)?;
    let built = match (kind, binary) {
        (Kind::Helm, _) | (_, None) => servers::helm(&stage),
        (Kind::Archive, Some(binary)) => servers::archive(&stage, binary),
        (Kind::Symbols, Some(binary)) => Ok(binary.symbols.clone()),
        (Kind::Deb, Some(binary)) => servers::deb(&stage, binary),
        (Kind::Wheel, Some(binary)) => libraries::wheel(&stage, binary),
        (Kind::Npm, Some(binary)) => libraries::npm(&stage, binary),
        (Kind::Jar, Some(binary)) => libraries::jar(&stage, binary),
    }?;
    let file = out.join(built.file_name().context("the package has no file name")?);
    let bytes = fs::copy(&built, &file).with_context(|| format!("can't copy {}", built.display()))?;
    writeln!(io::stdout(), "{:>7} kB  {}", bytes.div_ceil(1000), file.display())?;
    Ok(())
}
