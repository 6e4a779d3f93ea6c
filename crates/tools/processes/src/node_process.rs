//! A node: its properties, its log file, and its process while it runs.

use std::fs;
use std::io::Write as _;
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use anyhow::Context;
use rustix::process::Signal;

use super::clock::{Clock, ClockFiles};
use super::disks::{Directories, NodeDisks};
use super::layout::{Layout, NodePlace};
use super::server_process::ServerProcess;
use super::trail::Trail;

/// The environment variable that overrides the kernel's boot id for a node. It makes a simulated power cut look like a
/// reboot.
const BOOT_ID: &str = "KLAMM_BOOT_ID";
/// A local node never inherits these variables, with or without `KAFKA_`. On a production machine, it would write its
/// own restore points beside the real ones.
const BUCKET_VARIABLES: [&str; 4] = [
    "KLAMM_BUCKET_COPY",
    "KLAMM_BUCKET_RESTORE",
    "KLAMM_BUCKET_URL",
    "REMOTE_LOG_STORAGE_SYSTEM_ENABLE",
];

/// The options of all nodes of a cluster. Some faults need separate disks or clocks.
#[derive(Debug, Clone, Default)]
pub struct NodeOptions {
    /// Whether each node has its own file system.
    pub disks: bool,
    /// Whether nodes with an even id have a second file system for the metadata log.
    pub metadata_disks: bool,
    /// Whether each node has two log directories, on the same file system.
    pub two_log_dirs: bool,
    /// Whether each node has its own clock.
    pub clocks: bool,
    /// The binary with which the nodes start. With `None`, they run the current process's executable.
    pub other_binary: Option<PathBuf>,
    /// A file of properties that secure the listeners `SASL_SSL` and `CONTROLLER`. Without it, the nodes use PLAINTEXT.
    pub security: Option<PathBuf>,
    /// One more `key=value` for each node, by id from 1. It may be empty.
    pub own_overrides: Vec<String>,
    /// Further arguments for `klamm server`.
    pub arguments: Vec<String>,
    /// Records the mounts, processes and networks that are created for these nodes. If this process crashes, a later
    /// run uses the record to remove them.
    pub trail: Trail,
}

/// A node of a `LocalCluster`. Dropping this value kills the node's process, but doesn't delete its files.
#[derive(Debug)]
pub struct NodeProcess {
    id: usize,
    place: NodePlace,
    properties: PathBuf,
    log: PathBuf,
    overrides: Vec<String>,
    arguments: Vec<String>,
    directories: Directories,
    log_dirs: Vec<PathBuf>,
    disks: Option<NodeDisks>,
    clock: Option<Clock>,
    process: ServerProcess,
    /// Declared after `process`, so that the files are removed after the process is killed.
    clock_files: Option<ClockFiles>,
    /// The binary for the node's first start. With `None`, the node runs the current process's executable.
    other_binary: Option<PathBuf>,
    swaps: u32,
    /// Records each process that is started for this node. If the parent process crashes, a later run kills the
    /// recorded processes.
    trail: Trail,
}

impl NodeProcess {
    /// Creates node `id` (from 1) of a layout and writes its properties into `data`.
    pub(crate) fn prepare(
        data: &Path,
        id: usize,
        layout: &Layout,
        overrides: &[String],
        options: &NodeOptions,
    ) -> anyhow::Result<Self> {
        let apart = options.metadata_disks && id.is_multiple_of(2);
        let disks = options
            .disks
            .then(|| NodeDisks::create(data, id, apart, &options.trail))
            .transpose()?;
        let clock = options.clocks.then(|| Clock::create(data, id)).transpose()?;
        let place = layout
            .nodes
            .get(id - 1)
            .with_context(|| format!("there is no node {id}"))?
            .clone();
        let path = data.join(format!("node{id}.properties"));
        let directories = match &disks {
            Some(disks) => disks.directories(),
            None => Directories {
                data: fs::canonicalize(data)?.join(format!("node{id}")),
                metadata: None,
            },
        };
        let listener = if options.security.is_some() {
            "SASL_SSL"
        } else {
            "PLAINTEXT"
        };
        let log_dirs = if options.two_log_dirs {
            vec![directories.data.join("a"), directories.data.join("b")]
        } else {
            vec![directories.data.clone()]
        };
        let mut text = properties(id, &place, layout, (&directories, &log_dirs), listener);
        let mut open_options = fs::File::options();
        if let Some(file) = &options.security {
            text += &fs::read_to_string(file).with_context(|| format!("can't read {}", file.display()))?;
            open_options.mode(0o600);
        }
        let file = open_options.write(true).create(true).truncate(true).open(&path);
        file.and_then(|mut file| file.write_all(text.as_bytes()))
            .with_context(|| format!("can't write {}", path.display()))?;
        Ok(Self {
            id,
            place,
            properties: path,
            log: data.join(format!("node{id}.log")),
            overrides: overrides
                .iter()
                .chain(options.own_overrides.get(id - 1))
                .cloned()
                .collect(),
            arguments: options.arguments.clone(),
            directories,
            log_dirs,
            disks,
            clock,
            process: ServerProcess::new(format!("node {id}")),
            clock_files: None,
            other_binary: options.other_binary.clone(),
            swaps: 0,
            trail: options.trail.clone(),
        })
    }

    /// `node.id`.
    pub fn id(&self) -> usize {
        self.id
    }

    /// The directories of `log.dirs`.
    pub fn log_dirs(&self) -> &[PathBuf] {
        &self.log_dirs
    }

    /// Starts the process and returns at once.
    pub fn start(&mut self) -> anyhow::Result<()> {
        let binary = match &self.other_binary {
            Some(other) if self.swaps.is_multiple_of(2) => other.clone(),
            Some(_) | None => std::env::current_exe()?,
        };
        let mut command = match &self.place.namespace {
            // `nsenter` execs the node's binary, so signals to the child process reach the node. `ip netns exec` isn't
            // used, because it copies all mounts into a new mount namespace. Those copies would prevent unmounting
            // other nodes' disks.
            Some(namespace) => {
                let mut command = Command::new("nsenter");
                command.arg(format!("--net=/run/netns/{namespace}")).arg(binary);
                command
            }
            None => Command::new(binary),
        };
        command.arg("server").arg(&self.properties).args(&self.arguments);
        for assignment in &self.overrides {
            command.arg("--override").arg(assignment);
        }
        for name in BUCKET_VARIABLES {
            command.env_remove(name).env_remove(format!("KAFKA_{name}"));
        }
        command.envs(self.clock.iter().flat_map(Clock::environment));
        if let Some(id) = self.disks.as_ref().and_then(NodeDisks::boot_id) {
            command.env(BOOT_ID, id);
        }
        // The node gets its own process group, so that Ctrl-C reaches only the parent, which then stops the nodes
        // cleanly.
        command.process_group(0);
        self.process.start(&mut command, &self.log)?;
        if self.clock.is_some() {
            self.clock_files = self.process.pid().map(ClockFiles::of);
        }
        self.process.pid().map_or(Ok(()), |pid| self.trail.note_process(pid))
    }

    /// Sends SIGKILL and waits until the process is gone.
    pub fn kill(&mut self) -> anyhow::Result<()> {
        self.process.kill()?;
        drop(self.clock_files.take());
        Ok(())
    }

    /// Simulates a power cut: kills the process, even if it is paused with SIGSTOP, and discards the unsynced data on
    /// its disks.
    pub fn cut_power(&mut self) -> anyhow::Result<()> {
        self.kill()?;
        self.disks_mut()?.cut_power()
    }

    /// Restores the power: mounts the disks and starts the process with a new boot id.
    pub fn restore_power(&mut self) -> anyhow::Result<()> {
        if self.process.is_started() {
            // The process was paused with SIGSTOP in preparation for a power cut that didn't happen, so it only needs
            // to resume.
            return self.signal(Signal::CONT);
        }
        self.disks_mut()?.restore_power()?;
        self.start()
    }

    /// Switches the node's next start between `other_binary` and the current process's executable. The node must be
    /// stopped.
    pub fn swap_binary(&mut self) -> anyhow::Result<()> {
        self.process.ensure_stopped()?;
        anyhow::ensure!(self.other_binary.is_some(), "node {} has no other binary", self.id);
        self.swaps += 1;
        Ok(())
    }

    /// Whether the node has changed its binary at least once.
    pub fn has_swapped(&self) -> bool {
        self.swaps > 0
    }

    /// Empties the node's directories. The node must be stopped.
    pub fn wipe(&self) -> anyhow::Result<()> {
        self.process.ensure_stopped()?;
        self.directories.wipe()
    }

    /// Copies the node's directories. The node must be stopped.
    pub fn copy(&self) -> anyhow::Result<()> {
        self.process.ensure_stopped()?;
        self.directories.copy()
    }

    /// Restores the node's directories from the copy that `NodeProcess::copy` made. The node must be stopped.
    pub fn restore(&self) -> anyhow::Result<()> {
        self.process.ensure_stopped()?;
        self.directories.restore()?;
        // A later power cut would otherwise empty files that the node had synced long before the copy.
        self.disks.as_ref().map_or(Ok(()), NodeDisks::sync)
    }

    /// The node's disks, if it has separate ones.
    pub fn disks(&self) -> anyhow::Result<&NodeDisks> {
        self.disks
            .as_ref()
            .with_context(|| format!("node {} has no separate disks", self.id))
    }

    fn disks_mut(&mut self) -> anyhow::Result<&mut NodeDisks> {
        self.disks
            .as_mut()
            .with_context(|| format!("node {} has no separate disks", self.id))
    }

    /// The node's clock, if it has a separate one.
    pub fn clock(&self) -> anyhow::Result<&Clock> {
        self.clock
            .as_ref()
            .with_context(|| format!("node {} has no separate clock", self.id))
    }

    /// Whether the running process uses the node's fake clock. A statically linked binary can't load libfaketime.
    pub fn uses_its_clock(&self) -> bool {
        match (&self.clock, self.process.pid()) {
            (Some(clock), Some(pid)) => clock.is_used_by(pid),
            (_, _) => false,
        }
    }

    /// The process id, while the node runs.
    pub fn pid(&self) -> Option<u32> {
        self.process.pid()
    }

    /// Sends a signal: SIGTERM, SIGSTOP or SIGCONT.
    pub fn signal(&self, signal: Signal) -> anyhow::Result<()> {
        self.process.signal(signal)
    }

    /// The exit status, if the process has exited.
    pub fn ended(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        let status = self.process.exited()?;
        if status.is_some() {
            drop(self.clock_files.take());
        }
        Ok(status)
    }

    /// Whether the process was started, and the caller has neither killed it nor collected its exit status since.
    pub fn is_started(&self) -> bool {
        self.process.is_started()
    }

    /// The address in `klamm.http.listener`.
    pub fn http_address(&self) -> SocketAddr {
        SocketAddr::from((self.place.host, self.place.http))
    }
}

fn properties(
    id: usize,
    place: &NodePlace,
    layout: &Layout,
    (directories, log_dirs): (&Directories, &[PathBuf]),
    listener: &str,
) -> String {
    let log_dirs: Vec<String> = log_dirs.iter().map(|path| path.display().to_string()).collect();
    let voters: Vec<String> = layout
        .nodes
        .iter()
        .enumerate()
        .map(|(at, node)| format!("{}@{}:{}", at + 1, node.host, node.controller))
        .collect();
    let metadata = directories
        .metadata
        .as_ref()
        .map(|path| format!("metadata.log.dir={}\n", path.display()))
        .unwrap_or_default();
    let count = layout.nodes.len();
    let replication = count.min(3);
    let min_isr = if count >= 3 { 2 } else { 1 };
    let NodePlace {
        host,
        client,
        controller,
        http,
        ..
    } = place;
    format!(
        "process.roles=broker,controller\nnode.id={id}\ncontroller.quorum.voters={}\n\
         listeners={listener}://{host}:{client},CONTROLLER://{host}:{controller}\n\
         advertised.listeners={listener}://{host}:{client}\n\
         controller.listener.names=CONTROLLER\ninter.broker.listener.name={listener}\nlog.dirs={}\n\
         default.replication.factor={replication}\nmin.insync.replicas={min_isr}\n\
         offsets.topic.replication.factor={replication}\ntransaction.state.log.replication.factor={replication}\n\
         transaction.state.log.min.isr={min_isr}\nshare.coordinator.state.topic.replication.factor={replication}\n\
         share.coordinator.state.topic.min.isr={min_isr}\ngroup.initial.rebalance.delay.ms=0\n\
         klamm.http.listener={host}:{http}\n{metadata}",
        voters.join(","),
        log_dirs.join(","),
    )
}
