//! Expires committed offsets, and empty groups that have no offsets left (KIP-211).
//!
//! An offset with its own expiry timestamp expires at that time. For all other offsets, the retention period starts:
//! - for a group that only stores offsets: at the commit;
//! - for an empty classic group: when the group becomes empty;
//! - for a stable classic group of consumers: when it became stable, and only for topics that no member is subscribed to;
//! - for a consumer or streams group: at the first check in its epoch, and only for topics that no member is subscribed to;
//! - for any other group: never, so its offsets don't expire.
//!
//! A later commit restarts the period. Kafka counts only from the commit in the last two cases. A quiet partition then loses its offset
//! as soon as its consumer restarts.
//!
//! Unless the operator has set the period, an offset outlasts it while its log still has that offset (`kept_offsets`).
//!
//! While an open transaction has an offset for a partition, neither that partition's committed offset nor the group
//! expires (KAFKA-19163).
//!
//! The offsets of a mirrored topic don't expire. The period of a mirror's copy starts at the first check after the stop.
//!
//! A share group never expires. A streams group stays for at least one more interval between checks. Its members may
//! only have paused, and GROUP_ID_NOT_FOUND would end them.

use types::{PartitionIndex, TimestampMs, TopicName};

use crate::group::classic::GroupId;
use crate::group::kinds::Group;
use crate::group::record::{CommittedOffset, GroupEpoch, MirrorMark, RecordKey};
use crate::group::shard::GroupShard;
use crate::group::streams::{StreamsGroupEpoch, StreamsKey};
use crate::{ClusterView, CoordinatorRecord, GroupState};

/// Begins the ids of the groups in which `klamm group redrive` keeps its progress. Their offsets stay as long as their
/// topic, because a run without them would send all old dead letters again.
pub const REDRIVE_GROUP_PREFIX: &str = "klamm-redrive-";

/// The maximum number of tombstones that one check for expired offsets writes, so that each append stays small. If a
/// check reaches the limit, the next check continues there after 1 ms.
const MAX_TOMBSTONES: usize = 2_000;
/// The pause after a check that has only started the retention period of a mirror's copies.
const RELEASE_PAUSE_MS: i64 = 1_000;

impl GroupShard {
    /// Writes tombstones for expired offsets, and schedules the next check for expired offsets.
    pub(in crate::group::shard) fn expire_offsets(
        &mut self,
        now: TimestampMs,
        cluster: &dyn ClusterView,
        records: &mut Vec<CoordinatorRecord>,
    ) {
        let from = self.expiry_from.take();
        if from.is_none() {
            let revised = self.revise_first_views(cluster, MAX_TOMBSTONES);
            let has_more = revised.len() == MAX_TOMBSTONES;
            records.extend(revised);
            if has_more {
                self.expiry_at = Some(now.plus_ms(1));
                return;
            }
        }
        let released = match from {
            Some(_) => Vec::new(),
            None => self.release_copies(now, cluster),
        };
        if !released.is_empty() {
            records.extend(released);
            self.expiry_at = Some(now.plus_ms(RELEASE_PAUSE_MS));
            return;
        }
        let limit = records.len() + MAX_TOMBSTONES;
        let interval_ms = self.config.offsets_retention_check_interval_ms.max(1);
        let mut last = None;
        for (id, group) in self.groups.iter_from(from.as_deref().unwrap_or_default()) {
            if records.len() >= limit {
                break;
            }
            last = Some(id);
            let unused_since = self.unused_since.remove(id);
            let is_needed = |topic: &TopicName| is_needed(id, group, topic, cluster);
            let has_unneeded = || self.offsets.get(id).is_some_and(|topics| !topics.keys().all(is_needed));
            if matches!(group, Group::Consumer(_) | Group::Streams(_)) && has_unneeded() {
                records.extend(start_retention(group, now));
            }
            let is_expired = |topic: &TopicName, partition, committed: &CommittedOffset| {
                self.is_overdue(group, committed, now) && self.kept_in(topic, partition, committed, cluster).is_none()
            };
            if !self.expire_offsets_of(id, limit, records, is_needed, is_expired) || !group.is_empty() {
                continue;
            }
            let expires = match group {
                Group::Classic(_) => self.metadata.contains_key(id),
                Group::Consumer(_) => true,
                Group::Share(_) => false,
                Group::Streams(_) => {
                    let since = unused_since.unwrap_or(now);
                    self.unused_since.insert(id.clone(), since);
                    now.since(since) >= interval_ms
                }
            };
            if expires {
                records.extend(group.tombstones());
            }
        }
        self.expiry_from = last.filter(|_| records.len() >= limit).cloned();
        let pause_ms = if records.len() >= limit { 1 } else { interval_ms };
        self.expiry_at = (!self.groups.is_empty()).then(|| now.plus_ms(pause_ms));
    }

    /// Writes tombstones for one group's expired offsets. Returns whether the group has no offsets left.
    fn expire_offsets_of(
        &self,
        group_id: &GroupId,
        limit: usize,
        records: &mut Vec<CoordinatorRecord>,
        is_needed: impl Fn(&TopicName) -> bool,
        is_expired: impl Fn(&TopicName, PartitionIndex, &CommittedOffset) -> bool,
    ) -> bool {
        let mut all_expired = !self.pending_offsets.has_group(group_id);
        for (topic, partitions) in self.offsets.get(group_id).into_iter().flatten() {
            let needed = is_needed(topic);
            for (partition, committed) in partitions {
                let is_pending = self.pending_offsets.contains(group_id, topic, *partition);
                if records.len() < limit && !needed && !is_pending && is_expired(topic, *partition, committed) {
                    let key = RecordKey::encode_offset_commit(group_id, topic, *partition);
                    records.push(CoordinatorRecord::tombstone(key));
                } else {
                    all_expired = false;
                }
            }
        }
        all_expired
    }

    /// Whether the offset's retention period is over.
    pub(super) fn is_overdue(&self, group: &Group, committed: &CommittedOffset, now: TimestampMs) -> bool {
        let now = self.wall.agreed(now);
        retention_start(group, committed).is_some_and(|since| match committed.expire_timestamp {
            Some(expires) => now >= expires,
            None => now.since(since) >= self.config.offsets_retention_ms,
        })
    }
}

/// Whether the group's offsets in this topic stay at any age.
pub(super) fn is_needed(group_id: &str, group: &Group, topic: &TopicName, cluster: &dyn ClusterView) -> bool {
    group_id.starts_with(REDRIVE_GROUP_PREFIX)
        || group.needs_offsets_of(topic)
        || cluster.mirrored_topic(topic).is_some()
}

/// The record that starts the retention period of a consumer or streams group, unless its epoch has one.
fn start_retention(group: &Group, now: TimestampMs) -> Option<CoordinatorRecord> {
    let unchanged_since = Some(now);
    let (key, value) = match group {
        Group::Consumer(group) if group.epoch.unchanged_since.is_none() => (
            RecordKey::encode_consumer_group(&group.id),
            GroupEpoch {
                unchanged_since,
                ..group.epoch
            }
            .encode(),
        ),
        Group::Streams(group) if group.epoch.unchanged_since.is_none() => (
            StreamsKey::encode_group(&group.id),
            StreamsGroupEpoch {
                unchanged_since,
                ..group.epoch.clone()
            }
            .encode(),
        ),
        _ => return None,
    };
    Some(CoordinatorRecord::put(key, value))
}

/// When the retention period of a group's offset has begun. `None` if the offset doesn't expire.
fn retention_start(group: &Group, committed: &CommittedOffset) -> Option<TimestampMs> {
    let later = |since: TimestampMs| since.max(committed.commit_timestamp);
    match group {
        // The topic was stopped while a check was under way. The next check starts the period.
        _ if matches!(committed.mirror, Some(MirrorMark::Copied(_))) => None,
        Group::Classic(group) if group.protocol_type.is_some() => {
            if group.state == GroupState::Empty {
                let released = (committed.mirror == Some(MirrorMark::Released)).then_some(committed.commit_timestamp);
                return group
                    .current_state_timestamp
                    .max(released)
                    .or(Some(committed.commit_timestamp));
            }
            let knows_topics =
                group.state == GroupState::Stable && group.is_consumers() && group.subscribed_topics.is_some();
            knows_topics.then(|| later(group.current_state_timestamp.unwrap_or_default()))
        }
        Group::Consumer(group) => group.epoch.unchanged_since.map(later),
        Group::Streams(group) => group.epoch.unchanged_since.map(later),
        Group::Classic(_) | Group::Share(_) => Some(committed.commit_timestamp),
    }
}
