//! Makes a node's disk syncs fail. strace attaches to the node's process and makes these system calls return EIO.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

const INJECT: &str = "inject=fsync,fdatasync,sync_file_range,syncfs:error=EIO";
const TRACE: &str = "trace=fsync,fdatasync,sync_file_range,syncfs";

/// An strace process that makes a node's syncs fail until this value is dropped.
#[derive(Debug)]
pub(super) struct BrokenSyncs {
    strace: Child,
}

impl BrokenSyncs {
    /// Attaches strace to a process. Returns once strace is attached, so that all later syncs fail.
    pub(super) fn of(pid: u32) -> Result<Self> {
        platform::require_linux("a failing sync")?;
        let mut strace = Command::new("strace")
            .args(["-f", "-e", TRACE, "-e", INJECT, "-p", &pid.to_string()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .context("this fault needs strace: apt-get install strace")?;
        let said = strace.stderr.take().context("strace has no standard error")?;
        let broken = Self { strace };
        let mut lines = BufReader::new(said).lines();
        let mut heard = String::new();
        for line in lines.by_ref() {
            let line = line?;
            if line.contains("attached") {
                // strace prints a line for each traced call. Keep reading these lines, because strace would block on a
                // full pipe.
                std::thread::Builder::new()
                    .name("strace".to_owned())
                    .spawn(move || lines.for_each(drop))?;
                return Ok(broken);
            }
            heard.push_str(&line);
        }
        bail!("strace can't attach to process {pid}: {heard}")
    }
}

impl Drop for BrokenSyncs {
    fn drop(&mut self) {
        // SIGINT makes strace detach. An error is ignored, because strace may have exited together with the node.
        let _ = kill_process(Pid::from_child(&self.strace), Signal::INT);
        let _ = self.strace.wait();
    }
}
