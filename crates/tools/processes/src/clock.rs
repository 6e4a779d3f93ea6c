//! A wall clock for a node, which a test can shift. libfaketime reads an offset from a file, and adds it to the
//! machine's time. The monotonic clock isn't affected, as when an administrator changes a machine's time.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// The folders in which libfaketime is usually installed. Its variant for programs with threads is preferred.
const FOLDERS: [&str; 6] = [
    "/usr/lib/x86_64-linux-gnu/faketime",
    "/usr/lib/aarch64-linux-gnu/faketime",
    "/usr/lib/faketime",
    "/usr/lib64/faketime",
    "/usr/local/lib/faketime",
    "/opt/homebrew/lib/faketime",
];
const NAMES: [&str; 2] = ["libfaketimeMT.so.1", "libfaketime.so.1"];

/// The wall clock of a node.
#[derive(Debug)]
pub struct Clock {
    library: PathBuf,
    offset: PathBuf,
}

impl Clock {
    /// Creates the clock of a node. The file with its offset is in `folder`.
    pub fn create(folder: &Path, node: usize) -> Result<Self> {
        platform::require_linux("a clock fault")?;
        let library = FOLDERS
            .iter()
            .flat_map(|folder| NAMES.map(|name| Path::new(folder).join(name)))
            .find(|path| path.is_file())
            .context("this fault needs libfaketime: apt-get install faketime")?;
        let clock = Self {
            library,
            offset: fs::canonicalize(folder)?.join(format!("node{node}.clock")),
        };
        clock.set(0)?;
        Ok(clock)
    }

    /// Sets the difference between the node's clock and the machine's clock, in seconds.
    pub fn set(&self, seconds: i64) -> Result<()> {
        // The file is replaced atomically, because the node may read it at any time.
        let new = self.offset.with_extension("clock.new");
        fs::write(&new, format!("{seconds:+}\n"))?;
        fs::rename(&new, &self.offset).with_context(|| format!("can't write {}", self.offset.display()))
    }

    /// The environment variables for the node's process.
    pub fn environment(&self) -> Vec<(&'static str, String)> {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        vec![
            ("LD_PRELOAD", text(&self.library)),
            ("FAKETIME_TIMESTAMP_FILE", text(&self.offset)),
            // libfaketime rereads the offset file once per second. Rereading it at every clock call would be slow.
            ("FAKETIME_CACHE_DURATION", "1".to_owned()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
            ("NO_FAKE_STAT", "1".to_owned()),
        ]
    }

    /// Whether the process has loaded libfaketime. A statically linked binary ignores the library without an error.
    pub fn is_used_by(&self, pid: u32) -> bool {
        let library = self.library.file_name().unwrap_or_default().to_string_lossy();
        fs::read_to_string(format!("/proc/{pid}/maps")).is_ok_and(|maps| maps.contains(&*library))
    }
}

/// The shared memory and the semaphore that libfaketime creates for a process. A killed process doesn't remove them, so
/// dropping this value does. Drop it as soon as the process is gone, because a later process can get the same id.
#[derive(Debug)]
pub(crate) struct ClockFiles([PathBuf; 2]);

impl ClockFiles {
    pub(crate) fn of(pid: u32) -> Self {
        Self(["faketime_shm", "sem.faketime_sem"].map(|name| format!("/dev/shm/{name}_{pid}").into()))
    }
}

impl Drop for ClockFiles {
    fn drop(&mut self) {
        for path in &self.0 {
            // After an orderly exit, the files are already gone.
            let _ = fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_killed_process_leaves_nothing_in_shared_memory() {
        let folder = tempfile::tempdir().unwrap();
        let Ok(clock) = Clock::create(folder.path(), 1) else {
            assert!(std::env::var_os("KLAMM_REQUIRE_FAULTS").is_none(), "no libfaketime");
            return;
        };
        let mut command = Command::new("yes");
        command.envs(clock.environment()).stdout(Stdio::piped());
        let mut child = command.spawn().unwrap();
        let files = ClockFiles::of(child.id());
        // The library has started before the program writes.
        child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        assert!(clock.is_used_by(child.id()));
        child.kill().unwrap();
        child.wait().unwrap();
        drop(files);
        let suffix = format!("_{}", child.id());
        for entry in fs::read_dir("/dev/shm").unwrap() {
            let name = entry.unwrap().file_name().to_string_lossy().into_owned();
            assert!(!(name.contains("faketime") && name.ends_with(&suffix)), "{name}");
        }
    }
}
