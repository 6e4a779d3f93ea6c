//! `cargo xtask release`: all files of a release. `.github/workflows/release.yml` publishes them.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use clap::{Args, ValueEnum as _};

use super::command::{Kind, Packer, create_output, report};
use super::contents::Contents;
use super::libraries::MAVEN_GROUP;
use super::notices::NOTICES;
use super::platform::Platform;
use super::sbom::sbom;
use super::stage::{VERSION, output_of};
use crate::klamm_binary::{Profile, klamm_binary};

/// The options of `cargo xtask release`.
#[derive(Debug, Args)]
pub(crate) struct ReleaseOptions {
    /// Write the files even if they aren't fit to publish, and print why they aren't
    #[arg(long)]
    dry_run: bool,
    /// A ready binary for each platform [default: KLAMM_BIN, or a static build for this machine]
    #[arg(long, value_name = "FILE", num_args = 1..)]
    binaries: Vec<PathBuf>,
    /// Leave these packages out of a dry run
    #[arg(long, value_enum, value_name = "KIND", num_args = 1.., requires = "dry_run")]
    without: Vec<Kind>,
    /// Where the image will be published. It becomes the chart's default
    #[arg(long, value_name = "REGISTRY/REPOSITORY")]
    image: Option<String>,
    /// The repository's web address, which registries show. Maven Central demands it
    #[arg(long)]
    url: Option<String>,
    /// The group for a Maven repository. The separate jar keeps the default
    #[arg(long, value_name = "GROUP", default_value = MAVEN_GROUP)]
    maven_group: String,
    /// An empty directory for the files [default: dist/release]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Writes the packages of all binaries, the notices, the SBOM and the notes. The checksums come last.
pub(crate) fn release(root: &Path, mut options: ReleaseOptions) -> Result<()> {
    let changelog = fs::read_to_string(root.join("CHANGELOG.md")).context("can't read CHANGELOG.md")?;
    let notes = notes(&changelog, VERSION)?;
    let out = &create_output(&options.out.unwrap_or_else(|| root.join("dist/release")))?;
    ensure!(
        fs::read_dir(out)?.next().is_none(),
        "{} isn't empty: remove it, or choose another directory with --out",
        out.display()
    );
    if options.binaries.is_empty() {
        options.binaries.push(klamm_binary(root, Profile::Static)?);
    }
    let contents = Contents::prepare(root, out, &options.binaries, options.url)?;
    let obstacles = obstacles(root, &contents, &notes)?;
    if !obstacles.is_empty() {
        let message = format!("not fit to publish:\n  {}", obstacles.join("\n  "));
        ensure!(options.dry_run, "{message}\n--dry-run writes the files anyway");
        eprintln!("note: {message}");
    }

    let mut kinds = Kind::value_variants().to_vec();
    kinds.retain(|kind| !options.without.contains(kind));
    let packer = Packer {
        root,
        out,
        contents: Some(&contents),
        image: options.image.as_deref(),
        maven_group: &options.maven_group,
    };
    let mut files = packer.pack(&kinds)?;
    let write = |name: &str, text: &str| -> Result<PathBuf> {
        fs::write(out.join(name), text)?;
        report(out.join(name))
    };
    files.push(write(NOTICES, &contents.notices)?);
    files.push(write(&format!("klamm-{VERSION}.cdx.json"), &sbom(&contents.crates)?)?);
    files.push(write("RELEASE-NOTES.md", &notes)?);
    let names = files.iter().filter_map(|file| file.file_name());
    let checksums = output_of(Command::new("sha256sum").args(names).current_dir(out))?;
    write("SHA256SUMS", &checksums)?;
    Ok(())
}

/// The reasons why these contents must not be published.
fn obstacles(root: &Path, contents: &Contents, notes: &str) -> Result<Vec<String>> {
    let git = |arguments: &[&str]| output_of(Command::new("git").args(arguments).current_dir(root));
    let mut obstacles = Vec::new();
    if git(&["tag", "--points-at=HEAD", "--list", &format!("v{VERSION}")])?.is_empty() {
        obstacles.push(format!("this commit lacks the tag v{VERSION}"));
    }
    if !git(&["status", "--porcelain"])?.is_empty() {
        obstacles.push("the checkout has uncommitted changes".to_owned());
    }
    if notes.contains("Unreleased") {
        obstacles.push(format!("CHANGELOG.md calls {VERSION} unreleased"));
    }
    let version = output_of(Command::new(contents.host_program()?).arg("--version"))?;
    if !version.split_whitespace().any(|word| word == VERSION) {
        obstacles.push(format!("the binary is '{}', not {VERSION}", version.trim()));
    }
    for platform in Platform::ALL {
        let fault = match contents.binaries.iter().find(|binary| binary.platform == platform) {
            None => "is missing",
            Some(binary) if binary.glibc.is_some() => "isn't static",
            Some(_) => continue,
        };
        obstacles.push(format!("the binary for {platform} {fault}"));
    }
    Ok(obstacles)
}

/// The changelog's section for a version, without its heading.
fn notes(changelog: &str, version: &str) -> Result<String> {
    let sections = changelog.split("\n## ").filter_map(|section| section.split_once('\n'));
    sections
        .filter(|(heading, text)| heading.split(' ').next() == Some(version) && !text.trim().is_empty())
        .map(|(_, text)| format!("{}\n", text.trim()))
        .next()
        .with_context(|| format!("CHANGELOG.md has no text below '## {version}'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notes_are_the_section_of_exactly_this_version() {
        let changelog = "# Changes\n\n## 2.0.0\n\n## 1.0.10\nten\n## 1.0.1\n\n### New\none\n\n## 1.0.0 (first)\nzero";
        assert_eq!(notes(changelog, "1.0.1").unwrap(), "### New\none\n");
        assert_eq!(notes(changelog, "1.0.0").unwrap(), "zero\n");
        assert!(notes(changelog, "2.0.0").is_err());
        assert!(notes(changelog, "3.0.0").is_err());
    }
}
