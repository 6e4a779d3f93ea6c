//! A node: its folder, its properties, and its process while it runs.

use std::collections::BTreeMap;
use std::fs;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};
use std::time::Duration;

use anyhow::{Context, ensure};
use processes::ServerProcess;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, waitid};

use crate::deadline::wait_until;

/// The ports of a node on 127.0.0.1. A node without the broker or controller role doesn't use that role's port.
#[derive(Debug, Clone, Copy)]
pub struct Ports {
    /// The port for clients and other brokers.
    pub client: u16,
    /// The port of the controller listener, to which controllers and brokers connect.
    pub controller: u16,
    /// The port of the HTTP listener, which serves metrics and health checks.
    pub http: u16,
}

/// A node of a [`crate::Cluster`]. Its process is killed when this is dropped. The cluster owns its files.
#[derive(Debug)]
pub struct Node {
    id: i32,
    is_broker: bool,
    is_controller: bool,
    ports: Ports,
    binary: PathBuf,
    folder: PathBuf,
    process: ServerProcess,
    variables: BTreeMap<String, String>,
    /// The hard limit of open files, if the node doesn't inherit it.
    pub(crate) open_files: Option<u64>,
}

impl Node {
    /// Creates a node and writes its properties into `folder`. The node isn't started.
    pub(crate) fn prepare(
        id: i32,
        (is_broker, is_controller): (bool, bool),
        ports: Ports,
        binary: &Path,
        folder: PathBuf,
        properties: &[(String, String)],
    ) -> anyhow::Result<Self> {
        fs::create_dir_all(&folder)?;
        let node = Self {
            id,
            is_broker,
            is_controller,
            ports,
            binary: binary.to_owned(),
            folder,
            process: ServerProcess::new(format!("node {id}")),
            variables: BTreeMap::new(),
            open_files: None,
        };
        node.write_properties(properties)?;
        Ok(node)
    }

    fn write_properties(&self, properties: &[(String, String)]) -> anyhow::Result<()> {
        let text: String = properties
            .iter()
            .map(|(key, value)| format!("{key}={value}\n"))
            .collect();
        Ok(fs::write(self.properties_path(), text)?)
    }

    /// The path of the node's `server.properties`.
    pub fn properties_path(&self) -> PathBuf {
        self.folder.join("server.properties")
    }

    /// Changes or adds a property. It applies from the next start.
    ///
    /// # Errors
    /// The file can't be read or written.
    pub fn set_property(&self, key: &str, value: &str) -> anyhow::Result<()> {
        let text = fs::read_to_string(self.properties_path())?;
        let mut properties: Vec<(String, String)> = text
            .lines()
            .filter_map(|line| line.split_once('='))
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect();
        properties.retain(|(other, _)| other != key);
        properties.push((key.to_owned(), value.to_owned()));
        self.write_properties(&properties)
    }

    /// Sets an environment variable. It applies from the next start.
    pub fn set_variable(&mut self, name: &str, value: &str) {
        self.variables.insert(name.to_owned(), value.to_owned());
    }

    /// Replaces the binary. It applies from the next start.
    pub fn set_binary(&mut self, binary: &Path) {
        binary.clone_into(&mut self.binary);
    }

    /// Deletes the node's data, as if its disk was replaced.
    ///
    /// # Errors
    /// The node is running, or its files can't be deleted.
    pub fn wipe(&self) -> anyhow::Result<()> {
        self.process.ensure_stopped()?;
        match fs::remove_dir_all(self.log_dir()) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Saves a copy of the node's data, so that a test can restore it later.
    ///
    /// # Errors
    /// The node is running, or its files can't be copied.
    pub fn copy(&self) -> anyhow::Result<()> {
        self.process.ensure_stopped()?;
        let status = Command::new("cp")
            .arg("-a")
            .args([self.log_dir(), self.folder.join("copy")])
            .status()?;
        ensure!(status.success(), "cp: {status}");
        Ok(())
    }

    /// Replaces the node's data with the copy that `Node::copy` saved.
    ///
    /// # Errors
    /// There is no copy, or its files can't be moved.
    pub fn restore(&self) -> anyhow::Result<()> {
        self.wipe()?;
        Ok(fs::rename(self.folder.join("copy"), self.log_dir())?)
    }

    /// `node.id`.
    pub fn id(&self) -> i32 {
        self.id
    }

    /// Whether the node has the broker role.
    pub fn is_broker(&self) -> bool {
        self.is_broker
    }

    /// Whether the node has the controller role.
    pub fn is_controller(&self) -> bool {
        self.is_controller
    }

    /// The node's client, controller and HTTP ports.
    pub fn ports(&self) -> Ports {
        self.ports
    }

    /// The address of the node's client listener, as `127.0.0.1:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.ports.client)
    }

    /// The URL of a path on the node's HTTP listener, which serves metrics and health checks.
    pub fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}/{path}", self.ports.http)
    }

    /// Sends a GET request to the node's HTTP listener. Returns the status and the body.
    ///
    /// # Errors
    /// The connection was refused, or the response wasn't complete within 5 s.
    pub fn http_get(&self, path: &str) -> anyhow::Result<(u16, String)> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.ports.http))?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        let request = format!("GET /{path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        let (head, body) = answer.split_once("\r\n\r\n").context("not an HTTP response")?;
        let status = head.split(' ').nth(1).context("no HTTP status")?.parse()?;
        Ok((status, body.to_owned()))
    }

    /// Waits until `/readyz` reports that the node is ready.
    ///
    /// # Errors
    /// It isn't ready after `seconds`. The message contains the node's reasons.
    pub fn wait_until_ready(&self, seconds: u64) -> anyhow::Result<()> {
        wait_until(&format!("node {} to be ready", self.id), seconds, || {
            self.ensure_ready().map(Some)
        })
    }

    pub(crate) fn ensure_ready(&self) -> anyhow::Result<()> {
        let (status, body) = self.http_get("readyz").with_context(|| format!("node {}", self.id))?;
        ensure!(status == 200, "node {}: {body}", self.id);
        Ok(())
    }

    /// Waits until the process exits by itself. Returns its exit status.
    ///
    /// # Errors
    /// The process wasn't started, or is still running after `seconds`.
    pub fn wait_for_exit(&mut self, seconds: u64) -> anyhow::Result<ExitStatus> {
        wait_until(&format!("node {} to exit", self.id), seconds, || self.exited())
    }

    /// Waits until the node's log output contains `text`. The output from before a restart is searched too.
    ///
    /// # Errors
    /// The text hasn't appeared after `seconds`.
    pub fn wait_for_log(&self, text: &str, seconds: u64) -> anyhow::Result<()> {
        let what = format!("{text:?} in the log of node {}", self.id);
        wait_until(&what, seconds, || Ok(self.log().contains(text).then_some(())))
    }

    /// The node's first log directory.
    pub fn log_dir(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// A log directory by name.
    pub fn directory(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// The directory of a partition's replica, in any log directory.
    pub fn replica_directory(&self, partition: &str) -> PathBuf {
        let folders = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let mut places = folders.map(|folder| folder.path().join(partition));
        places
            .find(|place| place.is_dir())
            .unwrap_or_else(|| self.log_dir().join(partition))
    }

    /// The process id, while the node runs.
    pub fn pid(&self) -> Option<u32> {
        self.process.pid()
    }

    /// Whether the process was started, and the test has neither killed it nor collected its exit status since.
    pub fn is_started(&self) -> bool {
        self.process.is_started()
    }

    /// Starts the process and returns at once.
    ///
    /// # Errors
    /// It is already running, or the binary can't be started.
    pub fn start(&mut self) -> anyhow::Result<()> {
        let mut command = Command::new(&self.binary);
        if let Some(limit) = self.open_files {
            // The shell execs the binary, so the process id stays that of the node.
            command = Command::new("bash");
            // The clients of other tests leave descriptors to a child, where they would count for the limit.
            let close = "for fd in $(ls /proc/$$/fd); do [ $fd -le 2 ] || eval \"exec $fd>&-\"; done";
            command
                .arg("-c")
                .arg(format!("{close}; ulimit -n {limit} && exec \"$0\" \"$@\""))
                .arg(&self.binary);
        }
        command.arg("server").arg(self.properties_path()).envs(&self.variables);
        command.env("RUST_BACKTRACE", "1").current_dir(&self.folder);
        self.process.start(&mut command, &self.log_path())
    }

    /// Sends SIGKILL and waits until the process is gone.
    ///
    /// # Errors
    /// The node isn't running.
    pub fn kill9(&mut self) -> anyhow::Result<()> {
        self.process.kill()
    }

    /// Sends SIGTERM and waits for the end of the controlled shutdown.
    ///
    /// # Errors
    /// The node isn't running, or is still running after `seconds`.
    pub fn terminate(&mut self, seconds: u64) -> anyhow::Result<ExitStatus> {
        self.process.signal(Signal::TERM)?;
        let what = format!("the controlled shutdown of node {}", self.id);
        wait_until(&what, seconds, || self.exited())
    }

    /// Sends SIGSTOP. Connections stay open, but the node doesn't respond.
    ///
    /// # Errors
    /// The node isn't running.
    pub fn pause(&self) -> anyhow::Result<()> {
        self.process.signal(Signal::STOP)?;
        // Until one thread has taken the signal, the others still answer requests.
        let pid = self.pid().and_then(|pid| Pid::from_raw(pid.cast_signed()));
        let pid = pid.context("the node has no process id")?;
        let options = WaitIdOptions::STOPPED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        wait_until(&format!("node {} to freeze", self.id), 60, || {
            Ok(waitid(WaitId::Pid(pid), options)?.map(drop))
        })
    }

    /// Sends SIGCONT after [`Node::pause`].
    ///
    /// # Errors
    /// The node isn't running.
    pub fn resume(&self) -> anyhow::Result<()> {
        self.process.signal(Signal::CONT)
    }

    /// The exit status, if the process has exited. Only the first call after the exit returns it.
    ///
    /// # Errors
    /// The process wasn't started, or its exit status was already returned.
    pub fn exited(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        ensure!(self.process.is_started(), "node {} isn't running", self.id);
        self.process.exited()
    }

    /// The node's output (stdout and stderr), including the output from before any restart.
    pub fn log(&self) -> String {
        fs::read(self.log_path())
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default()
    }

    /// The last `lines` lines of [`Node::log`].
    pub fn log_tail(&self, lines: usize) -> String {
        let log = self.log();
        let all: Vec<&str> = log.lines().collect();
        all[all.len().saturating_sub(lines)..].join("\n")
    }

    fn log_path(&self) -> PathBuf {
        self.folder.join("node.log")
    }
}
