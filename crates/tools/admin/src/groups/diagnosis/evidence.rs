//! What the survey has learnt, and how it joins the subject's partitions.

use std::collections::{BTreeMap, BTreeSet};

use metadata::proto::GroupActivity;

use super::subject::{Patience, Subject, SubjectPartition};
use crate::groups::{GroupMember, TopicPartition};
use crate::printable::printable;
use crate::transactions::BlockedPartition;

/// A client id, its address, and a topic.
pub(super) type Reader = (String, String, String);

pub(super) fn reader_of(member: &GroupMember, topic: &str) -> Reader {
    let host = member.host.trim_start_matches('/');
    (member.client.clone(), host.to_owned(), topic.to_owned())
}

/// A partition's offsets, read after the group's.
#[derive(Debug, Clone, Copy)]
pub(super) struct Log {
    pub(super) start: i64,
    pub(super) stable: i64,
    pub(super) end: i64,
}

/// What the brokers have told about the suspect partitions of all groups.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    pub(super) logs: BTreeMap<TopicPartition, Log>,
    /// The offsets whose next record is in an open transaction.
    pub(super) held: BTreeSet<(TopicPartition, i64)>,
    /// The partitions in which a transaction has sent an offset and hasn't ended, by group. A group is missing if its
    /// coordinator wasn't asked or hasn't answered.
    pub(super) pending: BTreeMap<String, BTreeSet<TopicPartition>>,
    pub(super) blocked: Vec<BlockedPartition>,
    /// The broker that delays a reader, and the quota.
    pub(super) throttled: BTreeMap<Reader, (i32, String)>,
    /// Why `throttled` may be incomplete.
    pub(super) quotas_unknown: Option<String>,
}

/// All that is known of one partition.
pub(super) struct Row<'a> {
    pub(super) place: &'a TopicPartition,
    pub(super) known: SubjectPartition,
    pub(super) log: Option<Log>,
    pub(super) member: Option<&'a GroupMember>,
}

impl Row<'_> {
    pub(super) fn name(&self) -> String {
        format!("{}-{}", printable(&self.place.0), self.place.1)
    }

    pub(super) fn offset(&self) -> i64 {
        self.known.committed.or(self.log.map(|log| log.start)).unwrap_or(0)
    }

    /// For how long the offset has stood while its record was there.
    pub(super) fn stuck_ms(&self) -> Option<i64> {
        (self.known.lag > 0).then_some(self.known.standing_ms?.min(self.known.age_ms?))
    }

    /// Whether the next record was already old at the last commit. Between commits, every group has a lag.
    pub(super) fn was_behind(&self, patience: Patience) -> bool {
        let times = self.known.age_ms.zip(self.known.standing_ms);
        self.known.lag > 0 && times.is_some_and(|(age, standing)| age.saturating_sub(standing) >= patience.fresh_ms())
    }

    pub(super) fn is_behind(&self, patience: Patience) -> bool {
        self.was_behind(patience) || (self.known.lag > 0 && self.known.age_ms >= Some(patience.stuck_ms()))
    }
}

pub(super) fn rows<'a>(subject: &'a Subject, evidence: &Evidence, activity: Option<&GroupActivity>) -> Vec<Row<'a>> {
    let owners = subject.owners();
    let reported = activity.into_iter().flat_map(|activity| &activity.offsets);
    let reported: BTreeMap<_, _> = reported.map(|it| ((it.topic.as_str(), it.partition), it)).collect();
    let rows = subject.partitions.iter().map(|(place, known)| {
        let mut known = *known;
        match reported.get(&(place.0.as_str(), place.1)) {
            Some(it) if Some(it.offset) == known.committed => {
                known.standing_ms = known.standing_ms.max(Some(it.for_ms))
            }
            // The group has committed since it was described.
            Some(_) => known.standing_ms = Some(0),
            None => {}
        }
        Row {
            place,
            known,
            log: evidence.logs.get(place).copied(),
            member: owners.get(place).copied(),
        }
    });
    rows.collect()
}
