//! The temporary directory in which one package is assembled.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;

/// The version of all packages.
pub(super) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A temporary directory in which a package is assembled. Relative source paths are resolved against the repository's
/// root, and all other relative paths against the temporary directory.
#[derive(Debug)]
pub(super) struct Stage {
    root: PathBuf,
    directory: TempDir,
}

impl Stage {
    pub(super) fn new(root: &Path, parent: &Path) -> Result<Self> {
        Ok(Self {
            root: root.to_owned(),
            directory: TempDir::new_in(parent)?,
        })
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Copies a file or a directory.
    pub(super) fn copy(&self, source: impl AsRef<Path>, name: &str) -> Result<()> {
        let source = self.root.join(source);
        copy_tree(&source, &self.path(name)).with_context(|| format!("can't copy {}", source.display()))
    }

    /// Replaces the version 0.0.0 and the given placeholders in a copied manifest.
    pub(super) fn fill(&self, name: &str, values: &[(&str, &str)]) -> Result<()> {
        self.replace(name, &[&[("0.0.0", VERSION)], values].concat())
    }

    /// Replaces `@URL@` in a copied manifest with the project's address. Without one, it removes those lines.
    pub(super) fn link(&self, name: &str, url: Option<&str>) -> Result<()> {
        let text = fs::read_to_string(self.path(name))?;
        let text = match url {
            Some(url) => text.replace("@URL@", url),
            None => text
                .split_inclusive('\n')
                .filter(|line| !line.contains("@URL@"))
                .collect(),
        };
        Ok(fs::write(self.path(name), text)?)
    }

    /// Replaces texts in a copied file, which must have each of them.
    pub(super) fn replace(&self, name: &str, values: &[(&str, &str)]) -> Result<()> {
        let mut text = fs::read_to_string(self.path(name))?;
        for (placeholder, value) in values {
            ensure!(text.contains(placeholder), "{name} has no {placeholder}");
            text = text.replace(placeholder, value);
        }
        Ok(fs::write(self.path(name), text)?)
    }

    /// Runs a program in the directory and returns its output.
    pub(super) fn run(&self, program: impl AsRef<Path>, arguments: &[&str]) -> Result<String> {
        output_of(
            Command::new(program.as_ref())
                .args(arguments)
                .current_dir(&self.directory),
        )
    }

    /// Packs a folder into a compressed tar file.
    pub(super) fn tar(&self, folder: &str, file: &str) -> Result<PathBuf> {
        let options: &[&str] = if cfg!(target_os = "macos") {
            &["--uid=0", "--gid=0", "--no-mac-metadata"]
        } else {
            &["--owner=0", "--group=0", "--sort=name"]
        };
        self.run("tar", &[options, &["-czf", file, folder]].concat())?;
        Ok(self.path(file))
    }
}

/// Runs a command, which must succeed, and returns its output.
pub(super) fn output_of(command: &mut Command) -> Result<String> {
    let program = command.get_program().display().to_string();
    let output = command
        .env("LC_ALL", "C.UTF-8")
        .stderr(Stdio::inherit())
        .output()
        .with_context(|| format!("can't start {program}, which this package needs"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    ensure!(
        output.status.success(),
        "{program} failed with {}\n{text}",
        output.status
    );
    Ok(text)
}

fn copy_tree(source: &Path, target: &Path) -> Result<()> {
    let metadata = fs::metadata(source)?;
    if metadata.is_dir() {
        for entry in fs::read_dir(source)? {
            let name = entry?.file_name();
            copy_tree(&source.join(&name), &target.join(&name))?;
        }
        return Ok(());
    }
    fs::create_dir_all(target.parent().context("the target has no folder")?)?;
    fs::copy(source, target)?;
    // Set fixed permissions, because the permissions in a git clone depend on the umask of the user who cloned it.
    let is_program = metadata.permissions().mode() & 0o100 != 0;
    let mode = if is_program { 0o755 } else { 0o644 };
    Ok(fs::set_permissions(target, Permissions::from_mode(mode))?)
}
