//! Holds back the replicas whose log is missing at startup, until the controller knows that they are empty.
//!
//! EMPTY-1: such a replica gets no new log while it is in the ISR or the ELR. An empty log would make it look clean after
//! another restart. Heartbeats report the replica, and the controller unfences the broker only after it has taken the
//! replica out. A controller of release 0.2 ignores the report, so the wait also ends when the broker is unfenced.
//!
//! EMPTY-2: if its disk may only be missing, the replica also gets no new log until the partition has a leader. It reports its
//! log as missing, so that no election takes it for an empty one.

use std::borrow::Cow;
use std::collections::BTreeSet;

use metadata::{MetadataImage, PartitionRegistration};
use types::TopicIdPartition;

use super::ReplicaManager;

impl ReplicaManager {
    /// Notes the replicas without a log, when the first metadata image is applied.
    pub(super) fn note_lost_logs(&self, image: &MetadataImage) {
        if bugs::is_planted(bugs::Bug::LostLogCountsAsClean) {
            return;
        }
        // An offline directory may hold the logs. Their replicas are then reported as offline.
        if *self.sorted_out.lock() || self.logs.any_offline() {
            return;
        }
        let claimed = self.logs.claimed_replicas();
        let (hosted, found) = (self.hosted.read(), self.found.lock());
        let has_log = |id: &TopicIdPartition| {
            found.contains_key(id) || hosted.contains_key(id) || self.logs.directory_of_unopened(*id).is_some()
        };
        let lost = image
            .partitions_of(self.shared.local)
            .filter(|id| !has_log(id) && !claimed.contains(id));
        self.shared.damage.lost.lock().extend(lost);
    }

    /// The `changed` partitions without those that are held back, and with those whose wait has ended (EMPTY-1).
    pub(super) fn without_lost_logs<'a>(
        &self,
        image: &MetadataImage,
        changed: &'a BTreeSet<TopicIdPartition>,
    ) -> Cow<'a, BTreeSet<TopicIdPartition>> {
        let (local, mut lost) = (self.shared.local, self.shared.damage.lost.lock());
        if lost.is_empty() {
            return Cow::Borrowed(changed);
        }
        let is_fenced = image.broker(local).is_none_or(|broker| broker.fenced);
        let is_held = |it: &PartitionRegistration| (is_fenced && it.is_eligible(local)) || it.awaits_log_of(local);
        let is_released = |id: &TopicIdPartition| !image.partition(*id).is_some_and(|it| is_held(it));
        let mut due: BTreeSet<_> = lost.extract_if(.., is_released).collect();
        due.extend(changed.difference(&lost));
        Cow::Owned(due)
    }
}
