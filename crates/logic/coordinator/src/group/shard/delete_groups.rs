//! DeleteGroups (KIP-229): deletes empty groups and all their offsets.
//!
//! A share group goes only after the state of its share-partitions. Otherwise a new group with the same id would
//! inherit that state.

use std::collections::BTreeSet;

use types::ErrorCode;

use super::GroupShard;
use crate::group::kinds::Group;
use crate::group::record::RecordKey;
use crate::{CoordinatorRecord, CoordinatorResponse, GroupEffects, ReplyToken};

/// The response to DeleteGroups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeleteGroupsResponse {
    /// Each requested group with its error.
    pub results: Vec<(String, ErrorCode)>,
    /// The share groups that still have state. Their result is COORDINATOR_NOT_AVAILABLE. The broker deletes the state,
    /// and then asks again.
    pub with_state: Vec<String>,
}

impl CoordinatorResponse for DeleteGroupsResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self {
            results: self.results.into_iter().map(|(group, _)| (group, error)).collect(),
            with_state: Vec::new(),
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
        let mut with_state = Vec::new();
        for group_id in group_ids {
            let error = match self.groups.get(&group_id) {
                None => ErrorCode::GroupIdNotFound,
                Some(group) if !group.is_empty() => ErrorCode::NonEmptyGroup,
                Some(Group::Share(group)) if !group.topics.is_empty() => {
                    if deleted.insert(group_id.clone()) {
                        effects.records.push(group.begin_deletion());
                        with_state.push(group_id.clone());
                    }
                    ErrorCode::CoordinatorNotAvailable
                }
                Some(group) => {
                    if deleted.insert(group_id.clone()) {
                        self.add_offset_tombstones(&group_id, &mut effects.records);
                        effects.records.extend(self.forget_first_views(&group_id, |_| true));
                        effects.records.extend(group.tombstones());
                    }
                    ErrorCode::None
                }
            };
            results.push((group_id, error));
        }
        effects.reply_committed(token, DeleteGroupsResponse { results, with_state });
        effects
    }

    fn add_offset_tombstones(&self, group_id: &str, records: &mut Vec<CoordinatorRecord>) {
        for (topic, partition) in self.partitions_with_offsets(group_id) {
            let key = RecordKey::encode_offset_commit(group_id, topic, partition);
            records.push(CoordinatorRecord::tombstone(key));
        }
    }
}
