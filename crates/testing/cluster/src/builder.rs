//! Configures and starts a test cluster.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail};
use processes::free_ports;

use crate::binary::klamm_binary;
use crate::disk::Disk;
use crate::members::Cluster;
use crate::node::{Node, Ports};

/// The number of seconds within which all brokers must register.
const READY_SECONDS: u64 = 60;
/// The number of attempts to start the cluster, each with new ports. Another process may take a port before the node
/// binds it.
const STARTS: usize = 3;
/// The number of nodes that are both broker and controller. Further nodes have only the broker role.
const COMBINED_VOTERS: usize = 3;
/// The first id of controllers without the broker role, as in Kafka's examples.
const FIRST_CONTROLLER: i32 = 101;

/// The settings of a [`Cluster`]: the same properties as for Apache Kafka.
#[derive(Debug, Clone)]
pub struct ClusterBuilder {
    brokers: usize,
    /// The number of nodes with the controller role only. With 0, brokers are also controllers.
    controllers: usize,
    combined_voters: usize,
    by_bootstrap_servers: bool,
    sets_replication: bool,
    properties: Vec<(String, String)>,
    disks: Vec<DiskSpec>,
    binary: Option<PathBuf>,
    open_files: Option<u64>,
}

#[derive(Debug, Clone)]
struct DiskSpec {
    node: i32,
    directory: String,
    bytes: u64,
}

/// The id, roles and ports of a node.
#[derive(Debug, Clone, Copy)]
struct Place {
    id: i32,
    is_broker: bool,
    is_controller: bool,
    ports: Ports,
}

impl ClusterBuilder {
    /// Configures a cluster of `brokers` nodes, with ids from 1. The first three are also controllers.
    pub fn new(brokers: usize) -> Self {
        Self {
            brokers,
            controllers: 0,
            combined_voters: COMBINED_VOTERS,
            by_bootstrap_servers: false,
            sets_replication: true,
            properties: Vec::new(),
            disks: Vec::new(),
            binary: None,
            open_files: None,
        }
    }

    /// Leaves all replication factors and min ISRs unset.
    #[must_use]
    pub fn default_replication(mut self) -> Self {
        self.sets_replication = false;
        self
    }

    /// Makes only the first `count` brokers controllers.
    #[must_use]
    pub fn voters(mut self, count: usize) -> Self {
        self.combined_voters = count;
        self
    }

    /// Sets the hard limit of open files for each node.
    #[must_use]
    pub fn open_files(mut self, limit: u64) -> Self {
        self.open_files = Some(limit);
        self
    }

    /// Configures a cluster with separate roles. It has `brokers` broker-only nodes with ids from 1, and `controllers`
    /// controller-only nodes with ids from 101.
    pub fn separate(controllers: usize, brokers: usize) -> Self {
        Self {
            controllers,
            ..Self::new(brokers)
        }
    }

    /// Uses `controller.quorum.bootstrap.servers` instead of `controller.quorum.voters`. Listeners are as in Kafka's
    /// sample `server.properties`.
    #[must_use]
    pub fn bootstrap_servers(mut self) -> Self {
        self.by_bootstrap_servers = true;
        self
    }

    /// Starts the nodes with another binary than the one under test.
    #[must_use]
    pub fn binary(mut self, binary: &Path) -> Self {
        self.binary = Some(binary.to_owned());
        self
    }

    /// Sets a property on every node. If a key is set more than once, the last value wins.
    #[must_use]
    pub fn property(mut self, key: &str, value: &str) -> Self {
        self.properties.push((key.to_owned(), value.to_owned()));
        self
    }

    /// Gives a node a separate disk for a log directory. The name `data` means the node's first directory. Any other
    /// name adds a directory.
    #[must_use]
    pub fn disk(mut self, node: i32, directory: &str, bytes: u64) -> Self {
        self.disks.push(DiskSpec {
            node,
            directory: directory.to_owned(),
            bytes,
        });
        self
    }

    /// Starts the nodes and waits until all brokers are ready.
    ///
    /// # Errors
    /// There is no binary, a node has exited, or not all brokers were ready within a minute. The message
    /// contains the ends of the nodes' logs.
    pub fn start(&self) -> anyhow::Result<Cluster> {
        let binary = self.binary.clone().map_or_else(klamm_binary, Ok)?;
        let folder = tempfile::Builder::new().prefix("klamm-cluster-").tempdir()?;
        let mut clash = None;
        for attempt in 0..STARTS {
            let place = folder.path().join(format!("start-{attempt}"));
            let mut cluster = Cluster::new(self.prepare(&binary, &place)?, self.mount(&place)?);
            match cluster
                .start_all()
                .and_then(|()| cluster.wait_for_brokers(self.brokers, READY_SECONDS))
            {
                Ok(()) => return Ok(cluster.own(folder)),
                Err(error) if cluster.has_port_clash() => clash = Some(error),
                Err(error) => bail!("{error:#}\n{}", cluster.log_tails()),
            }
        }
        Err(clash.context("no attempt was made")?)
    }

    fn mount(&self, folder: &Path) -> anyhow::Result<BTreeMap<(i32, String), Disk>> {
        let mounted = self.disks.iter().map(|spec| {
            let place = folder.join(spec.node.to_string()).join(&spec.directory);
            Ok(((spec.node, spec.directory.clone()), Disk::mount(&place, spec.bytes)?))
        });
        mounted.collect()
    }

    /// The value of `log.dirs`: the directory `data`, and one directory for each additional disk of the node.
    fn log_dirs(&self, node: i32, place: &Path) -> String {
        let further = self
            .disks
            .iter()
            .filter(|spec| spec.node == node && spec.directory != "data")
            .map(|spec| spec.directory.as_str());
        let all = std::iter::once("data").chain(further);
        all.map(|name| place.join(name).display().to_string())
            .collect::<Vec<_>>()
            .join(",")
    }

    /// Creates the nodes with their properties, but doesn't start them.
    ///
    /// # Errors
    /// There is no binary, or there are too few free ports.
    pub fn prepare_only(&self) -> anyhow::Result<Cluster> {
        let binary = self.binary.clone().map_or_else(klamm_binary, Ok)?;
        let folder = tempfile::Builder::new().prefix("klamm-cluster-").tempdir()?;
        let place = folder.path().join("start-0");
        let cluster = Cluster::new(self.prepare(&binary, &place)?, self.mount(&place)?);
        Ok(cluster.own(folder))
    }

    fn places(&self) -> anyhow::Result<Vec<Place>> {
        let count = self.brokers + self.controllers;
        let ports = free_ports(count * 3)?;
        let ports = ports.as_chunks::<3>().0.iter().map(|ports| Ports {
            client: ports[0],
            controller: ports[1],
            http: ports[2],
        });
        let brokers = (1..).take(self.brokers).enumerate().map(|(at, id)| {
            let is_controller = self.controllers == 0 && at < self.combined_voters;
            (id, true, is_controller)
        });
        let controllers = (FIRST_CONTROLLER..).take(self.controllers).map(|id| (id, false, true));
        let places = brokers
            .chain(controllers)
            .zip(ports)
            .map(|((id, is_broker, is_controller), ports)| Place {
                id,
                is_broker,
                is_controller,
                ports,
            });
        Ok(places.collect())
    }

    fn prepare(&self, binary: &Path, folder: &Path) -> anyhow::Result<Vec<Node>> {
        let places = self.places()?;
        let quorum = self.quorum(&places);
        let mut nodes = Vec::new();
        for place in &places {
            let own = folder.join(place.id.to_string());
            let mut properties = vec![
                pair("node.id", place.id),
                quorum.clone(),
                pair("controller.listener.names", "CONTROLLER"),
                pair("log.dirs", self.log_dirs(place.id, &own)),
                pair("klamm.http.listener", format!("127.0.0.1:{}", place.ports.http)),
            ];
            properties.extend(self.roles(*place));
            if self.sets_replication {
                properties.extend(replication(self.brokers));
            }
            // The offsets topic gets only a few partitions, because tests wait until all its partitions exist.
            properties.push(pair("offsets.topic.num.partitions", 6));
            properties.push(pair("group.initial.rebalance.delay.ms", 0));
            properties.extend(self.properties.iter().cloned());
            nodes.push(Node::prepare(
                place.id,
                (place.is_broker, place.is_controller),
                place.ports,
                binary,
                own,
                &last_wins(properties),
            )?);
        }
        for node in &mut nodes {
            node.open_files = self.open_files;
        }
        Ok(nodes)
    }

    fn quorum(&self, places: &[Place]) -> (String, String) {
        let controllers = places.iter().filter(|place| place.is_controller);
        let list: Vec<String> = controllers
            .map(|place| match self.by_bootstrap_servers {
                true => format!("127.0.0.1:{}", place.ports.controller),
                false => format!("{}@127.0.0.1:{}", place.id, place.ports.controller),
            })
            .collect();
        let key = if self.by_bootstrap_servers {
            "controller.quorum.bootstrap.servers"
        } else {
            "controller.quorum.voters"
        };
        pair(key, list.join(","))
    }

    fn roles(&self, place: Place) -> Vec<(String, String)> {
        let clients = format!("PLAINTEXT://127.0.0.1:{}", place.ports.client);
        let controller = format!("CONTROLLER://127.0.0.1:{}", place.ports.controller);
        // Kafka's sample `server.properties` also advertises the controller's listener.
        let advertised = |brokers: &str| match (self.by_bootstrap_servers, place.is_controller) {
            (true, true) if brokers.is_empty() => controller.clone(),
            (true, true) => format!("{brokers},{controller}"),
            _ => brokers.to_owned(),
        };
        match (place.is_broker, place.is_controller) {
            (true, true) => vec![
                pair("process.roles", "broker,controller"),
                pair("listeners", format!("{clients},{controller}")),
                pair("advertised.listeners", advertised(&clients)),
                pair("inter.broker.listener.name", "PLAINTEXT"),
            ],
            (true, false) => vec![
                pair("process.roles", "broker"),
                pair("listeners", &clients),
                pair("advertised.listeners", &clients),
                pair("inter.broker.listener.name", "PLAINTEXT"),
            ],
            _ => {
                let mut properties = vec![pair("process.roles", "controller"), pair("listeners", &controller)];
                let advertised = advertised("");
                if !advertised.is_empty() {
                    properties.push(pair("advertised.listeners", advertised));
                }
                properties
            }
        }
    }
}

fn replication(brokers: usize) -> Vec<(String, String)> {
    let (factor, min_isr) = if brokers >= 3 { (3, 2) } else { (brokers, 1) };
    let mut properties = vec![
        pair("default.replication.factor", factor),
        pair("min.insync.replicas", min_isr),
    ];
    properties.push(pair("offsets.topic.replication.factor", factor));
    for topic in ["transaction.state.log", "share.coordinator.state.topic"] {
        properties.push(pair(&format!("{topic}.replication.factor"), factor));
        properties.push(pair(&format!("{topic}.min.isr"), min_isr));
    }
    properties
}

fn pair(key: &str, value: impl ToString) -> (String, String) {
    (key.to_owned(), value.to_string())
}

fn last_wins(properties: Vec<(String, String)>) -> Vec<(String, String)> {
    let mut kept: Vec<(String, String)> = Vec::new();
    for (key, value) in properties {
        kept.retain(|(other, _)| *other != key);
        kept.push((key, value));
    }
    kept
}
