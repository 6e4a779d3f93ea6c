//! The replicas that need the healer, and those that the controller must take out of the ISR.

use std::collections::{BTreeMap, BTreeSet};

use metadata::MetadataImage;
use metadata::proto::PartitionId;
use parking_lot::Mutex;
use tokio::sync::Notify;
use types::{BrokerId, Offset, TopicIdPartition};

/// Maximum length of each of a heartbeat's lists.
const REPORTS_MAX: usize = metadata::record::REPORTED_REPLICAS_MAX;

/// Shared by all partitions of a broker. No method takes a partition's lock.
#[derive(Debug, Default)]
pub(crate) struct DamageReports {
    /// The replicas that the healer hasn't looked at yet, with the segments in which a read has failed.
    news: Mutex<BTreeMap<TopicIdPartition, BTreeSet<Offset>>>,
    pub(super) has_news: Notify,
    stepping_back: Mutex<BTreeSet<TopicIdPartition>>,
}

impl DamageReports {
    /// Asks the healer to look at a replica, and to check `segment`.
    pub(crate) fn suspect(&self, id: TopicIdPartition, segment: Option<Offset>) {
        self.news.lock().entry(id).or_default().extend(segment);
        self.has_news.notify_one();
    }

    pub(super) fn take_news(&self) -> BTreeMap<TopicIdPartition, BTreeSet<Offset>> {
        std::mem::take(&mut *self.news.lock())
    }

    pub(crate) fn steps_back(&self, id: TopicIdPartition) -> bool {
        self.stepping_back.lock().contains(&id)
    }

    /// Returns whether that is a change.
    pub(super) fn set_stepping_back(&self, id: TopicIdPartition, steps_back: bool) -> bool {
        let mut all = self.stepping_back.lock();
        if steps_back { all.insert(id) } else { all.remove(&id) }
    }

    /// The damaged replicas of broker `local` that `image` still relies on.
    pub(crate) fn to_report(&self, image: &MetadataImage, local: BrokerId) -> Vec<PartitionId> {
        let ids = self.stepping_back.lock();
        let due = ids
            .iter()
            .filter(|id| image.partition(**id).is_some_and(|it| it.relies_on(local)));
        due.take(REPORTS_MAX).map(|id| (*id).into()).collect()
    }

    /// Whether the broker's replica is in the ISR or the ELR.
    pub(crate) fn is_eligible(image: &MetadataImage, id: TopicIdPartition, broker: BrokerId) -> bool {
        let partition = image.partition(id);
        partition.is_some_and(|partition| partition.is_eligible(broker))
    }
}
