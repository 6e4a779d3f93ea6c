//! A small disk for a node, which a test can fill. It is a tmpfs, so the test needs root.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, bail, ensure};

/// The write sizes used to fill a disk. Each smaller size fills the space that the larger one has left.
const PIECES: [usize; 3] = [1 << 20, 4096, 1];

/// Whether this machine can inject disk faults into a node, which needs root and strace. If it can't, a message on
/// stderr says that `test` is skipped. If `KLAMM_REQUIRE_FAULTS` is set, as in CI, the test fails instead of being
/// skipped.
#[must_use]
pub fn can_break_disks(test: &str) -> bool {
    can_do_with("strace", test)
}

/// Whether this machine can simulate a power cut for nodes, which needs root and xfsprogs. If it can't, `test` is
/// skipped as in [`can_break_disks`].
#[must_use]
pub fn can_cut_power(test: &str) -> bool {
    can_do_with("xfs_io", test)
}

fn can_do_with(tool: &str, test: &str) -> bool {
    let there = || Command::new(tool).arg("-V").output();
    let can = rustix::process::geteuid().is_root() && there().is_ok_and(|output| output.status.success());
    if can || std::env::var_os("KLAMM_REQUIRE_FAULTS").is_some() {
        return true;
    }
    // `stderr()` isn't captured by the test runner, unlike `eprintln!`. A write error is ignored, because only this
    // notice is lost.
    let _ = writeln!(std::io::stderr(), "skipped, because it needs root and {tool}: {test}");
    false
}

/// A mounted tmpfs. It is unmounted when this is dropped.
#[derive(Debug)]
pub struct Disk {
    place: PathBuf,
}

impl Disk {
    /// Creates the folder `place` and mounts a tmpfs of this size there.
    pub(crate) fn mount(place: &Path, bytes: u64) -> anyhow::Result<Self> {
        fs::create_dir_all(place)?;
        let output = Command::new("mount")
            .args(["-t", "tmpfs", "-o"])
            .arg(format!("size={bytes}"))
            .arg("klamm-test")
            .arg(place)
            .output()
            .context("mount")?;
        ensure!(
            output.status.success(),
            "can't mount a tmpfs at {} (the tests of full disks need the right to mount: run them as root): {}",
            place.display(),
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(Self {
            place: place.to_owned(),
        })
    }

    /// Fills the disk to the last byte with a file.
    ///
    /// # Errors
    /// A write failed for another reason than a full disk.
    pub fn fill(&self) -> anyhow::Result<()> {
        let mut ballast = OpenOptions::new().create(true).append(true).open(self.ballast())?;
        for piece in PIECES.map(|bytes| vec![1; bytes]) {
            loop {
                match ballast.write_all(&piece) {
                    Ok(()) => {}
                    Err(error) if error.kind() == std::io::ErrorKind::StorageFull => break,
                    Err(error) => bail!("can't fill {}: {error}", self.place.display()),
                }
            }
        }
        Ok(())
    }

    /// Deletes the file that fills the disk.
    ///
    /// # Errors
    /// The file doesn't exist.
    pub fn free(&self) -> anyhow::Result<()> {
        Ok(fs::remove_file(self.ballast())?)
    }

    fn ballast(&self) -> PathBuf {
        self.place.join("ballast")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // A lazy unmount also works while a killed node is still exiting.
        let _ = Command::new("umount").arg("-l").arg(&self.place).output();
    }
}
