//! A working copy of a share group, on which a request or timer makes its changes. Each change is a record, which is
//! applied to the copy at once. The real group changes when the record is replayed.

use std::borrow::Cow;

use bytes::Bytes;
use types::TimestampMs;

use super::ShareGroup;
use crate::group::consumer::metadata_hash;
use crate::group::record::{ShareEntry, ShareEpoch, ShareTopics, TargetEpoch};
use crate::{ClusterView, CoordinatorRecord};

/// A working copy of a share group, with the records of its changes. The group is cloned only at the first change.
pub(crate) struct ShareDraft<'a> {
    pub(crate) group: Cow<'a, ShareGroup>,
    pub(crate) records: Vec<CoordinatorRecord>,
}

impl<'a> ShareDraft<'a> {
    pub(crate) fn new(group: Cow<'a, ShareGroup>) -> Self {
        Self {
            group,
            records: Vec::new(),
        }
    }

    pub(crate) fn put(&mut self, entry: &ShareEntry, value: Bytes) {
        let applied = self.group.to_mut().set(entry, &value);
        debug_assert!(applied.is_ok(), "a value that was just encoded can be decoded");
        self.records.push(self.group.record(entry, Some(value)));
    }

    /// Stores the group's topics, if they have changed.
    pub(crate) fn set_topics(&mut self, topics: &ShareTopics) {
        if *topics != self.group.topics {
            self.put(&ShareEntry::Topics, topics.encode());
        }
    }

    /// Raises the group's epoch, so that a new target assignment is due.
    pub(crate) fn bump_epoch(&mut self, metadata_hash: i64) {
        self.raise_epoch_above(self.group.epoch.epoch, metadata_hash);
    }

    /// Raises the group's epoch above its own and `other`. A group without members has nothing to assign, so its target
    /// assignment gets the new epoch at once.
    pub(crate) fn raise_epoch_above(&mut self, other: i32, metadata_hash: i64) {
        let epoch = self.group.epoch.epoch.max(other).saturating_add(1);
        self.put(&ShareEntry::Group, ShareEpoch { epoch, metadata_hash }.encode());
        if self.group.members.is_empty() {
            let made_at = TimestampMs(0);
            self.put(&ShareEntry::TargetEpoch, TargetEpoch { epoch, made_at }.encode());
        }
    }

    /// The hash of the subscribed topics' metadata.
    pub(crate) fn metadata_hash(&self, cluster: &dyn ClusterView) -> i64 {
        metadata_hash(self.group.subscribed_topics(), cluster)
    }

    /// Removes members, and raises the group's epoch once.
    pub(crate) fn remove_members(&mut self, member_ids: &[String], cluster: &dyn ClusterView) {
        for entry in member_ids.iter().flat_map(entries_of) {
            self.group.to_mut().clear(&entry);
            self.records.push(self.group.record(&entry, None));
        }
        self.bump_epoch(self.metadata_hash(cluster));
    }
}

impl ShareGroup {
    /// The record that sets a part of this group, or removes it.
    pub(crate) fn record(&self, entry: &ShareEntry, value: Option<Bytes>) -> CoordinatorRecord {
        CoordinatorRecord {
            key: entry.key(&self.id),
            value,
        }
    }

    /// The record that lists all of the group's topics as deleting.
    pub(crate) fn begin_deletion(&self) -> CoordinatorRecord {
        let topics = ShareTopics {
            deleting: self.topics.all().map(|(id, name)| (id, name.clone())).collect(),
            ..ShareTopics::default()
        };
        self.record(&ShareEntry::Topics, Some(topics.encode()))
    }

    /// The tombstones that remove the group with all its records. The last one removes the group itself.
    pub(crate) fn tombstones(&self) -> Vec<CoordinatorRecord> {
        let of_members = self.members.keys().flat_map(entries_of);
        let entries = of_members.chain([ShareEntry::TargetEpoch, ShareEntry::Topics, ShareEntry::Group]);
        entries.map(|entry| self.record(&entry, None)).collect()
    }
}

/// A member's records, in the order in which Kafka removes them.
fn entries_of(member_id: impl AsRef<str>) -> [ShareEntry; 3] {
    [ShareEntry::Current, ShareEntry::Target, ShareEntry::Member].map(|entry| entry(member_id.as_ref().to_owned()))
}
