//! One node: the [`::node`] crate over the simulated disk, network and clock.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use ::node::{Entropy, NodeEnvironment, NodeThreads, PortError, Ports};
use broker::{BrokerContext, ClientStreams};
use bucket::Bucket;
use config::{Listener, Properties, ServerConfig};
use controller::Controller;
use controller::raft::MetadataQuorum;
use login::NodeSecurity;
use metadata::levels::Release;
use parking_lot::Mutex;
use rpc::Services;
use storage::testing::MemoryFileSystem;
use tokio::sync::{Notify, watch};
use types::BootId;

use crate::clock::SimClock;
use crate::dialer::{Location, SimDialer};
use crate::entrance::{Entrance, OFFSETS_COMMIT_MS};
use crate::fabric::{BROKER_PORT, CONTROLLER_PORT, Fabric, NodeId, Process};
use crate::network::SimNetwork;
use crate::scope::Scope;

/// The number of Raft entries between two metadata snapshots. It is small, so that followers catch up from snapshots
/// even in short runs.
const SNAPSHOT_ENTRIES: u64 = 60;

/// How a process is started.
#[derive(Debug, Clone)]
pub(crate) struct Boot {
    pub(crate) node: NodeId,
    /// The nodes up to this id are controllers.
    pub(crate) voters: NodeId,
    pub(crate) location: Location,
    pub(crate) seed: u64,
    pub(crate) boot_id: u64,
    /// Whether every acknowledgement waits for the disk.
    pub(crate) synced: bool,
    /// Broker properties that override the simulation's defaults.
    pub(crate) settings: String,
    pub(crate) bucket: Option<Arc<dyn Bucket>>,
    pub(crate) release: Release,
    pub(crate) has_broker: bool,
    /// The time that a sync of the metadata log takes.
    pub(crate) sync_time: Option<watch::Receiver<Duration>>,
}

/// The parts of a running node that the simulation inspects. Each part is set as soon as its role has started.
#[derive(Debug, Default)]
pub(crate) struct Parts {
    pub(crate) quorum: Option<MetadataQuorum>,
    pub(crate) controller: Option<Arc<Controller>>,
    pub(crate) context: Option<Arc<BrokerContext>>,
    /// The broker's listener for simulated clients.
    pub(crate) entrance: Option<Arc<Entrance>>,
    /// The reason why the process exited, if it exited without being killed.
    pub(crate) failure: Option<String>,
}

/// A running process.
#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) scope: Scope,
    pub(crate) parts: Arc<Mutex<Parts>>,
    pub(crate) release: Release,
    stop: Arc<Notify>,
}

/// The value of [`Parts::failure`] after a controlled shutdown.
pub(crate) const STOPPED: &str = "stopped";

impl Node {
    /// Starts the process. Its tasks run only when the simulation advances the time.
    pub(crate) fn start(
        boot: Boot,
        disk: MemoryFileSystem,
        gate: watch::Receiver<bool>,
        fabric: &Arc<Fabric>,
        now_ms: u64,
        skew_ms: i64,
    ) -> Result<Self, String> {
        let scope = Scope::start(boot.seed, now_ms, skew_ms).map_err(|error| error.to_string())?;
        let config = Arc::new(server_config(&boot)?);
        let clock = scope.clock().clone();
        let process = Process {
            handle: scope.handle(),
            clock: clock.clone(),
            controller: None,
            broker: None,
            entrance: None,
        };
        fabric.register(boot.node, process);
        let network = SimNetwork::new(boot.node, clock.clone(), scope.handle(), Arc::clone(fabric));
        let environment = NodeEnvironment {
            security: Arc::default(),
            release: boot.release.clone(),
            network: Arc::new(network),
            dialer: Arc::new(SimDialer {
                node: boot.node,
                location: boot.location.clone(),
                clock: clock.clone(),
            }),
            bucket: boot.bucket.clone(),
            file_system: Arc::new(disk),
            clock: Arc::new(clock.clone()),
            entropy: Entropy::Seed(boot.seed),
            boot_id: BootId(format!("boot-{}", boot.boot_id)),
            missing_mount: None,
            host_name: boot.location.host_name(boot.node),
            threads: NodeThreads::Simulated {
                disk_answers: gate.clone(),
                sync_time: boot.sync_time.clone(),
                snapshot_entries: SNAPSHOT_ENTRIES,
            },
        };
        let parts = Arc::new(Mutex::new(Parts::default()));
        let ports = SimPorts {
            node: boot.node,
            fabric: Arc::clone(fabric),
            clock,
            disk_answers: gate,
            parts: Arc::clone(&parts),
        };
        let (stop, ended) = (Arc::new(Notify::new()), Arc::clone(&parts));
        let life = live(config, environment, ports, Arc::clone(&stop));
        scope.handle().spawn(async move {
            let reason = life.await;
            ended.lock().failure = Some(reason);
        });
        Ok(Self {
            scope,
            parts,
            release: boot.release,
            stop,
        })
    }

    /// Begins a controlled shutdown, as SIGTERM does.
    pub(crate) fn stop(&self) {
        self.stop.notify_one();
    }
}

/// Runs a node from startup to shutdown, with the steps in the same order as in `klamm server`. Returns why the node
/// exited.
async fn live(
    config: Arc<ServerConfig>,
    mut environment: NodeEnvironment,
    ports: SimPorts,
    stop: Arc<Notify>,
) -> String {
    if config.security.authorizer.is_some() {
        match Box::pin(NodeSecurity::start(&config, &environment.clock)).await {
            Ok(security) => environment.security = Arc::new(security),
            Err(error) => return error.to_string(),
        }
    }
    let node = tokio::select! {
        started = ::node::Node::start(config, environment, Arc::new(ports)) => match started {
            Ok(node) => node,
            Err(error) => return error.to_string(),
        },
        () = stop.notified() => return STOPPED.to_owned(),
    };
    tokio::select! {
        fault = node.fault() => return fault.to_string(),
        () = stop.notified() => {}
    }
    match node.stop().await {
        Ok(()) => STOPPED.to_owned(),
        Err(error) => error.to_string(),
    }
}

/// The node's ports on the simulated network.
#[derive(Debug)]
struct SimPorts {
    node: NodeId,
    fabric: Arc<Fabric>,
    clock: SimClock,
    disk_answers: watch::Receiver<bool>,
    parts: Arc<Mutex<Parts>>,
}

impl Ports for SimPorts {
    /// Binding needs no socket here. A simulated port refuses connections until the node serves it.
    type Bound = ();
    type Serving = Arc<Entrance>;

    async fn bind(&self, _listeners: &[Listener]) -> Result<(), PortError> {
        Ok(())
    }

    fn serve_controller(&self, (): (), controller: &Arc<Controller>, services: Services) -> io::Result<()> {
        self.parts.lock().quorum = Some(controller.quorum().clone());
        self.parts.lock().controller = Some(Arc::clone(controller));
        self.fabric
            .update(self.node, |process| process.controller = Some(services));
        Ok(())
    }

    fn serve_broker(&self, (): (), broker: &Arc<BrokerContext>, services: Services) -> Arc<Entrance> {
        let streams = ClientStreams::new(broker);
        let entrance = Entrance::new(streams, self.clock.clone(), self.disk_answers.clone());
        {
            let mut parts = self.parts.lock();
            parts.entrance = Some(Arc::clone(&entrance));
            parts.context = Some(Arc::clone(broker));
        }
        self.fabric.update(self.node, |process| {
            process.broker = Some(services);
            process.entrance = Some(Arc::clone(&entrance));
        });
        entrance
    }

    async fn stop(&self, entrance: Arc<Entrance>) {
        entrance.stop();
    }
}

fn server_config(boot: &Boot) -> Result<ServerConfig, String> {
    let voters: Vec<String> = (1..=boot.voters)
        .map(|node| format!("{node}@{}:{CONTROLLER_PORT}", boot.location.host_name(node)))
        .collect();
    let host = boot.location.host_name(boot.node);
    // With the key set, the workloads' `flush.ms` doesn't turn the syncs off.
    let flush = if boot.synced {
        "log.flush.interval.messages=1\n"
    } else {
        "log.flush.interval.messages=9223372036854775807\n"
    };
    let roles = if boot.node > boot.voters {
        format!("process.roles=broker\nlisteners=PLAINTEXT://{host}:{BROKER_PORT}")
    } else if boot.has_broker {
        format!(
            "process.roles=broker,controller\n\
             listeners=PLAINTEXT://{host}:{BROKER_PORT},CONTROLLER://{host}:{CONTROLLER_PORT}\n\
             advertised.listeners=PLAINTEXT://{host}:{BROKER_PORT}\n\
             inter.broker.listener.name=PLAINTEXT"
        )
    } else {
        format!("process.roles=controller\nlisteners=CONTROLLER://{host}:{CONTROLLER_PORT}")
    };
    let text = format!(
        "{roles}\n\
         node.id={}\n\
         controller.quorum.voters={}\n\
         controller.listener.names=CONTROLLER\n\
         log.dirs=/data\n\
         default.replication.factor=3\n\
         min.insync.replicas=2\n\
         num.replica.fetchers=2\n\
         replica.lag.time.max.ms=3000\n\
         leader.imbalance.check.interval.seconds=2\n\
         replica.high.watermark.checkpoint.interval.ms=700\n\
         log.flush.offset.checkpoint.interval.ms=900\n\
         offsets.topic.replication.factor=3\n\
         offsets.topic.num.partitions=2\n\
         log.roll.ms=1500\n\
         log.cleaner.backoff.ms=500\n\
         log.cleaner.min.cleanable.ratio=0.1\n\
         offsets.commit.timeout.ms={OFFSETS_COMMIT_MS}\n\
         group.min.session.timeout.ms=1000\n\
         group.initial.rebalance.delay.ms=300\n{flush}{}",
        boot.node,
        voters.join(","),
        boot.settings,
    );
    ServerConfig::from_properties(&Properties::parse(&text))
        .map(|(config, _)| config)
        .map_err(|errors| errors.to_string())
}
