//! Replays records of the streams protocol. After compaction the keys may come in any order, and the last record of
//! each key determines its value. A value creates what it belongs to, and a tombstone never does (KAFKA-19862).

use std::sync::Arc;

use crate::encoding::RecordError;
use crate::group::record::TargetEpoch;
use crate::group::shard::GroupShard;
use crate::group::streams::{
    CurrentTasks, FIRST_TARGET_EPOCH, StreamsGroup, StreamsGroupEpoch, StreamsKey, StreamsMemberMetadata, Topology,
    decode_target_tasks,
};

impl GroupShard {
    /// Applies a record of a streams group.
    pub(in crate::group::shard) fn replay_streams(
        &mut self,
        key: StreamsKey,
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        match key {
            StreamsKey::Group { group_id } => match value.map(StreamsGroupEpoch::decode).transpose()? {
                Some(epoch) => {
                    let is_new = epoch.unchanged_since.is_none();
                    self.streams_group_mut(&group_id).epoch = epoch;
                    if is_new {
                        self.note_new_epoch(&group_id);
                    }
                }
                None if self.groups.streams(&group_id).is_some() => self.remove_group(&group_id),
                None => {}
            },
            StreamsKey::Member { group_id, member_id } => {
                match value.map(StreamsMemberMetadata::decode).transpose()? {
                    Some(metadata) => self.streams_group_mut(&group_id).set_metadata(&member_id, metadata),
                    None => self.replay_streams_member_tombstone(&group_id, &member_id),
                }
                self.outdate_endpoints(&group_id);
            }
            StreamsKey::TargetEpoch { group_id } => match value.map(TargetEpoch::decode).transpose()? {
                Some(epoch) => self.streams_group_mut(&group_id).target_epoch = epoch,
                None => self.if_streams(&group_id, |group| group.target_epoch = FIRST_TARGET_EPOCH),
            },
            StreamsKey::Target { group_id, member_id } => match value.map(decode_target_tasks).transpose()? {
                Some(target) => {
                    self.streams_group_mut(&group_id).targets.insert(member_id, target);
                }
                None => self.if_streams(&group_id, |group| {
                    group.targets.remove(&member_id);
                }),
            },
            StreamsKey::Current { group_id, member_id } => {
                match value.map(CurrentTasks::decode).transpose()? {
                    Some(current) => self.streams_group_mut(&group_id).set_current(&member_id, current),
                    None => self.if_streams(&group_id, |group| {
                        if group.members.contains_key(&member_id) {
                            group.set_current(&member_id, CurrentTasks::default());
                        }
                    }),
                }
                self.outdate_endpoints(&group_id);
            }
            StreamsKey::Topology { group_id } => match value.map(Topology::decode).transpose()? {
                Some(topology) => self.streams_group_mut(&group_id).topology = Some(Arc::new(topology)),
                None => self.if_streams(&group_id, |group| group.topology = None),
            },
        }
        Ok(())
    }

    fn replay_streams_member_tombstone(&mut self, group_id: &str, member_id: &str) {
        let Some(group) = self.groups.streams_mut(group_id) else {
            return;
        };
        group.remove_member(member_id);
        if let Some(memory) = self.streams_memory.get_mut(group_id) {
            memory.reported.remove(member_id);
            memory.unconfirmed.remove(member_id);
            memory.shutdown_by.take_if(|_| group.members.is_empty());
        }
    }

    fn outdate_endpoints(&mut self, group_id: &str) {
        if let Some(memory) = self.streams_memory.get_mut(group_id) {
            memory.endpoints.is_current = false;
        }
    }

    fn if_streams(&mut self, group_id: &str, change: impl FnOnce(&mut StreamsGroup)) {
        if let Some(group) = self.groups.streams_mut(group_id) {
            change(group);
        }
    }
}
