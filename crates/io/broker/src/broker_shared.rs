//! The broker's state that all partitions and APIs share: identity, metadata image, queues, limits.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use metadata::MetadataImage;
use storage::{DeletionTask, LogError, TailBudget};
use tokio::sync::{Notify, mpsc};
use types::{BrokerEpoch, BrokerId, Clock, TopicIdPartition};

use crate::metadata::{Peers, SessionLease};
use crate::metrics::BrokerMetrics;

/// Shared by all partitions of a broker.
#[derive(Debug)]
pub struct BrokerShared {
    /// This broker's id.
    pub local: BrokerId,
    /// This broker's epoch, or [`BrokerEpoch::NONE`] before registration.
    pub broker_epoch: AtomicI64,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The newest cluster metadata that this broker has applied.
    pub image: ArcSwap<MetadataImage>,
    /// Whether the metadata shows any replica in a full log directory. If none is, leaders skip the check that removes
    /// such replicas from the ISR (ISR-5).
    pub any_full: AtomicBool,
    /// Reachability of the other brokers, as seen from here.
    pub peers: Peers,
    /// `replica.lag.time.max.ms`.
    pub lag_time_max_ms: i64,
    /// Partitions whose ISR proposal waits to be sent.
    pub proposals: mpsc::Sender<TopicIdPartition>,
    /// Set when an ISR proposal didn't fit into `proposals`. The ISR reporter then scans all partitions.
    pub proposals_overflowed: AtomicBool,
    /// Queue of partitions whose log needs an fsync before the next periodic one.
    pub flushes: mpsc::Sender<FlushRequest>,
    /// Files to delete after `file.delete.delay.ms`.
    pub deletions: mpsc::Sender<DeletionTask>,
    /// Notified when a data directory is full. Queued files are then deleted without waiting for
    /// `file.delete.delay.ms`.
    pub hurry: Notify,
    /// The time until which this broker can be sure that it isn't fenced, and so still leads its partitions.
    pub lease: SessionLease,
    /// Budget for the recently appended batches that all logs keep in memory.
    pub tails: TailBudget,
    /// The number of threads that are writing batches to a log right now. It is used to limit how many async runtime
    /// threads block on the disk (WRITER-3).
    pub writing: AtomicUsize,
    /// When the warning about too many open files or too little memory was last logged, in milliseconds since 1970.
    pub limit_warned_at: AtomicI64,
    /// The broker's metrics.
    pub metrics: Arc<BrokerMetrics>,
}

/// A request to sync a partition's log.
#[derive(Debug, Clone, Copy)]
pub struct FlushRequest {
    /// The partition whose log needs an fsync.
    pub partition: TopicIdPartition,
    /// The maximum delay before the fsync, measured from now.
    pub within: Duration,
}

/// Minimum time between two warnings about too many open files or too little memory. Without it, every failed append
/// and flush would log a warning.
const LIMIT_WARNING_MS: u64 = 10_000;

impl BrokerShared {
    /// Warns that the process has run out of file descriptors or memory. Clients only get a retriable error, so this
    /// warning is the only place that shows the cause.
    pub(crate) fn warn_of_limit(&self, error: &LogError) {
        let now = self.clock.now().0;
        let told = self.limit_warned_at.load(Ordering::Relaxed);
        let due = now.abs_diff(told) >= LIMIT_WARNING_MS;
        if due && self.limit_warned_at.swap(now, Ordering::Relaxed) == told {
            tracing::warn!(
                %error,
                effect = "the broker rejects produced records",
                hint = "check ulimit -n",
                "the broker is out of file descriptors or memory"
            );
        }
    }

    /// Queues files for deletion. If the queue is full, the files stay until the broker's next startup deletes them.
    pub(crate) fn delete_later(&self, deletion: Option<DeletionTask>) {
        if let Some(deletion) = deletion {
            let _ = self.deletions.try_send(deletion);
        }
    }

    /// This broker's epoch.
    #[must_use]
    pub fn broker_epoch(&self) -> BrokerEpoch {
        BrokerEpoch(self.broker_epoch.load(Ordering::Acquire))
    }

    /// The broker epoch of `broker`, or `None` if that broker isn't eligible for the partition's ISR.
    #[must_use]
    pub fn eligible(&self, partition: TopicIdPartition, broker: BrokerId) -> Option<BrokerEpoch> {
        self.image.load().eligible_for_isr(partition, broker)
    }
}
