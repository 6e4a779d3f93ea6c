//! What happens to share groups without a request: replay, expired sessions and deleted topics.

use std::borrow::Cow;
use std::collections::BTreeSet;

use types::TimestampMs;

use crate::encoding::RecordError;
use crate::group::record::{ShareEntry, ShareKey};
use crate::group::shard::GroupShard;
use crate::group::shard::offsets::{is_of_deleted_topic, may_be_rescued};
use crate::group::share::{ShareDraft, ShareGroup};
use crate::group::timers::MemberDue;
use crate::{ClusterView, CommittedTopic, CoordinatorRecord};

impl GroupShard {
    /// Applies a record of a share group. A value creates the group in place of any other. A tombstone never does.
    pub(in crate::group::shard) fn replay_share(
        &mut self,
        key: &ShareKey,
        value: Option<&[u8]>,
    ) -> Result<(), RecordError> {
        let (group_id, entry) = (key.group_id.as_str(), &key.entry);
        match (self.groups.share_mut(group_id), value) {
            (Some(group), Some(value)) => group.set(entry, value)?,
            (Some(group), None) if *entry == ShareEntry::Group => {
                self.used_share_epochs.note(group_id, group.epoch.epoch);
                self.remove_group(group_id);
            }
            (Some(group), None) => group.clear(entry),
            (None, Some(value)) => {
                let mut group = ShareGroup::new(self.group_id(group_id));
                group.set(entry, value)?;
                let id = self.claim_id(group_id);
                *self.groups.share_or_new(&id) = group;
            }
            (None, None) => {}
        }
        match self.groups.share(group_id) {
            Some(group) if !group.topics.deleting.is_empty() => self.deleting_state.insert(group.id.clone()),
            _ => self.deleting_state.remove(group_id),
        };
        Ok(())
    }

    /// Removes the members whose session has expired.
    pub(in crate::group::shard) fn tick_share_group(
        &mut self,
        now: TimestampMs,
        group_id: &str,
        cluster: &dyn ClusterView,
    ) -> Vec<CoordinatorRecord> {
        let overdue = self.take_overdue(now, group_id).into_iter();
        let gone: Vec<String> = overdue
            .map(|(MemberDue::Session(member_id) | MemberDue::Rebalance { member_id, .. })| member_id)
            .collect();
        if let Some(timers) = self.member_timers.get_mut(group_id) {
            gone.iter().for_each(|member_id| timers.forget(member_id));
        }
        let Some(group) = self.groups.share(group_id).filter(|_| !gone.is_empty()) else {
            return Vec::new();
        };
        let mut draft = ShareDraft::new(Cow::Borrowed(group));
        draft.remove_members(&gone, cluster);
        draft.records
    }

    /// Makes the group's timers match its members, after loading or after a refused append.
    pub(in crate::group::shard) fn restore_share_timers(
        &mut self,
        now: TimestampMs,
        group_id: &str,
        cluster: &dyn ClusterView,
    ) {
        let Some(group) = self.groups.share(group_id) else {
            return;
        };
        let own = cluster.group_setting(group_id, "share.session.timeout.ms");
        let own = own.and_then(|text| text.trim().parse().ok());
        let until = now.plus_timeout(own.unwrap_or(self.config.share_session_timeout_ms));
        let timers = self.member_timers.entry(group.id.clone()).or_default();
        timers.retain(|member_id| group.members.contains_key(member_id));
        timers.seen_version = None;
        for member_id in group.members.keys() {
            if !timers.has_session(member_id) {
                timers.restart_session(member_id, until);
            }
        }
    }

    /// The deleted topics that share groups still list.
    pub(in crate::group::shard) fn deleted_share_topics(&self, cluster: &dyn ClusterView) -> Vec<CommittedTopic> {
        let listed = self.groups.all_share().flat_map(|group| group.topics.all());
        let deleted = listed.filter(|(id, name)| {
            is_of_deleted_topic(name, Some(*id), cluster) && !may_be_rescued(name, Some(*id), cluster)
        });
        let deleted: BTreeSet<CommittedTopic> = deleted.map(|(id, _)| CommittedTopic::Id(id)).collect();
        deleted.into_iter().collect()
    }

    /// The records with which share groups forget deleted topics. The coordinator of `__share_group_state` removes the
    /// states of such topics by itself.
    pub(in crate::group::shard) fn forget_share_topics(&self, deleted: &[CommittedTopic]) -> Vec<CoordinatorRecord> {
        let changed = self.groups.all_share().filter_map(|group| {
            let mut topics = Cow::Borrowed(&group.topics);
            for topic in deleted {
                if let CommittedTopic::Id(id) = topic
                    && topics.contains(*id)
                {
                    topics.to_mut().forget(*id);
                }
            }
            (*topics != group.topics).then(|| group.record(&ShareEntry::Topics, Some(topics.encode())))
        });
        changed.collect()
    }
}
