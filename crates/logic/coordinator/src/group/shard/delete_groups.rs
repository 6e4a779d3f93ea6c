//! DeleteGroups (KIP-229): deletes empty groups and all their offsets.

use std::collections::BTreeSet;

use types::ErrorCode;

use super::GroupShard;
use crate::group::record::RecordKey;
use crate::{CoordinatorRecord, CoordinatorResponse, GroupEffects, GroupState, ReplyToken};

/// The response to DeleteGroups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeleteGroupsResponse {
    /// Each requested group with its error.
    pub results: Vec<(String, ErrorCode)>,
}

impl CoordinatorResponse for DeleteGroupsResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self {
            results: self.results.into_iter().map(|(group, _)| (group, error)).collect(),
        }
    }
}

impl GroupShard {
    /// Deletes groups without members. The tombstones for a group's offsets are written before the group's own
    /// tombstone.
    pub fn delete_groups(&self, token: ReplyToken, group_ids: Vec<String>) -> GroupEffects {
        let mut effects = GroupEffects::default();
        let mut results = Vec::with_capacity(group_ids.len());
        let mut deleted = BTreeSet::new();
        for group_id in group_ids {
            let classic = self.groups.get(group_id.as_str());
            let error = match (classic, self.consumer_groups.get(group_id.as_str())) {
                (None, None) => ErrorCode::GroupIdNotFound,
                (Some(group), _) if group.state != GroupState::Empty => ErrorCode::NonEmptyGroup,
                (None, Some(group)) if !group.members.is_empty() => ErrorCode::NonEmptyGroup,
                _ => ErrorCode::None,
            };
            if error.is_none() && deleted.insert(group_id.clone()) {
                self.add_tombstones(&group_id, &mut effects.records);
            }
            results.push((group_id, error));
        }
        effects.reply_committed(token, DeleteGroupsResponse { results });
        effects
    }

    fn add_tombstones(&self, group_id: &str, records: &mut Vec<CoordinatorRecord>) {
        for (topic, partition) in self.partitions_with_offsets(group_id) {
            let key = RecordKey::encode_offset_commit(group_id, topic, partition);
            records.push(CoordinatorRecord::tombstone(key));
        }
        if self.groups.contains_key(group_id) {
            records.push(CoordinatorRecord::tombstone(RecordKey::encode_group_metadata(group_id)));
        } else if let Some(group) = self.consumer_groups.get(group_id) {
            records.extend(group.tombstones());
        }
    }
}
