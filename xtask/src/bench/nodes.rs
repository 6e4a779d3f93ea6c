//! Runs nodes of Klamm or Apache Kafka. Each node is both broker and controller, and listens on free loopback ports.
//! Both systems get the same properties.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use processes::{ServerProcess, free_ports};
use rustix::process::Signal;

use super::meter::wait;
use super::probe::{View, view};

/// The time limit until all nodes are ready.
pub(super) const READY_WITHIN: Duration = Duration::from_secs(180);
/// The pause between two readiness checks. It is short, so that it doesn't distort a measured start time of a few
/// milliseconds.
const READY_CHECK_INTERVAL: Duration = Duration::from_millis(5);
/// The pause between two checks of all partitions.
const PARTITION_CHECK_INTERVAL: Duration = Duration::from_millis(25);
/// The time limit for a controlled shutdown.
const STOP_WITHIN: Duration = Duration::from_secs(60);
/// The time limit until the files of deleted topics are gone. It is three times Kafka's default delay.
const DELETED_WITHIN: Duration = Duration::from_secs(180);
/// Kafka's tool that formats empty disks, and the cluster id that it needs.
const FORMAT: &str = "kafka.tools.StorageTool";
const CLUSTER_ID: &str = "MkU3OEVBNTcwNTJENDM2Qk";

/// The system that is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum System {
    Kafka,
    Klamm,
}

impl System {
    /// The name in tables.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Kafka => "Apache Kafka",
            Self::Klamm => "Klamm",
        }
    }
}

/// The programs that start nodes.
#[derive(Debug, Clone)]
pub(super) struct Programs {
    pub(super) klamm: PathBuf,
    /// Java's arguments for Kafka's classes. Empty if Kafka isn't measured.
    java: Vec<String>,
    /// The only cores that `klamm` may use, as a list for `taskset`.
    cores: Option<&'static str>,
}

impl Programs {
    /// Finds the programs. Maven downloads Kafka's jars once.
    pub(super) fn find(root: &Path, klamm: PathBuf, with_kafka: bool, scratch: &Path) -> anyhow::Result<Self> {
        let mut java = Vec::new();
        if with_kafka {
            let output = Command::new("bash")
                .args([&root.join("tests/chaos/kafka.sh"), scratch])
                .arg("java")
                .stderr(Stdio::inherit())
                .output()
                .context("can't start bash")?;
            ensure!(
                output.status.success(),
                "can't get Apache Kafka: it needs a JDK and Maven"
            );
            java = String::from_utf8(output.stdout)?.lines().map(str::to_owned).collect();
        }
        Ok(Self {
            klamm,
            java,
            cores: None,
        })
    }

    /// The same programs, with Klamm's nodes and load generators confined to these cores.
    pub(super) fn on_cores(&self, list: &'static str) -> Self {
        Self {
            cores: Some(list),
            ..self.clone()
        }
    }

    pub(super) fn klamm_command(&self) -> Command {
        let Some(list) = self.cores else {
            return Command::new(&self.klamm);
        };
        let mut command = Command::new("taskset");
        command.args(["--cpu-list", list]).arg(&self.klamm);
        command
    }

    /// Whether Kafka's programs are available.
    pub(super) fn has_kafka(&self) -> bool {
        !self.java.is_empty()
    }

    /// Runs one of Kafka's tools and returns its output. Spaces separate the arguments.
    pub(super) fn kafka_tool(&self, class: &str, arguments: &str) -> anyhow::Result<String> {
        let log = std::env::temp_dir().join(format!("kafka-tool-{}.log", std::process::id()));
        let output = self.java_command(class, &log).args(arguments.split(' ')).output();
        let output = output.context("can't start java")?;
        // The tool only creates the file if it logs something.
        let _ = std::fs::remove_file(&log);
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        ensure!(
            output.status.success(),
            "{class}: {text}{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(text)
    }

    fn java_command(&self, class: &str, log: &Path) -> Command {
        let mut command = Command::new("java");
        command.arg(format!("-Dkafka.logfile={}", log.display()));
        command.args(&self.java).arg(class);
        command
    }

    fn command(&self, system: System, properties: &Path, log: &Path) -> Command {
        let mut command = match system {
            System::Klamm => {
                let mut command = self.klamm_command();
                command.arg("server");
                command
            }
            System::Kafka => self.java_command("kafka.Kafka", log),
        };
        command.arg(properties);
        command
    }

    /// Formats the disk of a Kafka node. Klamm doesn't need this.
    fn format(&self, system: System, properties: &Path) -> anyhow::Result<()> {
        if system == System::Klamm {
            return Ok(());
        }
        let output = self
            .java_command(FORMAT, &properties.with_extension("properties.format"))
            .args(["format", "-t", CLUSTER_ID, "-c"])
            .arg(properties)
            .output()
            .context("can't start java")?;
        ensure!(
            output.status.success(),
            "formatting the disk of a Kafka node failed: {}",
            String::from_utf8_lossy(&output.stdout)
        );
        Ok(())
    }
}

/// Nodes with empty disks. They are killed when this is dropped. Their files stay until [`Nodes::wipe`].
#[derive(Debug)]
pub(super) struct Nodes {
    system: System,
    pub(super) programs: Programs,
    pub(super) folder: PathBuf,
    ports: Vec<u16>,
    children: Vec<ServerProcess>,
    /// The ports that the load generator connects to. They differ from `ports` with TLS, because readiness is always
    /// checked over PLAINTEXT.
    load_ports: Vec<u16>,
    /// The load generator's properties file, if the nodes use TLS.
    pub(super) command_config: Option<PathBuf>,
}

impl Nodes {
    /// Writes the properties and formats the disks, but doesn't start the nodes.
    pub(super) fn prepare(programs: &Programs, system: System, folder: &Path, count: usize) -> anyhow::Result<Self> {
        if folder.exists() {
            fs::remove_dir_all(folder).with_context(|| format!("can't remove {}", folder.display()))?;
        }
        fs::create_dir_all(folder).with_context(|| format!("can't create {}", folder.display()))?;
        let mut ports = free_ports(2 * count)?;
        let controllers = ports.split_off(count);
        let nodes = Self {
            system,
            programs: programs.clone(),
            folder: fs::canonicalize(folder)?,
            load_ports: ports.clone(),
            command_config: None,
            ports,
            children: Vec::new(),
        };
        for at in 0..count {
            let data = nodes.data(at);
            fs::write(nodes.properties(at), properties(at, &nodes.ports, &controllers, &data))?;
            programs.format(system, &nodes.properties(at))?;
        }
        Ok(nodes)
    }

    /// Adds an SSL listener for the load generator and for replication, and appends `more` to each node's properties.
    /// Call this before `start`.
    pub(super) fn add_tls(&mut self, more: &str, command_config: PathBuf) -> anyhow::Result<()> {
        self.load_ports = free_ports(self.ports.len())?;
        self.command_config = Some(command_config);
        for (at, port) in self.load_ports.iter().enumerate() {
            let text = fs::read_to_string(self.properties(at))?
                .replace("listeners=", &format!("listeners=SSL://127.0.0.1:{port},"))
                .replace("listener.name=PLAINTEXT", "listener.name=SSL");
            fs::write(self.properties(at), text + more)?;
        }
        Ok(())
    }

    fn properties(&self, at: usize) -> PathBuf {
        self.folder.join(format!("{}.properties", at + 1))
    }

    fn data(&self, at: usize) -> PathBuf {
        self.folder.join(format!("data{}", at + 1))
    }

    /// Starts all nodes. Returns the seconds until each node's metadata lists all brokers, and `partitions` partitions
    /// with all replicas in sync.
    pub(super) fn start(&mut self, partitions: usize) -> anyhow::Result<f64> {
        let began = Instant::now();
        for at in 0..self.ports.len() {
            let child = self.spawn(at)?;
            self.children.push(child);
        }
        self.wait_until_whole(partitions)?;
        Ok(began.elapsed().as_secs_f64())
    }

    fn spawn(&self, at: usize) -> anyhow::Result<ServerProcess> {
        let log = self.folder.join(format!("{}.log", at + 1));
        let out = self.folder.join(format!("{}.out", at + 1));
        let mut process = ServerProcess::new(format!("node {} of {}", at + 1, self.system.name()));
        process.start(
            &mut self.programs.command(self.system, &self.properties(at), &log),
            &out,
        )?;
        Ok(process)
    }

    /// Kills a node and restarts it after `pause`. Returns the seconds from its restart until every node lists all
    /// partitions as in sync.
    pub(super) fn restart_killed(&mut self, at: usize, pause: Duration) -> anyhow::Result<f64> {
        let partitions = self.first_view()?.partitions;
        let child = self.children.get_mut(at).context("there is no such node")?;
        child.kill()?;
        let others = self.ports.iter().enumerate().filter(|(other, _)| *other != at);
        let others: Vec<u16> = others.map(|(_, port)| *port).collect();
        wait_until(READY_WITHIN, || {
            others
                .iter()
                .all(|port| view(*port, true).is_ok_and(|view| view.in_sync < partitions))
        })
        .with_context(|| format!("{} hasn't detected that a node is down", self.system.name()))?;
        wait(pause);
        let began = Instant::now();
        let child = self.spawn(at)?;
        if let Some(place) = self.children.get_mut(at) {
            *place = child;
        }
        self.wait_until_whole(partitions)?;
        Ok(began.elapsed().as_secs_f64())
    }

    /// Kills and restarts all nodes. Returns the seconds until each lists all partitions as in sync.
    pub(super) fn restart_all_killed(&mut self) -> anyhow::Result<f64> {
        let partitions = self.first_view()?.partitions;
        for mut child in self.children.drain(..) {
            child.kill()?;
        }
        self.start(partitions)
    }

    /// The metadata of the first node.
    pub(super) fn first_view(&self) -> anyhow::Result<View> {
        view(*self.ports.first().context("there are no nodes")?, true)
    }

    fn wait_until_whole(&mut self, partitions: usize) -> anyhow::Result<()> {
        let began = Instant::now();
        let whole = View {
            brokers: self.ports.len(),
            partitions,
            in_sync: partitions,
        };
        let mut waiting = self.ports.clone();
        loop {
            // Ask only for the brokers at first, because listing thousands of partitions would slow down nodes that are
            // still starting.
            let listed = waiting
                .iter()
                .all(|port| view(*port, false).is_ok_and(|view| view.brokers == whole.brokers));
            if listed {
                waiting.retain(|port| partitions > 0 && view(*port, true).ok() != Some(whole));
            }
            if waiting.is_empty() {
                return Ok(());
            }
            for child in &mut self.children {
                if let Some(status) = child.exited()? {
                    bail!(
                        "a node of {} exited with {status}: see {}",
                        self.system.name(),
                        self.folder.display()
                    );
                }
            }
            if began.elapsed() > READY_WITHIN {
                bail!("{} isn't ready: see {}", self.system.name(), self.folder.display());
            }
            wait(if listed {
                PARTITION_CHECK_INTERVAL
            } else {
                READY_CHECK_INTERVAL
            });
        }
    }

    /// The addresses of the client listeners.
    pub(super) fn bootstrap(&self) -> String {
        let addresses = self.load_ports.iter().map(|port| format!("127.0.0.1:{port}"));
        addresses.collect::<Vec<_>>().join(",")
    }

    /// The process ids.
    pub(super) fn pids(&self) -> Vec<u32> {
        self.children.iter().filter_map(ServerProcess::pid).collect()
    }

    /// The disk space of a topic on all nodes, including its indexes.
    pub(super) fn allocated_bytes(&self, topic: &str) -> anyhow::Result<f64> {
        let mut blocks = 0;
        for folder in self.partition_folders(topic)? {
            for file in fs::read_dir(folder)? {
                blocks += file?.metadata()?.blocks();
            }
        }
        Ok(blocks as f64 * 512.0)
    }

    /// The folders of a topic's partitions on all nodes.
    fn partition_folders(&self, topic: &str) -> anyhow::Result<Vec<PathBuf>> {
        let mut folders = Vec::new();
        for at in 0..self.ports.len() {
            for entry in fs::read_dir(self.data(at))? {
                let entry = entry?;
                if is_partition_of(&entry.file_name().to_string_lossy(), topic) {
                    folders.push(entry.path());
                }
            }
        }
        Ok(folders)
    }

    /// Waits until the files of a deleted topic are gone. Freeing gigabytes would disturb the next run.
    pub(super) fn wait_for_deletion(&self, topic: &str) -> anyhow::Result<()> {
        let prefix = format!("{topic}-");
        let waits = |at: usize| -> anyhow::Result<bool> {
            for entry in fs::read_dir(self.data(at))? {
                let name = entry?.file_name().to_string_lossy().into_owned();
                if name.starts_with(&prefix) || name.ends_with("-delete") {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        wait_until(DELETED_WITHIN, || {
            (0..self.ports.len()).all(|at| waits(at).is_ok_and(|waits| !waits))
        })
    }

    /// Drops a topic's segments from the page cache, so that consumers read from the disk.
    pub(super) fn forget(&self, topic: &str) -> anyhow::Result<()> {
        for folder in self.partition_folders(topic)? {
            for file in fs::read_dir(folder)? {
                let path = file?.path();
                if path.extension().is_none_or(|extension| extension != "log") {
                    continue;
                }
                let status = Command::new("dd")
                    .args(["if=/dev/null", &format!("of={}", path.display())])
                    .args(["oflag=nocache", "conv=notrunc,fdatasync", "count=0", "status=none"])
                    .status()
                    .context("can't start dd")?;
                ensure!(status.success(), "dd can't drop {topic} from the page cache");
            }
        }
        Ok(())
    }

    /// Shuts all nodes down and waits until they have exited.
    pub(super) fn stop(&mut self) -> anyhow::Result<()> {
        for child in &self.children {
            child.signal(Signal::TERM)?;
        }
        let deadline = Instant::now() + STOP_WITHIN;
        for mut child in self.children.drain(..) {
            while child.is_started() && child.exited()?.is_none() {
                if Instant::now() > deadline {
                    child.kill()?;
                }
                wait(READY_CHECK_INTERVAL);
            }
        }
        Ok(())
    }

    /// Kills all nodes and deletes their data. Their logs stay.
    pub(super) fn wipe(mut self) -> anyhow::Result<()> {
        for mut child in self.children.drain(..) {
            child.kill()?;
        }
        for data in (0..self.ports.len()).map(|at| self.data(at)) {
            fs::remove_dir_all(&data).with_context(|| format!("can't remove {}", data.display()))?;
        }
        Ok(())
    }
}

fn wait_until(within: Duration, mut done: impl FnMut() -> bool) -> anyhow::Result<()> {
    let began = Instant::now();
    while !done() {
        ensure!(began.elapsed() < within, "timed out after {} s", within.as_secs());
        wait(READY_CHECK_INTERVAL);
    }
    Ok(())
}

/// Whether `folder` is a partition of `topic`. For a topic named `topic`, neither `topic-more-7` nor the folder of a
/// deleted partition matches.
fn is_partition_of(folder: &str, topic: &str) -> bool {
    let partition = folder.strip_prefix(topic).and_then(|rest| rest.strip_prefix('-'));
    partition.is_some_and(|digits| !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit()))
}

/// The properties of a node. They are the same for both systems.
fn properties(at: usize, ports: &[u16], controllers: &[u16], data: &Path) -> String {
    let port = |ports: &[u16]| ports.get(at).copied().unwrap_or_default();
    let (client, controller) = (port(ports), port(controllers));
    let voters: Vec<String> = (1..)
        .zip(controllers)
        .map(|(id, port)| format!("{id}@127.0.0.1:{port}"))
        .collect();
    let replicas = ports.len().min(3);
    let min_isr = if replicas >= 3 { 2 } else { 1 };
    let mut text = format!(
        "process.roles=broker,controller\nnode.id={}\ncontroller.quorum.voters={}\n\
         listeners=PLAINTEXT://127.0.0.1:{client},CONTROLLER://127.0.0.1:{controller}\n\
         advertised.listeners=PLAINTEXT://127.0.0.1:{client}\ncontroller.listener.names=CONTROLLER\n\
         inter.broker.listener.name=PLAINTEXT\nlog.dirs={}\n",
        at + 1,
        voters.join(","),
        data.display(),
    );
    for (key, value) in [
        ("default.replication.factor", replicas),
        ("min.insync.replicas", min_isr),
        ("offsets.topic.replication.factor", replicas),
        ("transaction.state.log.replication.factor", replicas),
        ("transaction.state.log.min.isr", min_isr),
        ("share.coordinator.state.topic.replication.factor", replicas),
        ("share.coordinator.state.topic.min.isr", min_isr),
        // Delete files soon. Each run waits for that, and the default delay is a minute.
        ("log.segment.delete.delay.ms", 250),
    ] {
        let _ = writeln!(text, "{key}={value}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_partitions_of_the_topic_count() {
        assert!(is_partition_of("load-0", "load") && is_partition_of("load-12", "load"));
        for other in ["load", "load-", "load-more-1", "loads-1", "load-1.abc-delete"] {
            assert!(!is_partition_of(other, "load"), "{other}");
        }
    }

    #[test]
    fn three_nodes_have_three_replicas_and_one_node_one() {
        let three = properties(1, &[1, 2, 3], &[4, 5, 6], Path::new("/data2"));
        assert!(
            three.contains("node.id=2\n")
                && three.contains("listeners=PLAINTEXT://127.0.0.1:2,CONTROLLER://127.0.0.1:5")
        );
        assert!(three.contains("controller.quorum.voters=1@127.0.0.1:4,2@127.0.0.1:5,3@127.0.0.1:6\n"));
        assert!(three.contains("default.replication.factor=3\nmin.insync.replicas=2\n"));
        let one = properties(0, &[1], &[2], Path::new("/data1"));
        assert!(one.contains("default.replication.factor=1\nmin.insync.replicas=1\n"));
    }
}
