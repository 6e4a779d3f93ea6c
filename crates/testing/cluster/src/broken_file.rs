//! Makes a running node's writes or syncs of one file fail or hang. strace attaches to the node and injects the fault.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, bail};
use rustix::process::{Pid, Signal, kill_process};

use crate::node::Node;

/// The fault that is injected into the node's system calls on the file.
#[derive(Debug, Clone, Copy)]
pub enum Breakage {
    /// Writes fail with EIO.
    WritesFail,
    /// Syncs fail with EIO.
    SyncsFail,
    /// Writes hang for longer than any test.
    WritesHang,
}

impl Breakage {
    fn injection(self) -> &'static str {
        match self {
            Self::WritesFail => "inject=pwrite64,pwritev:error=EIO",
            Self::SyncsFail => "inject=fsync,fdatasync:error=EIO",
            Self::WritesHang => "inject=pwrite64,pwritev:delay_enter=600s",
        }
    }
}

/// An injected fault. The system calls on the file fail or hang until this value is dropped. A process with a hanging
/// call can't exit, so drop this before you kill the node.
#[derive(Debug)]
pub struct BrokenFile {
    strace: Child,
    breakage: Breakage,
}

impl BrokenFile {
    /// Attaches strace to the node. Returns as soon as calls on `file` are affected. The node must have the file
    /// open.
    ///
    /// # Errors
    /// The node isn't running, strace isn't installed, or it isn't allowed to attach.
    pub fn new(node: &Node, file: &Path, breakage: Breakage) -> anyhow::Result<Self> {
        let pid = node.pid().context("the node isn't running")?;
        let mut child = Command::new("strace")
            .args([
                "-f",
                "-e",
                "trace=pwrite64,pwritev,fsync,fdatasync",
                "-e",
                breakage.injection(),
                "-P",
            ])
            .arg(file)
            .args(["-p", &pid.to_string()])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .context("these tests need strace: apt-get install strace")?;
        let said = child.stderr.take().context("strace has no standard error")?;
        let mut lines = BufReader::new(said).lines();
        let mut heard = String::new();
        for line in lines.by_ref() {
            let line = line?;
            if line.contains("attached") {
                // strace prints a line for each call. A thread discards the lines, because a full pipe would block
                // strace.
                std::thread::spawn(move || lines.for_each(drop));
                return Ok(Self {
                    strace: child,
                    breakage,
                });
            }
            heard.push_str(&line);
        }
        bail!("strace can't attach to node {}: {heard}", node.id())
    }
}

impl Drop for BrokenFile {
    fn drop(&mut self) {
        // strace detaches on SIGINT, unless it is delaying a system call. In that case strace must get SIGKILL before
        // the node can continue.
        let signal = match self.breakage {
            Breakage::WritesFail | Breakage::SyncsFail => Signal::INT,
            Breakage::WritesHang => Signal::KILL,
        };
        let _ = kill_process(Pid::from_child(&self.strace), signal);
        let _ = self.strace.wait();
    }
}
