//! The records that the clients have sent, and the offsets at which they were acknowledged or read.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use metadata::MetadataImage;
use parking_lot::Mutex;
use records::{NewRecord, Record, RecordHeader};
use types::{ErrorCode, Offset, TimestampMs, TopicId, TopicIdPartition};

use super::proofs::Proofs;
use super::undo::Undo;
use crate::fabric::NodeId;
use crate::invariants::Violation;

/// A record's position in [`Ledger::sent`]. The record carries it in a header, because a tombstone has no value.
pub(super) type Number = usize;
/// The ledger, as the clients and the checks share it.
pub(super) type SharedLedger = Arc<Mutex<Ledger>>;

/// A record that a producer has sent.
#[derive(Debug)]
pub(super) struct Sent {
    pub(super) partition: TopicIdPartition,
    pub(super) key: Bytes,
    pub(super) value: Option<Bytes>,
    pub(super) timestamp: TimestampMs,
    /// The position in [`Ledger::transactions`].
    pub(super) transaction: Option<usize>,
    /// Known once the record was acknowledged or read.
    pub(super) offset: Option<Offset>,
}

/// How far a transaction has come, as its producer knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// No commit was sent. The transaction is open or aborted.
    Uncommitted,
    /// A commit was sent, and its outcome is unknown.
    Committing,
    Committed,
}

/// What the clients know of one partition.
#[derive(Debug, Default)]
pub(super) struct KnownLog {
    /// The records that were acknowledged or read.
    pub(super) at: BTreeMap<Offset, Number>,
    /// All records that were sent, by key.
    pub(super) by_key: BTreeMap<Bytes, Vec<Number>>,
    /// The highest log start offset of any replica so far. Proofs cover the records below it.
    pub(super) start: Offset,
    /// The highest log start offset that ListOffsets has returned.
    pub(super) listed_start: Offset,
}

impl KnownLog {
    /// The offset after the last record that was acknowledged or read.
    pub(super) fn end(&self) -> Offset {
        self.at.last_key_value().map_or(Offset::ZERO, |(last, _)| last.next())
    }
}

/// A response to a consumer. It claims that `records` are all records from `from` to below `end`.
#[derive(Debug)]
pub(super) struct Fetched {
    pub(super) node: NodeId,
    pub(super) partition: TopicIdPartition,
    pub(super) read_committed: bool,
    pub(super) from: Offset,
    pub(super) end: Offset,
    pub(super) records: Vec<Record>,
}

/// A response to ListOffsets. It claims that no record below `offset` is as new as `timestamp`.
#[derive(Debug)]
pub(super) struct Searched {
    pub(super) partition: TopicIdPartition,
    pub(super) timestamp: TimestampMs,
    pub(super) offset: Offset,
}

/// The history of the clients.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The newest metadata. The clients look up topics and leaders in it.
    pub(super) image: Option<Arc<MetadataImage>>,
    pub(super) sent: Vec<Sent>,
    pub(super) transactions: Vec<Stage>,
    pub(super) logs: BTreeMap<TopicIdPartition, KnownLog>,
    pub(super) proofs: Proofs,
    pub(super) undo: Undo,
    /// The responses that the next check judges, when it knows the newest proofs.
    pub(super) fetched: Vec<Fetched>,
    pub(super) searched: Vec<Searched>,
    /// The acknowledged offsets that the next check enters.
    pub(super) acknowledged: Vec<(Number, Offset)>,
    /// For each partition, the group's last acknowledged commit.
    pub(super) group_offsets: BTreeMap<TopicIdPartition, i64>,
    /// The new id of each rescued topic. The ledger goes on using the old one.
    pub(super) rescued: BTreeMap<TopicId, TopicId>,
    /// The last error that a producer has retried.
    pub(super) last_refusal: Option<(TopicIdPartition, ErrorCode)>,
    pub(super) acked: u64,
    pub(super) consumed: usize,
}

impl Ledger {
    /// Enters a record that is about to be sent, and returns it with its number in a header.
    pub(super) fn enter(&mut self, sent: Sent) -> NewRecord {
        let number = self.sent.len();
        let log = self.logs.entry(sent.partition).or_default();
        log.by_key.entry(sent.key.clone()).or_default().push(number);
        let record = NewRecord {
            timestamp: sent.timestamp,
            key: Some(sent.key.clone()),
            value: sent.value.clone(),
            headers: vec![RecordHeader {
                key: Bytes::from_static(b"n"),
                value: Some(number.to_string().into()),
            }],
        };
        self.sent.push(sent);
        record
    }

    /// The number of a record, if a producer has sent exactly this record.
    pub(super) fn identify(&self, record: &Record) -> Option<Number> {
        let header = record.headers.iter().next()?.value?;
        let number: Number = str::from_utf8(&header).ok()?.parse().ok()?;
        let sent = self.sent.get(number)?;
        let is_same =
            record.key.as_ref() == Some(&sent.key) && record.value == sent.value && record.timestamp == sent.timestamp;
        is_same.then_some(number)
    }

    /// Notes that a record is at `offset`. An offset has one record for ever, and a record has one offset.
    pub(super) fn place(&mut self, number: Number, offset: Offset) -> Result<(), Violation> {
        let (id, earlier) = (self.sent[number].partition, self.sent[number].offset);
        let known = *self.logs.entry(id).or_default().at.entry(offset).or_insert(number);
        if known != number {
            let why = format!("{} has had the records {known} and {number} at {offset}", self.name(id));
            return Err(Violation::new("ACK", why));
        }
        if let Some(earlier) = earlier.filter(|earlier| *earlier != offset) {
            let why = format!("{} has record {number} at {earlier} and at {offset}", self.name(id));
            return Err(Violation::new("ACK", why));
        }
        self.sent[number].offset = Some(offset);
        Ok(())
    }

    /// The stage of a record's transaction. A record without a transaction counts as committed.
    pub(super) fn stage(&self, number: Number) -> Stage {
        let transaction = self.sent[number].transaction;
        transaction.map_or(Stage::Committed, |transaction| self.transactions[transaction])
    }

    /// The partitions of the topics that the clients write to.
    pub(super) fn partitions(&self) -> Vec<TopicIdPartition> {
        let all = self.image.iter().flat_map(|image| all_partitions(image));
        all.filter(|id| !self.is_internal(*id)).collect()
    }

    pub(super) fn is_internal(&self, id: TopicIdPartition) -> bool {
        self.topic_name(id).starts_with("__")
    }

    pub(super) fn topic_name(&self, id: TopicIdPartition) -> &str {
        self.proofs.topic_name(id.topic_id)
    }

    /// The name of a partition, which is also the name of its directory.
    pub(super) fn name(&self, id: TopicIdPartition) -> String {
        format!("{}-{}", self.topic_name(id), id.partition)
    }

    /// Whether the partition is in the newest metadata.
    pub(super) fn exists(&self, id: TopicIdPartition) -> bool {
        self.image.as_ref().is_some_and(|image| image.partition(id).is_some())
    }

    /// The partition's leader in the newest metadata.
    pub(super) fn leader(&self, id: TopicIdPartition) -> Option<NodeId> {
        Some(self.image.as_ref()?.partition(id)?.leader?.0)
    }
}

/// The partitions of all topics, in the order of their ids.
pub(super) fn all_partitions(image: &MetadataImage) -> Vec<TopicIdPartition> {
    let mut all = Vec::new();
    for topic in image.topics() {
        all.extend(topic.partitions().map(|(partition, _)| TopicIdPartition {
            topic_id: topic.id,
            partition,
        }));
    }
    all.sort_unstable();
    all
}
