//! The operating system's process of a node.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

/// A handle to a node's process, which may be running or stopped. Dropping the handle kills the process.
#[derive(Debug)]
pub struct ServerProcess {
    /// The node's name in errors.
    node: String,
    child: Option<Child>,
}

impl ServerProcess {
    /// Creates the handle without starting a process. `node` is the node's name in errors.
    pub fn new(node: String) -> Self {
        Self { node, child: None }
    }

    /// Starts the command and returns at once. Its output is appended to the file `log`.
    ///
    /// # Errors
    /// The process is already running, or can't be started.
    pub fn start(&mut self, command: &mut Command, log: &Path) -> Result<()> {
        self.ensure_stopped()?;
        let log = File::options().create(true).append(true).open(log)?;
        let child = command
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("can't start {}", self.node))?;
        self.child = Some(child);
        Ok(())
    }

    /// Checks that the process isn't running.
    ///
    /// # Errors
    /// The process is running.
    pub fn ensure_stopped(&self) -> Result<()> {
        ensure!(
            self.child.is_none(),
            "{} must be stopped first, but it is running",
            self.node
        );
        Ok(())
    }

    /// Whether the process was started, and has since been neither killed by `kill` nor reported as exited by `exited`.
    pub fn is_started(&self) -> bool {
        self.child.is_some()
    }

    /// The process id, while it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Child::id)
    }

    /// The exit status, if the process has exited since its start. Only the first call after the exit returns it.
    ///
    /// # Errors
    /// The operating system can't report the status of the process.
    pub fn exited(&mut self) -> Result<Option<ExitStatus>> {
        let Some(child) = &mut self.child else { return Ok(None) };
        let status = child.try_wait()?;
        if status.is_some() {
            self.child = None;
        }
        Ok(status)
    }

    /// Sends a signal such as SIGTERM, SIGSTOP or SIGCONT.
    ///
    /// # Errors
    /// The process isn't running.
    pub fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref();
        let child = child.with_context(|| format!("{} isn't running", self.node))?;
        kill_process(Pid::from_child(child), signal).with_context(|| format!("can't send a signal to {}", self.node))
    }

    /// Sends SIGKILL and waits until the process is gone.
    ///
    /// # Errors
    /// The process isn't running.
    pub fn kill(&mut self) -> Result<()> {
        let child = self.child.take();
        let mut child = child.with_context(|| format!("{} isn't running", self.node))?;
        child.kill()?;
        child.wait()?;
        Ok(())
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        if self.child.is_some() {
            // The process may have exited already.
            let _ = self.kill();
        }
    }
}
