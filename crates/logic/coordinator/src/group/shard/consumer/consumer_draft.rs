//! A working copy of a consumer group, on which a request or timer makes its changes. Each change also produces a
//! record, and the real group changes when that record is replayed. The group is cloned only at the first change.

use std::borrow::Cow;
use std::collections::BTreeMap;

use types::TimestampMs;

use crate::CoordinatorRecord;
use crate::group::consumer::{ClusterView, ConsumerGroup, TopicFilter, metadata_hash, resolve_pattern};
use crate::group::record::{
    Assignment, CurrentAssignment, GroupEpoch, MemberSubscription, RecordKey, ResolvedPattern, TargetEpoch,
    encode_target,
};

/// A working copy of a consumer group, with the records that describe the changes made to it.
pub(super) struct Draft<'a> {
    pub(super) group: Cow<'a, ConsumerGroup>,
    pub(super) records: Vec<CoordinatorRecord>,
}

impl ConsumerGroup {
    /// The tombstones that remove the group with all its records, except for its offsets.
    pub(crate) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        let mut draft = Draft::new(Cow::Borrowed(self));
        draft.remove_group();
        draft.records
    }
}

impl<'a> Draft<'a> {
    pub(super) fn new(group: Cow<'a, ConsumerGroup>) -> Self {
        Self {
            group,
            records: Vec::new(),
        }
    }

    fn put(&mut self, key: bytes::Bytes, value: bytes::Bytes) {
        self.records.push(CoordinatorRecord::put(key, value));
    }

    pub(super) fn put_tombstone(&mut self, key: bytes::Bytes) {
        self.records.push(CoordinatorRecord::tombstone(key));
    }

    pub(super) fn set_subscription(&mut self, member_id: &str, subscription: MemberSubscription) {
        let key = RecordKey::encode_consumer_member(&self.group.id, member_id);
        self.put(key, subscription.encode());
        self.group.to_mut().set_subscription(member_id, subscription);
    }

    pub(super) fn set_current(&mut self, member_id: &str, current: CurrentAssignment) {
        self.record_current(member_id, &current);
        self.group.to_mut().set_current(member_id, current);
    }

    /// Writes the record of a member's current assignment, without updating the working copy of the group.
    pub(super) fn record_current(&mut self, member_id: &str, current: &CurrentAssignment) {
        let key = RecordKey::encode_current_assignment(&self.group.id, member_id);
        self.put(key, current.encode());
    }

    pub(super) fn set_target(&mut self, member_id: &str, target: Assignment) {
        let key = RecordKey::encode_target_member(&self.group.id, member_id);
        self.put(key, encode_target(&target));
        self.group.to_mut().targets.insert(member_id.to_owned(), target);
    }

    /// Removes a member. The tombstone of its current assignment is written first. So a removed member never holds a
    /// partition, even if only some of the tombstones reach the log.
    pub(super) fn remove_member(&mut self, member_id: &str) {
        let id = self.group.id.clone();
        self.put_tombstone(RecordKey::encode_current_assignment(&id, member_id));
        self.put_tombstone(RecordKey::encode_target_member(&id, member_id));
        self.put_tombstone(RecordKey::encode_consumer_member(&id, member_id));
        self.group.to_mut().remove_member(member_id);
    }

    /// Raises the group's epoch after members were removed. Also clears the hash of the subscribed topics' metadata,
    /// which the next heartbeat computes again.
    pub(super) fn end_removal(&mut self) {
        self.forget_patterns();
        self.bump_epoch(0);
    }

    pub(super) fn set_epoch(&mut self, epoch: GroupEpoch) {
        self.put(RecordKey::encode_consumer_group(&self.group.id), epoch.encode());
        self.group.to_mut().epoch = epoch;
    }

    /// Raises the group's epoch, so that a new target assignment is due.
    pub(super) fn bump_epoch(&mut self, metadata_hash: i64) {
        self.set_epoch(GroupEpoch {
            epoch: self.group.epoch.epoch.wrapping_add(1),
            metadata_hash,
            unchanged_since: None,
        });
    }

    fn set_pattern(&mut self, pattern: &str, resolved: ResolvedPattern) {
        let key = RecordKey::encode_regular_expression(&self.group.id, pattern);
        self.put(key, resolved.encode());
        self.group.to_mut().patterns.insert(pattern.to_owned(), resolved);
    }

    /// Removes regular expressions that no member uses.
    pub(super) fn forget_patterns(&mut self) {
        let unused = |pattern: &&String| self.group.subscriptions.patterns.count(pattern) == 0;
        let unused: Vec<String> = self.group.patterns.keys().filter(unused).cloned().collect();
        for pattern in unused {
            self.put_tombstone(RecordKey::encode_regular_expression(&self.group.id, &pattern));
            self.group.to_mut().patterns.remove(&pattern);
        }
    }

    /// Resolves the members' regular expressions again. Returns whether the matched topics have changed. With
    /// `only_new`, those that are already resolved are known to be up to date.
    ///
    /// # Errors
    /// INVALID_REGULAR_EXPRESSION if a member's pattern is malformed or too large to compile.
    pub(super) fn resolve_patterns(
        &mut self,
        only_new: bool,
        cluster: &dyn ClusterView,
        filter: Option<&dyn TopicFilter>,
        now: TimestampMs,
    ) -> Result<bool, types::ErrorCode> {
        let given: Vec<String> = self.group.subscriptions.patterns.keys().cloned().collect();
        let mut changed = false;
        for pattern in given {
            let known = self.group.patterns.get(&pattern);
            if known.is_some_and(|known| only_new || known.version == cluster.version()) {
                continue;
            }
            let resolved = resolve_pattern(&pattern, cluster, filter, now)?;
            if known.is_none_or(|known| known.topics != resolved.topics) {
                self.set_pattern(&pattern, resolved);
                changed = true;
            }
        }
        Ok(changed)
    }

    /// The hash of the subscribed topics' metadata.
    pub(super) fn metadata_hash(&self, cluster: &dyn ClusterView) -> i64 {
        metadata_hash(self.group.subscribed_topics(), cluster)
    }

    /// Replaces the target assignment. Only changed targets are written.
    pub(super) fn set_targets(&mut self, targets: BTreeMap<String, Assignment>, now: TimestampMs) {
        for (member_id, target) in targets {
            if self.group.targets.get(&member_id) != Some(&target) {
                self.set_target(&member_id, target);
            }
        }
        let epoch = TargetEpoch {
            epoch: self.group.epoch.epoch,
            made_at: now,
        };
        self.put(RecordKey::encode_target_assignment(&self.group.id), epoch.encode());
        self.group.to_mut().target_epoch = epoch;
    }

    /// Keeps the target assignment, and sets its epoch to the group's current epoch.
    pub(super) fn keep_targets(&mut self, now: TimestampMs) {
        self.set_targets(BTreeMap::new(), now);
    }

    /// Removes the group with all its records.
    pub(super) fn remove_group(&mut self) {
        let members: Vec<String> = self.group.members.keys().cloned().collect();
        for member_id in members {
            self.remove_member(&member_id);
        }
        self.forget_patterns();
        self.put_tombstone(RecordKey::encode_target_assignment(&self.group.id));
        self.put_tombstone(RecordKey::encode_consumer_group(&self.group.id));
    }
}
