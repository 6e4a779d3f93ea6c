//! Replays records of the consumer protocol. After compaction the keys may come in any order, and the last record of
//! each key determines its value.

use crate::encoding::RecordError;
use crate::group::consumer::ConsumerGroup;
use crate::group::record::{
    CurrentAssignment, GroupEpoch, MemberSubscription, RecordKey, ResolvedPattern, TargetEpoch, decode_target,
};
use crate::group::shard::GroupShard;

impl GroupShard {
    /// Applies a record of a consumer group. Ignores all other records, which the caller handles.
    pub(in crate::group::shard) fn replay_consumer(
        &mut self,
        key: RecordKey,
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        match key {
            RecordKey::ConsumerGroup { group_id } => match value.map(GroupEpoch::decode).transpose()? {
                Some(epoch) => {
                    let is_new = epoch.unchanged_since.is_none();
                    self.consumer_group_mut(&group_id).epoch = epoch;
                    if is_new {
                        self.note_new_epoch(&group_id);
                    }
                }
                None if self.groups.consumer(&group_id).is_some() => self.remove_group(&group_id),
                None => {}
            },
            RecordKey::ConsumerMember { group_id, member_id } => {
                match value.map(MemberSubscription::decode).transpose()? {
                    Some(subscription) => self
                        .consumer_group_mut(&group_id)
                        .set_subscription(&member_id, subscription),
                    None => self.known_mut(&group_id, |group| group.remove_member(&member_id)),
                }
            }
            RecordKey::TargetAssignment { group_id } => match value.map(TargetEpoch::decode).transpose()? {
                Some(epoch) => self.consumer_group_mut(&group_id).target_epoch = epoch,
                None => self.known_mut(&group_id, |group| group.target_epoch = TargetEpoch::default()),
            },
            RecordKey::TargetMember { group_id, member_id } => match value.map(decode_target).transpose()? {
                Some(target) => {
                    self.consumer_group_mut(&group_id).targets.insert(member_id, target);
                }
                None => self.known_mut(&group_id, |group| {
                    group.targets.remove(&member_id);
                }),
            },
            RecordKey::CurrentAssignment { group_id, member_id } => {
                match value.map(CurrentAssignment::decode).transpose()? {
                    Some(current) => self.consumer_group_mut(&group_id).set_current(&member_id, current),
                    None => self.known_mut(&group_id, |group| group.clear_current(&member_id)),
                }
            }
            RecordKey::RegularExpression { group_id, pattern } => {
                match value.map(ResolvedPattern::decode).transpose()? {
                    Some(resolved) => {
                        self.consumer_group_mut(&group_id).patterns.insert(pattern, resolved);
                    }
                    None => self.known_mut(&group_id, |group| {
                        group.patterns.remove(&pattern);
                    }),
                }
            }
            RecordKey::OffsetCommit { .. }
            | RecordKey::GroupMetadata { .. }
            | RecordKey::Share(_)
            | RecordKey::Streams(_)
            | RecordKey::Unknown { .. } => {}
        }
        Ok(())
    }

    /// Returns the consumer group, and creates it if it is missing. Another kind of group with the same id is removed.
    fn consumer_group_mut(&mut self, group_id: &str) -> &mut ConsumerGroup {
        let id = self.claim_id(group_id);
        self.groups.consumer_or_new(&id)
    }

    fn known_mut(&mut self, group_id: &str, change: impl FnOnce(&mut ConsumerGroup)) {
        if let Some(group) = self.groups.consumer_mut(group_id) {
            change(group);
        }
    }
}
