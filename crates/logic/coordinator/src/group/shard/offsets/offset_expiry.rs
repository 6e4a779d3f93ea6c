//! Expires committed offsets, and empty groups that have no offsets left (KIP-211).
//!
//! An offset with its own expiry timestamp expires at that time. For all other offsets, the retention period starts:
//! - for a group that only stores offsets: at the commit;
//! - for an empty classic group: when the group becomes empty;
//! - for a stable classic group of consumers: at the commit, but only for topics that no member is subscribed to;
//! - for a consumer group (KIP-848): at the commit, but only for topics that no member is subscribed to;
//! - for any other group: never, so its offsets don't expire.
//!
//! While an open transaction has an offset for a partition, neither that partition's committed offset nor the group
//! expires (KAFKA-19163).

use types::{TimestampMs, TopicName};

use crate::group::classic::{ClassicGroup, GroupId};
use crate::group::consumer::ConsumerGroup;
use crate::group::record::{CommittedOffset, RecordKey};
use crate::group::shard::GroupShard;
use crate::{CoordinatorRecord, GroupState};

/// The maximum number of tombstones that one check for expired offsets writes, so that each append stays small. If a
/// check reaches the limit, the next check follows after 1 ms.
const MAX_TOMBSTONES: usize = 2_000;

impl GroupShard {
    /// Writes tombstones for expired offsets, and schedules the next check for expired offsets.
    pub(in crate::group::shard) fn expire_offsets(&mut self, now: TimestampMs, records: &mut Vec<CoordinatorRecord>) {
        let limit = records.len() + MAX_TOMBSTONES;
        for group in self.groups.values() {
            if records.len() >= limit {
                break;
            }
            let all_expired = self.expire_group_offsets(group, now, limit, records);
            if all_expired && group.state == GroupState::Empty && self.metadata.contains_key(&group.id) {
                records.push(CoordinatorRecord::tombstone(RecordKey::encode_group_metadata(
                    &group.id,
                )));
            }
        }
        for group in self.consumer_groups.values() {
            if records.len() >= limit {
                break;
            }
            let all_expired = self.expire_consumer_offsets(group, now, limit, records);
            if all_expired && group.members.is_empty() {
                records.extend(group.tombstones());
            }
        }
        let full = records.len() >= limit;
        let interval = if full {
            1
        } else {
            self.config.offsets_retention_check_interval_ms.max(1)
        };
        let any = !self.groups.is_empty() || !self.consumer_groups.is_empty();
        self.expiry_at = any.then(|| now.plus_ms(interval));
    }

    fn expire_group_offsets(
        &self,
        group: &ClassicGroup,
        now: TimestampMs,
        limit: usize,
        records: &mut Vec<CoordinatorRecord>,
    ) -> bool {
        let is_needed = |topic: &TopicName| group.is_subscribed_to(topic.as_str());
        self.expire_offsets_of(&group.id, limit, records, is_needed, |committed| {
            let since = if group.protocol_type.is_none() {
                committed.commit_timestamp
            } else if group.state == GroupState::Empty {
                group.current_state_timestamp.unwrap_or(committed.commit_timestamp)
            } else if group.state == GroupState::Stable && group.is_consumers() && group.subscribed_topics.is_some() {
                committed.commit_timestamp
            } else {
                return false;
            };
            self.is_expired(committed, since, now)
        })
    }

    fn expire_consumer_offsets(
        &self,
        group: &ConsumerGroup,
        now: TimestampMs,
        limit: usize,
        records: &mut Vec<CoordinatorRecord>,
    ) -> bool {
        let is_needed = |topic: &TopicName| group.is_subscribed_to(topic);
        self.expire_offsets_of(&group.id, limit, records, is_needed, |committed| {
            self.is_expired(committed, committed.commit_timestamp, now)
        })
    }

    /// Writes tombstones for one group's expired offsets. Returns whether the group has no offsets left.
    fn expire_offsets_of(
        &self,
        group_id: &GroupId,
        limit: usize,
        records: &mut Vec<CoordinatorRecord>,
        is_needed: impl Fn(&TopicName) -> bool,
        is_expired: impl Fn(&CommittedOffset) -> bool,
    ) -> bool {
        let mut all_expired = !self.pending_offsets.has_group(group_id);
        for (topic, partitions) in self.offsets.get(group_id).into_iter().flatten() {
            let needed = is_needed(topic);
            for (partition, committed) in partitions {
                let is_pending = self.pending_offsets.contains(group_id, topic, *partition);
                if records.len() < limit && !needed && !is_pending && is_expired(committed) {
                    let key = RecordKey::encode_offset_commit(group_id, topic, *partition);
                    records.push(CoordinatorRecord::tombstone(key));
                } else {
                    all_expired = false;
                }
            }
        }
        all_expired
    }

    fn is_expired(&self, committed: &CommittedOffset, since: TimestampMs, now: TimestampMs) -> bool {
        match committed.expire_timestamp {
            Some(expires) => now >= expires,
            None => now.since(since) >= self.config.offsets_retention_ms,
        }
    }
}
