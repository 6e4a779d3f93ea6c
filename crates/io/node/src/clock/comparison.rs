//! The tasks that exchange clock readings with the controllers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use config::ServerConfig;
use controller::Controller;
use parking_lot::Mutex;
use rpc::proto::{Clocks, QuorumStatusCall, QuorumStatusReply};
use rpc::{ControllerService, Network, PeerAddress, PeerIdentity};
use tokio::runtime::Handle;
use tokio::time::{sleep, timeout};
use types::{BrokerEpoch, Clock};

use super::ClusterClock;
use super::cluster_clock::ROUND_TRIP_MAX_MS;
use crate::addresses::voters;

/// The time between two exchanges with one controller.
const INTERVAL: Duration = Duration::from_secs(1);
/// That time while the clocks don't agree, as at a start.
const INTERVAL_IN_DOUBT: Duration = Duration::from_millis(200);
/// The least time between two exchanges.
const PAUSE: Duration = Duration::from_millis(20);
/// The timeout of a call. It leaves time to open a connection, although only a faster reply counts.
const DEADLINE: Duration = Duration::from_millis(4 * ROUND_TRIP_MAX_MS);

#[derive(Debug)]
pub(crate) struct Comparison {
    clock: Arc<ClusterClock>,
    config: Arc<ServerConfig>,
    network: Arc<dyn Network>,
    identity: PeerIdentity,
    /// The other voters, by this node's controller or else by the active one.
    voters: Mutex<BTreeSet<PeerAddress>>,
}

impl Comparison {
    /// Starts the tasks, on the runtime of the node's controller if there is one.
    pub(crate) fn start(
        clock: Arc<ClusterClock>,
        config: Arc<ServerConfig>,
        network: Arc<dyn Network>,
        identity: PeerIdentity,
        controller: Option<Arc<Controller>>,
    ) {
        let runtime = controller
            .as_ref()
            .map_or_else(Handle::current, |own| own.quorum().runtime());
        let comparison = Self {
            clock,
            config,
            network,
            identity,
            voters: Mutex::default(),
        };
        runtime.spawn(Arc::new(comparison).run(controller));
    }

    /// Keeps one task for each controller, and logs when this node's clock begins or ceases to differ.
    async fn run(self: Arc<Self>, controller: Option<Arc<Controller>>) {
        let (node, mut tasks, mut differed) = (self.config.node_id, BTreeMap::new(), false);
        let mut leadership = controller.as_ref().map(|own| own.quorum().leadership());
        let configured = voters(&self.config)
            .into_iter()
            .filter(|voter| voter.node_id != Some(node));
        let configured: BTreeSet<_> = configured
            .map(|voter| PeerAddress::new(&voter.host, voter.port).of(voter.node_id))
            .collect();
        loop {
            let is_only_node = match &controller {
                Some(controller) => self.ask_own(controller).await,
                None => false,
            };
            let addresses: BTreeSet<_> = {
                let known = self.voters.lock();
                let unknown = configured
                    .iter()
                    .filter(|address| !known.iter().any(|voter| voter.is_at(address)));
                unknown.chain(&*known).cloned().collect()
            };
            self.clock.update(|state| state.set_only_clock(is_only_node));
            for address in &addresses {
                let exchange = || tokio::spawn(Arc::clone(&self).exchange(address.clone()));
                tasks.entry(address.clone()).or_insert_with(exchange);
            }
            for (_, task) in tasks.extract_if(.., |address, _| !addresses.contains(address)) {
                task.abort();
            }
            let own = self.clock.differences().into_iter().find(|(id, _)| *id == node);
            match (own, std::mem::replace(&mut differed, own.is_some())) {
                (Some((_, ahead_ms)), false) => tracing::warn!(
                    ahead_ms,
                    effect = "nothing expires by this clock alone",
                    hint = "check the time synchronisation of the machines",
                    "this node's clock differs from those of the other nodes"
                ),
                (None, true) => tracing::info!("this node's clock no longer differs"),
                _ => {}
            }
            match &mut leadership {
                Some(leadership) => {
                    if let Ok(Err(_)) = timeout(self.interval(), leadership.changed()).await {
                        return;
                    }
                }
                None => sleep(self.interval()).await,
            }
        }
    }

    /// Learns the voters from this node's controller. Returns whether no other node of the cluster can report a clock.
    async fn ask_own(&self, controller: &Controller) -> bool {
        let Ok(status) = controller.quorum_status(self.call(None)).await else {
            return false;
        };
        self.note_voters(&status);
        let image = Arc::clone(&controller.quorum().images().borrow().image);
        // Only the active controller's image is sure to have all brokers.
        status.not_active.is_none()
            && status.voters.len() == 1
            && image.brokers().all(|broker| broker.id == self.config.node_id)
    }

    async fn exchange(self: Arc<Self>, address: PeerAddress) {
        let mut ahead_ms = None;
        loop {
            let jumped = self.clock.jumped.notified();
            let (sent_ms, call) = (self.clock.uptime_ms(), self.call(Some(self.clock.call(ahead_ms))));
            let had_reading = ahead_ms.take().is_some();
            if let Ok(reply) = self.network.quorum_status(&address, call, DEADLINE).await {
                if reply.not_active.is_none() {
                    self.note_voters(&reply);
                } else if let Some(active) = reply.not_active.as_ref().and_then(|it| it.address(self.listener())) {
                    self.voters
                        .lock()
                        .extend((!self.config.roles.controller).then_some(active));
                }
                if let Some(clocks) = &reply.clocks {
                    ahead_ms = self.clock.on_reply(clocks, sent_ms);
                }
            }
            sleep(PAUSE).await;
            // The first call has only learned the controller's uptime, so the second one follows at once.
            if had_reading || ahead_ms.is_none() {
                let _ = timeout(self.interval(), jumped).await;
            }
        }
    }

    fn note_voters(&self, status: &QuorumStatusReply) {
        let others = status
            .voters
            .iter()
            .filter(|voter| voter.node_id != self.config.node_id.0);
        *self.voters.lock() = others.filter_map(|voter| voter.address(self.listener())).collect();
    }

    fn listener(&self) -> &str {
        self.config
            .listeners
            .controller_names
            .first()
            .map_or("", String::as_str)
    }

    fn call(&self, clocks: Option<Clocks>) -> QuorumStatusCall {
        QuorumStatusCall {
            header: Some(self.identity.header(BrokerEpoch::NONE)),
            clocks,
            ..QuorumStatusCall::default()
        }
    }

    fn interval(&self) -> Duration {
        if self.clock.time().is_certain() {
            INTERVAL
        } else {
            INTERVAL_IN_DOUBT
        }
    }
}
