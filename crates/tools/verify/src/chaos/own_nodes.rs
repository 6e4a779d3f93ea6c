//! Injects faults into the node processes that `klamm verify` has started itself.

use std::process::ExitStatus;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use processes::{DiskRole, LocalCluster, NodeProcess};
use rustix::process::Signal;

use super::broken_syncs::BrokenSyncs;
use super::fault::{Action, FaultKind};
use super::network::Network;
use super::nodes::Nodes;

/// The time limit for a controlled shutdown.
const STOP_WITHIN: Duration = Duration::from_secs(60);
/// The time limit for a node to exit once its disk syncs start to fail. A node syncs its data every five seconds.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);
/// The pause between two checks of a process.
const PAUSE: Duration = Duration::from_millis(20);

/// The nodes of a test cluster.
#[derive(Debug)]
pub(crate) struct OwnNodes {
    cluster: Arc<Mutex<LocalCluster>>,
    network: Option<Arc<Network>>,
}

impl OwnNodes {
    /// The nodes of this cluster. `network` is their private network, if they have one.
    pub(crate) fn new(cluster: Arc<Mutex<LocalCluster>>, network: Option<Arc<Network>>) -> Self {
        Self { cluster, network }
    }

    fn cluster(&self) -> MutexGuard<'_, LocalCluster> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn network(&self) -> Result<&Network> {
        self.network.as_deref().context("the nodes have no private network")
    }

    fn stop(&self, node: i32) -> Result<()> {
        self.cluster().node(node)?.signal(Signal::TERM)?;
        match self.end_of(node, STOP_WITHIN)? {
            Some(status) if status.success() => Ok(()),
            Some(status) => bail!("node {node} exited with {status} after a controlled shutdown"),
            None => {
                self.cluster().node(node)?.kill()?;
                bail!("node {node} was still shutting down after {} s", STOP_WITHIN.as_secs());
            }
        }
    }

    /// Makes the node's disk syncs fail and waits for the node to exit. The node must exit, because the syncs fail in
    /// all its directories, including the one with the metadata log.
    fn fail_syncs(&self, node: i32) -> Result<()> {
        let pid = self.cluster().node(node)?.pid();
        let broken = BrokenSyncs::of(pid.with_context(|| format!("node {node} isn't running"))?)?;
        let ended = self.end_of(node, NOTICED_WITHIN)?;
        drop(broken);
        match ended {
            Some(status) if status.success() => {
                bail!("node {node} exited without an error, although its disk syncs were made to fail")
            }
            Some(_) => Ok(()),
            None => {
                self.cluster().node(node)?.kill()?;
                bail!(
                    "node {node} was still running after {} s, although its disk syncs were made to fail",
                    NOTICED_WITHIN.as_secs()
                );
            }
        }
    }

    fn end_of(&self, node: i32, within: Duration) -> Result<Option<ExitStatus>> {
        let deadline = Instant::now() + within;
        loop {
            let ended = self.cluster().node(node)?.ended()?;
            if ended.is_some() || Instant::now() > deadline {
                return Ok(ended);
            }
            std::thread::park_timeout(PAUSE);
        }
    }
}

impl Nodes for OwnNodes {
    fn ids(&self) -> Vec<i32> {
        let ids = self.cluster().nodes().iter().map(NodeProcess::id).collect::<Vec<_>>();
        ids.into_iter().filter_map(|id| i32::try_from(id).ok()).collect()
    }

    fn metadata_disks(&self) -> Vec<i32> {
        let cluster = self.cluster();
        let apart = |node: &&NodeProcess| node.disks().is_ok_and(|disks| disks.disk(DiskRole::Metadata).is_ok());
        let ids = cluster.nodes().iter().filter(apart).map(NodeProcess::id);
        ids.filter_map(|id| i32::try_from(id).ok()).collect()
    }

    fn check(&self, kind: FaultKind) -> Result<()> {
        let cluster = self.cluster();
        let mut nodes = cluster.nodes().iter();
        match kind {
            FaultKind::Partition
            | FaultKind::ClosedPort
            | FaultKind::NoOutgoing
            | FaultKind::LargePackets
            | FaultKind::Slow
            | FaultKind::SwapAddresses => self.network().map(|_| ()),
            FaultKind::Power | FaultKind::PowerAll | FaultKind::DiskFull => {
                nodes.try_for_each(|node| node.disks().map(|_| ()))
            }
            FaultKind::WipeAll => bail!("wipe-all has a run of its own"),
            FaultKind::Clock => {
                ensure!(
                    nodes.all(NodeProcess::uses_its_clock),
                    "can't set the nodes' clocks: libfaketime isn't loaded (is this binary statically linked?)"
                );
                Ok(())
            }
            FaultKind::Kill
            | FaultKind::KillAgain
            | FaultKind::Pause
            | FaultKind::PauseLong
            | FaultKind::Stop
            | FaultKind::FsyncError
            | FaultKind::Wipe
            | FaultKind::Restore
            | FaultKind::Swap
            | FaultKind::Corrupt
            | FaultKind::RemoveFiles => Ok(()),
        }
    }

    fn act(&mut self, action: Action, node: i32) -> Result<()> {
        match action {
            Action::Kill => self.cluster().node(node)?.kill(),
            Action::Start => self.cluster().node(node)?.start(),
            Action::Pause => self.cluster().node(node)?.signal(Signal::STOP),
            Action::Resume => self.cluster().node(node)?.signal(Signal::CONT),
            Action::Stop => self.stop(node),
            Action::Cut(cut) => self.network()?.cut(node, cut),
            Action::Heal => self.network()?.heal(node),
            Action::Misdirect(heir) => self.network()?.misdirect(node, heir),
            Action::CorrectName => self.network()?.correct_name(node),
            Action::AwaitWrites => bail!("only the injector knows the clients' progress"),
            Action::PowerOff => self.cluster().node(node)?.cut_power(),
            Action::PowerOn => self.cluster().node(node)?.restore_power(),
            Action::Fill(role) => self.cluster().node(node)?.disks()?.disk(role)?.fill(),
            Action::Free(role) => self.cluster().node(node)?.disks()?.disk(role)?.free(),
            Action::SetClock(seconds) => self.cluster().node(node)?.clock()?.set(seconds),
            Action::ResetClock => self.cluster().node(node)?.clock()?.set(0),
            Action::FailSyncs => self.fail_syncs(node),
            Action::Wipe => self.cluster().node(node)?.wipe(),
            Action::Copy => self.cluster().node(node)?.copy(),
            Action::Restore => self.cluster().node(node)?.restore(),
            Action::SwapBinary => self.cluster().node(node)?.swap_binary(),
            Action::Damage(_) => bail!("only the injector knows which replicas may be damaged"),
        }
    }

    fn ended_by_itself(&mut self) -> Option<String> {
        let mut cluster = self.cluster();
        let (id, status) = cluster.ended().ok().flatten()?;
        Some(format!(
            "node {id} exited unexpectedly with {status}. Its log: {}",
            cluster.log_file(id).display()
        ))
    }
}
