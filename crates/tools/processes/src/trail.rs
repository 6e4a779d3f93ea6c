//! Lists the resources that a run of the verification tool creates on the machine: processes, mounts, in-memory files
//! and network namespaces. A killed run can't remove its resources, so the next run removes them.
//!
//! TRAIL-1: a run adds each resource to its list file before it creates the resource. The run keeps that file locked
//! until the run ends.
//!
//! TRAIL-2: only resources that are listed in unlocked files are removed. So a run never removes the resources of a run
//! in progress, or anything else on the machine.

use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rustix::fs::{FlockOperation, flock};
use rustix::process::{Pid, Signal, geteuid, kill_process};
use serde::{Deserialize, Serialize};

use super::tool::run_tool;

/// The folder that holds each run's list of resources. Only root can write to it. A reboot empties the folder, and also
/// destroys the listed resources.
const FOLDER: &str = "/run/klamm-verify";
/// The time limit for a killed process to exit.
const GONE_WITHIN: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(20);

/// A resource that outlives the process that created it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Resource {
    /// A process, by its id and its start time in kernel ticks. The id alone could belong to a newer process.
    Process(u32, u64),
    /// The mount point of a file system.
    Mount(PathBuf),
    /// A file in memory.
    File(PathBuf),
    /// A network namespace.
    Namespace(String),
    /// A network link.
    Link(String),
}

/// The list of processes, mounts and networks that a test run has created. The default list stores nothing. It is for
/// runs without root privileges, which leave nothing to remove.
#[derive(Debug, Clone, Default)]
pub struct Trail(Option<Arc<TrailFile>>);

#[derive(Debug)]
struct TrailFile {
    path: PathBuf,
    file: File,
}

impl Trail {
    /// Removes the resources that killed runs left behind, and starts an empty list for this run. Without root, the
    /// list stores nothing.
    pub fn begin() -> Result<Self> {
        if !geteuid().is_root() {
            return Ok(Self::default());
        }
        Self::begin_in(Path::new(FOLDER))
    }

    fn begin_in(folder: &Path) -> Result<Self> {
        let made = DirBuilder::new().recursive(true).mode(0o700).create(folder);
        made.with_context(|| format!("can't make {}", folder.display()))?;
        remove_left(folder)?;
        let mut number = 0_u32;
        loop {
            let path = folder.join(format!("{}-{number}", std::process::id()));
            number += 1;
            let file = match OpenOptions::new().append(true).create_new(true).open(&path) {
                Ok(file) => file,
                Err(error) if error.kind() == ErrorKind::AlreadyExists => continue,
                Err(error) => return Err(error).with_context(|| format!("can't make {}", path.display())),
            };
            flock(&file, FlockOperation::LockExclusive)?;
            // Another run may have deleted the file before it was locked.
            if path.exists() {
                return Ok(Self(Some(Arc::new(TrailFile { path, file }))));
            }
        }
    }

    /// Adds a resource to the list. Call this before the resource is created.
    pub fn note(&self, made: &Resource) -> Result<()> {
        let Some(trail) = &self.0 else { return Ok(()) };
        let line = serde_json::to_string(made)? + "\n";
        let written = (&trail.file).write_all(line.as_bytes());
        written.with_context(|| format!("can't write {}", trail.path.display()))
    }

    /// Adds a running process.
    pub fn note_process(&self, pid: u32) -> Result<()> {
        match started(pid) {
            Some(ticks) => self.note(&Resource::Process(pid, ticks)),
            None => Ok(()),
        }
    }
}

impl Drop for TrailFile {
    fn drop(&mut self) {
        // The run has already removed all listed resources, so the list is no longer needed.
        let _ = fs::remove_file(&self.path);
    }
}

/// Removes the resources that killed runs left behind, the newest first. A killed run's list is no longer locked.
fn remove_left(folder: &Path) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let Ok(file) = File::open(&path) else { continue };
        if flock(&file, FlockOperation::NonBlockingLockExclusive).is_err() {
            continue;
        }
        let text = fs::read_to_string(&path).unwrap_or_default();
        // An incomplete last line is ignored, because its resource was never created.
        let made: Vec<Resource> = text
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .collect();
        made.iter().rev().for_each(remove);
        let _ = fs::remove_file(&path);
    }
    Ok(())
}

/// Removes a resource. Errors are ignored, because the resource may be gone or may never have existed.
fn remove(made: &Resource) {
    match made {
        Resource::Process(pid, ticks) => end(*pid, *ticks),
        Resource::Mount(place) => {
            let _ = run_tool("umount", &["-l", &place.to_string_lossy()]);
        }
        Resource::File(path) => {
            let _ = fs::remove_file(path);
        }
        Resource::Namespace(name) => {
            let _ = run_tool("ip", &["netns", "del", name]);
        }
        Resource::Link(name) => {
            let _ = run_tool("ip", &["link", "del", name]);
        }
    }
}

/// Kills a process if its start time matches, and waits until it has exited.
fn end(pid: u32, ticks: u64) {
    let deadline = Instant::now() + GONE_WITHIN;
    let number = i32::try_from(pid).ok().and_then(Pid::from_raw);
    while started(pid) == Some(ticks) && Instant::now() < deadline {
        if let Some(number) = number {
            let _ = kill_process(number, Signal::KILL);
        }
        std::thread::park_timeout(PAUSE);
    }
}

/// The start time of a process in ticks since the boot. `None` if it has exited.
fn started(pid: u32) -> Option<u64> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The process name may contain spaces and parentheses, so parsing starts after the last `)`. From there, the first
    // field is the state and the 20th is the start time.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    let state = fields.next()?;
    let ticks = fields.nth(18)?.parse().ok()?;
    (state != "Z").then_some(ticks)
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use super::*;

    /// Simulates a killed run: its file exists, but isn't locked.
    fn kill(trail: Trail) {
        let kept = Arc::into_inner(trail.0.unwrap()).unwrap();
        let text = fs::read(&kept.path).unwrap();
        let path = kept.path.clone();
        drop(kept);
        fs::write(path, text).unwrap();
    }

    #[test]
    fn the_next_run_removes_the_remains_of_killed_runs_only() {
        let folder = tempfile::tempdir().unwrap();
        let (runs, files) = (folder.path().join("runs"), folder.path());
        let made = |name: &str| {
            let path = files.join(name);
            fs::write(&path, "").unwrap();
            Resource::File(path)
        };
        let (living, killed) = (Trail::begin_in(&runs).unwrap(), Trail::begin_in(&runs).unwrap());
        living.note(&made("living")).unwrap();
        killed.note(&made("killed")).unwrap();
        // `cat` exits when its input closes, or when it is killed.
        let mut child = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
        killed.note_process(child.id()).unwrap();
        // Lists this test's own process id with a wrong start time, as if the id had been reused. It must not be
        // killed.
        killed.note(&Resource::Process(std::process::id(), 1)).unwrap();
        kill(killed);

        let next = Trail::begin_in(&runs).unwrap();
        assert!(!child.wait().unwrap().success());
        assert!(files.join("living").exists());
        assert!(!files.join("killed").exists());
        assert_eq!(fs::read_dir(&runs).unwrap().count(), 2);
        drop((living, next));
        assert_eq!(fs::read_dir(&runs).unwrap().count(), 0);
    }
}
