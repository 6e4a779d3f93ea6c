//! The cluster that `klamm verify` starts itself, and the connections to it.

use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use access::{Acl, Operation, PatternType, Permission, ResourceType};
use admin::acls::create_acls;
use admin::connection::Connection;
use anyhow::{Context as _, Result, bail};
use processes::{Layout, LocalCluster, NodeProcess, PortChoice, Trail};
use terminal::local_security::{APP, LocalSecurity};
use terminal::output::note;
use terminal::program::runtime;
use terminal::progress::Progress;
use terminal::stop_signal::StopSignal;

use crate::chaos::Network;
use crate::chaos_args::ChaosArgs;
use crate::replica_files::ReplicaFiles;

/// The default number of nodes in a test cluster.
pub(super) const OWN_NODES: u16 = 3;
/// The name prefix of the groups, transactional ids and topics that a run creates.
const PREFIX: &str = "klamm-verify-";

/// The test cluster and its network, if this command has started them.
#[derive(Default)]
pub(super) struct TestCluster {
    pub(super) cluster: Option<Arc<Mutex<LocalCluster>>>,
    pub(super) network: Option<Arc<Network>>,
    pub(super) security: Option<LocalSecurity>,
}

impl TestCluster {
    /// Starts the nodes with their files in `data`, and waits until they are ready.
    pub(super) fn start(
        data: &Path,
        chaos: &ChaosArgs,
        overrides: &[String],
        administer: bool,
        stop: &StopSignal,
        progress: &mut Progress,
    ) -> Result<Self> {
        let count = chaos.nodes.unwrap_or(OWN_NODES);
        if data.join("node1.properties").exists() {
            bail!(
                "{} contains the cluster of an earlier run: delete it, or choose another --out or --data",
                data.display()
            );
        }
        make_folder(data)?;
        let trail = begin_trail();
        let network = if chaos.chaos.iter().any(|kind| kind.needs_network()) {
            Some(Arc::new(Network::create(u8::try_from(count)?, &chaos.chaos, &trail)?))
        } else {
            None
        };
        let layout = match &network {
            Some(network) => network.layout(),
            None => Layout::of(data, count, PortChoice::Free)?,
        };
        progress.say(&format!("starting {count} nodes …"));
        let security = chaos
            .secure
            .then(|| LocalSecurity::prepare(data, &layout.servers()))
            .transpose()?;
        let mut cluster = LocalCluster::start(
            data,
            chaos.data.is_none(),
            layout,
            overrides,
            chaos.node_options(trail, administer, security.as_ref()),
        )?;
        cluster
            .wait_until_ready(commands::is_ready, || stop.requested())
            .inspect_err(|_| cluster.keep())
            .with_context(|| format!("the cluster in {} didn't start", data.display()))?;
        Ok(Self {
            cluster: Some(Arc::new(Mutex::new(cluster))),
            network,
            security,
        })
    }

    /// Returns a connection to the test cluster, which logs in as `user` if the cluster is secured. Returns `given` if
    /// there is no test cluster.
    pub(super) fn connection(&self, given: &Connection, user: &str) -> Result<Connection> {
        let Some(cluster) = &self.cluster else {
            return Ok(given.clone());
        };
        let plain = Connection::to(lock(cluster).layout().servers().join(","), given.timeout());
        match &self.security {
            Some(security) => security.secure(plain, user),
            None => Ok(plain),
        }
    }

    /// Creates the ACLs for the clients of a secured test cluster. The clients aren't super users, so the run fails if
    /// the cluster loses these ACLs.
    pub(super) fn allow_clients(&self, admin: &Connection, topic: &str) -> Result<()> {
        if self.security.is_none() {
            return Ok(());
        }
        let prefixes = [
            (ResourceType::Topic, topic),
            (ResourceType::Topic, PREFIX),
            (ResourceType::Group, PREFIX),
            (ResourceType::TransactionalId, PREFIX),
        ];
        let acls = prefixes.map(|(resource_type, prefix)| Acl {
            resource_type,
            resource_name: prefix.to_owned(),
            pattern_type: PatternType::Prefixed,
            principal: format!("User:{APP}"),
            host: "*".to_owned(),
            operation: Operation::All,
            permission: Permission::Allow,
        });
        runtime()?.block_on(async { create_acls(&mut admin.connect().await?, &acls).await })
    }

    /// The files of the nodes, if there is a test cluster.
    pub(super) fn files(&self) -> Option<ReplicaFiles> {
        let cluster = lock(self.cluster.as_ref()?);
        let log_dirs = cluster.nodes().iter().map(|node| node.log_dirs().to_vec());
        Some(ReplicaFiles((1..).zip(log_dirs).collect()))
    }

    /// Whether a `swap` fault has switched any node to the binary of another release.
    pub(super) fn has_swapped(&self) -> bool {
        self.cluster
            .as_ref()
            .is_some_and(|cluster| lock(cluster).nodes().iter().any(NodeProcess::has_swapped))
    }

    /// Keeps the nodes' files after the run, so that they can be inspected.
    pub(super) fn keep(&self) {
        if let Some(cluster) = &self.cluster {
            lock(cluster).keep();
        }
    }
}

pub(super) fn lock(cluster: &Arc<Mutex<LocalCluster>>) -> MutexGuard<'_, LocalCluster> {
    cluster.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn make_folder(path: &Path) -> Result<()> {
    std::fs::create_dir_all(path).with_context(|| format!("can't create {}", path.display()))
}

/// Starts a list of this run's mounts, processes and networks, so that the next run can remove them if this one is
/// killed. If the list can't be created, the run continues with a warning.
pub(super) fn begin_trail() -> Trail {
    Trail::begin().unwrap_or_else(|error| {
        note(&format!(
            "note: if this run is killed, the next one can't remove its mounts and processes: {error:#}"
        ));
        Trail::default()
    })
}
