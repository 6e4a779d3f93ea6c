//! What a run consists of.

use bugs::Bug;

use crate::faults::FaultPlan;
use crate::features::{Feature, Features};

/// The clients of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Workload {
    /// Producers, consumers and a consumer group.
    Ordinary,
    /// Transactional clients.
    Transactions,
    /// An administrator, with damaged files and lost metadata.
    Keeping,
    /// Producers and a share group.
    Queues,
    /// The same with the order of each key, and with planned changes of leaders.
    Ordered,
    /// A streams group.
    Streams,
    /// Records, offsets and open transactions, while one node's wall clock is wrong.
    Clocks,
    /// Two clusters, of which one mirrors the other.
    Mirror,
    /// Tiered and copied topics, and restores from the bucket.
    Bucket,
    /// Brokers that come and go, and the moves of the balancer.
    Balance,
    /// Firewalls, long round trips and lost large packets, which last.
    Reach,
    /// Disks, links or processors that are too slow for a backfill.
    Overload,
    /// Restores and moves beside a second mishap. Each yes of a check is compared with the clients' history.
    Trust,
    /// Registrations, hard deletes and look-ups in the schema registry.
    Schemas,
    /// Changes and writes, which the audit trail must have.
    Audit,
    /// These features on the same topics.
    Combined(Features),
}

/// The settings of a run.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    /// Source of all randomness.
    pub seed: u64,
    /// The number of nodes. Each is both broker and controller, but some workloads have only three controllers.
    pub nodes: i32,
    /// Partitions of the producers' topic.
    pub partitions: i32,
    /// The length of the phase in which faults are injected.
    pub chaos_ms: u64,
    /// The faults that may happen.
    pub faults: FaultPlan,
    /// Whether the topic has `flush.messages=1`. Only then may the power of all hosts fail at once.
    pub synced: bool,
    /// Whether other topics are created and deleted during the run.
    pub churn: bool,
    /// Whether the nodes start with the previous release instead of the current one.
    pub starts_old: bool,
    /// The clients, and the guarantees that are checked for them.
    pub workload: Workload,
    /// The deliberate bug to enable, if any. Tests use it to prove that the checks find the bug.
    pub bug: Option<Bug>,
}

impl Scenario {
    /// Whether the checks of a feature watch the run. A feature's own workload is a preset with only that feature.
    pub(crate) fn has(&self, feature: Feature) -> bool {
        match self.workload {
            Workload::Combined(features) => features.has(feature),
            Workload::Queues => feature == Feature::Queue,
            Workload::Ordered => matches!(feature, Feature::Queue | Feature::Order),
            Workload::Schemas => feature == Feature::Schemas,
            Workload::Mirror => feature == Feature::Mirror,
            Workload::Bucket => feature == Feature::Bucket,
            Workload::Balance => feature == Feature::Drain,
            _ => false,
        }
    }

    /// Whether files may be damaged. Other rules then decide which faults the cluster must survive.
    pub(crate) fn is_keeping(&self) -> bool {
        self.workload == Workload::Keeping
    }
}
