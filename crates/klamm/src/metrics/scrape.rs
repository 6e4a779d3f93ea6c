//! The state of a node at one scrape, and the values that are derived from it.

use std::sync::Arc;
use std::thread::available_parallelism;

use broker::BrokerSnapshot;
use controller::Controller;
use controller::raft::QuorumStatus;
use metadata::MetadataImage;
use types::BrokerId;

use super::options::ScrapeOptions;
use super::recent::Totals;

/// A controller's state at one scrape, from which its metrics are computed.
#[derive(Debug)]
pub(super) struct ControllerSnapshot {
    local: BrokerId,
    pub(super) active: bool,
    pub(super) status: QuorumStatus,
    pub(super) balancer: controller::BalancerTotals,
    pub(super) image: Arc<MetadataImage>,
}

impl ControllerSnapshot {
    pub(super) fn of(controller: &Controller) -> Self {
        let quorum = controller.quorum();
        let active = quorum.leadership().borrow().active;
        let image = Arc::clone(&quorum.images().borrow().image);
        Self {
            local: quorum.node_id(),
            active,
            status: quorum.status(),
            balancer: controller.balancer_totals(),
            image,
        }
    }

    /// Kafka's name for this node's Raft state in the metadata quorum.
    pub(super) fn state(&self) -> &'static str {
        let votes = self.status.voters.iter().any(|voter| voter.node_id == self.local);
        match self.status.leader {
            Some(leader) if leader == self.local => "leader",
            _ if !votes => "observer",
            Some(_) => "follower",
            None => "unattached",
        }
    }
}

/// The node's state from which one scrape computes the metrics. `broker` or `controller` is `None` if the node doesn't
/// have that role, or hasn't started it yet.
#[derive(Debug)]
pub(super) struct Scrape {
    pub(super) options: ScrapeOptions,
    /// Whether this node's metadata differs from the active controller's at the same offset of the metadata log.
    pub(super) image_differs: bool,
    /// How far this node's clock is ahead of the others, if it differs.
    pub(super) clock_ahead_ms: Option<i64>,
    pub(super) is_time_in_doubt: bool,
    pub(super) is_cpu_scarce: bool,
    pub(super) broker: Option<BrokerSnapshot>,
    /// Kafka's `BrokerState`.
    pub(super) broker_state: Option<u8>,
    pub(super) controller: Option<ControllerSnapshot>,
    pub(super) inter_broker_listener: String,
    pub(super) started_unix_seconds: f64,
    pub(super) now: Totals,
    pub(super) earlier: Totals,
}

impl Scrape {
    /// Returns the metadata image if this node is the unfenced broker with the lowest id. That broker reports the
    /// cluster-wide series, and those of partitions without a leader.
    pub(super) fn image_if_first(&self) -> Option<&MetadataImage> {
        let broker = self.broker.as_ref()?;
        let first = broker.image.brokers().find(|broker| !broker.fenced)?;
        (first.id == broker.local).then_some(&*broker.image)
    }

    fn per_second(&self, amount: f64) -> f64 {
        amount / (self.now.at - self.earlier.at).as_secs_f64()
    }

    /// The share of CPU time that the process didn't use. It is reported as the idle ratio of both Kafka's network
    /// threads and its request handler threads. In Klamm, the same threads do both jobs.
    pub(super) fn idle_share(&self) -> Option<f64> {
        let used = self.per_second(self.now.cpu_seconds - self.earlier.cpu_seconds);
        Some((1.0 - used / available_parallelism().ok()?.get() as f64).max(0.0))
    }

    pub(super) fn append_rate(&self) -> f64 {
        self.per_second((self.now.writes.records - self.earlier.writes.records) as f64)
    }

    /// The mean latency of recent metadata commits, or NaN if there were none.
    pub(super) fn commit_latency_ms(&self) -> f64 {
        let (now, earlier) = (self.now.writes, self.earlier.writes);
        (now.commit_time - earlier.commit_time).as_secs_f64() * 1e3 / (now.entries - earlier.entries) as f64
    }
}
