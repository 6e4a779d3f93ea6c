//! Decides which replicas of a stalled log directory give up their roles.
//!
//! Shared storage stalls on all brokers at once, and then no move helps. A broker reports its stall after 10 s. Each
//! directory is written or probed every 5 s, so by then the heartbeats of the other brokers show whether they wait, too.

use std::collections::BTreeMap;
use std::time::Duration;

use metadata::MetadataImage;
use parking_lot::Mutex;
use rpc::proto::Heartbeat;
use storage::STALLED_AFTER;
use tokio::time::Instant;
use types::{BrokerId, TopicIdPartition};

/// A broker whose disk has made no progress for this long may be stalling.
const SUSPECT_AFTER: Duration = Duration::from_secs(2);
/// A disk counts as working after this time without suspicion. A common stall doesn't end everywhere at the same moment.
const WORKS_AFTER: Duration = Duration::from_secs(3);

/// For each broker: since when all its heartbeats have shown working disks.
#[derive(Debug, Default)]
pub(crate) struct WorkingDisks(Mutex<BTreeMap<BrokerId, Instant>>);

impl WorkingDisks {
    /// Notes the state of a broker's disks. If one is stalled, drops the reports of replicas whose peers are no better off.
    pub(crate) fn on_heartbeat(&self, image: &MetadataImage, broker: BrokerId, heartbeat: &mut Heartbeat) {
        let (waited, mut working) = (Duration::from_millis(heartbeat.oldest_pending_write_ms), self.0.lock());
        if waited < SUSPECT_AFTER {
            working.entry(broker).or_insert_with(Instant::now);
            return;
        }
        working.remove(&broker);
        if waited >= STALLED_AFTER {
            let works = |peer: &BrokerId| {
                image.is_active(*peer) && working.get(peer).is_some_and(|since| since.elapsed() >= WORKS_AFTER)
            };
            heartbeat.full_replicas.retain(|id| {
                let partition = TopicIdPartition::try_from(id).ok().and_then(|id| image.partition(id));
                // The mark of a lone replica moves nothing, and makes room in the next report.
                partition.is_some_and(|it| it.replicas == [broker] || it.replicas.iter().any(works))
            });
        }
    }
}
