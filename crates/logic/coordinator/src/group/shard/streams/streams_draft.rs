//! A working copy of a streams group, on which a request or timer makes its changes. Each change also produces a
//! record, and the real group changes when that record is replayed. The group is cloned only at the first change.

use std::borrow::Cow;
use std::sync::Arc;

use bytes::Bytes;
use types::TimestampMs;

use crate::CoordinatorRecord;
use crate::group::record::TargetEpoch;
use crate::group::streams::{
    Assignee, AssignorSettings, ConfiguredTopology, CurrentTasks, StreamsGroup, StreamsGroupEpoch, StreamsKey,
    StreamsMemberMetadata, TaskOffsets, Tasks, Topology, assign, encode_target_tasks,
};

/// A working copy of a streams group, with the records that describe the changes made to it.
pub(super) struct Draft<'a> {
    pub(super) group: Cow<'a, StreamsGroup>,
    pub(super) records: Vec<CoordinatorRecord>,
}

impl<'a> Draft<'a> {
    pub(super) fn of(group: &'a StreamsGroup) -> Self {
        Self {
            group: Cow::Borrowed(group),
            records: Vec::new(),
        }
    }

    fn put(&mut self, key: Bytes, value: Bytes) {
        self.records.push(CoordinatorRecord::put(key, value));
    }

    pub(super) fn set_topology(&mut self, topology: Arc<Topology>) {
        self.put(StreamsKey::encode_topology(&self.group.id), topology.encode());
        self.group.to_mut().topology = Some(topology);
    }

    pub(super) fn set_metadata(&mut self, member_id: &str, metadata: StreamsMemberMetadata) {
        self.put(StreamsKey::encode_member(&self.group.id, member_id), metadata.encode());
        self.group.to_mut().set_metadata(member_id, metadata);
    }

    pub(super) fn set_current(&mut self, member_id: &str, current: CurrentTasks) {
        self.record_current(member_id, &current);
        self.group.to_mut().set_current(member_id, current);
    }

    /// Writes the record of a member's current assignment, without cloning the group to update the working copy.
    pub(super) fn record_current(&mut self, member_id: &str, current: &CurrentTasks) {
        self.put(StreamsKey::encode_current(&self.group.id, member_id), current.encode());
    }

    pub(super) fn set_target(&mut self, member_id: &str, target: Tasks) {
        let key = StreamsKey::encode_target(&self.group.id, member_id);
        self.put(key, encode_target_tasks(&target));
        self.group.to_mut().targets.insert(member_id.to_owned(), target);
    }

    pub(super) fn remove_member(&mut self, member_id: &str) {
        self.records.extend(self.group.member_tombstones(member_id));
        self.group.to_mut().remove_member(member_id);
    }

    /// Raises the group's epoch after members were removed. An empty group's assignment is up to date at once, and its
    /// next member needn't wait for the assignment interval.
    pub(super) fn end_removal(&mut self) {
        self.bump_epoch(self.group.epoch.clone());
        if self.group.members.is_empty() {
            self.set_target_epoch(TimestampMs(0));
        }
    }

    /// Raises the group's epoch, so that a new target assignment is due. The other fields are those of `inputs`.
    pub(super) fn bump_epoch(&mut self, inputs: StreamsGroupEpoch) {
        let epoch = StreamsGroupEpoch {
            epoch: self.group.epoch.epoch.wrapping_add(1),
            unchanged_since: None,
            ..inputs
        };
        self.put(StreamsKey::encode_group(&self.group.id), epoch.encode());
        self.group.to_mut().epoch = epoch;
    }

    /// Computes the target assignment for the group's epoch. Only changed targets are written.
    pub(super) fn assign<'o>(
        &mut self,
        now: TimestampMs,
        topology: &ConfiguredTopology,
        offsets_of: impl Fn(&str) -> Option<&'o TaskOffsets>,
    ) {
        let group = &self.group;
        let members = group.members.iter().map(|(member_id, member)| Assignee {
            metadata: &member.metadata,
            previous: group.targets.get(member_id),
            offsets: offsets_of(member_id),
        });
        let settings = AssignorSettings::from_stored(&group.epoch.assignment_configs);
        let targets = assign(&members.collect::<Vec<_>>(), topology, &settings);
        let targets = group.members.keys().cloned().zip(targets);
        let changed = targets.filter(|(member_id, target)| group.targets.get(member_id) != Some(target));
        for (member_id, target) in changed.collect::<Vec<_>>() {
            self.set_target(&member_id, target);
        }
        self.set_target_epoch(now);
    }

    fn set_target_epoch(&mut self, made_at: TimestampMs) {
        let epoch = TargetEpoch {
            epoch: self.group.epoch.epoch,
            made_at,
        };
        self.put(StreamsKey::encode_target_epoch(&self.group.id), epoch.encode());
        self.group.to_mut().target_epoch = epoch;
    }
}
