//! The history of the clients' operations: which records were acknowledged, which failed, and which have an unknown
//! outcome.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use types::Offset;

use crate::fabric::NodeId;

/// The outcome of a produced value. A value is sent once, or retried only by an idempotent producer, so it is in the
/// log at most once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Acknowledged at this offset.
    Acked(Offset),
    /// The broker refused the batch, and nothing was written.
    Failed,
    /// No response came, or the error doesn't say whether the batch was written.
    Unknown,
}

/// A record that a consumer read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Consumed {
    pub(crate) consumer: i64,
    pub(crate) partition: i32,
    pub(crate) offset: Offset,
    pub(crate) value: String,
}

/// A broker refused the next batch of a producer whose earlier batches were all acknowledged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SequenceRefusal {
    pub(crate) node: NodeId,
    pub(crate) partition: i32,
    pub(crate) why: String,
}

/// A broker's response that reported all records below `end` as visible to consumers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Claim {
    pub(crate) node: NodeId,
    pub(crate) partition: i32,
    pub(crate) end: Offset,
}

/// A broker has confirmed that a partition's records below an offset are deleted.
#[derive(Debug)]
pub(crate) struct ConfirmedDeletion {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) below: Offset,
}

/// A member received these partitions as its assignment in this generation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Ownership {
    pub(crate) generation: i32,
    pub(crate) member: String,
    pub(crate) partitions: Vec<i32>,
}

/// The highest acknowledged offset commit of each partition.
pub(crate) type Committed = BTreeMap<i32, Offset>;

/// A committed offset that the coordinator returned or confirmed, with the range in which it must lie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OffsetTold {
    pub(crate) partition: i32,
    pub(crate) offset: Offset,
    /// The lower limit: the highest offset that the coordinator had returned or confirmed before this request was sent.
    pub(crate) at_least: Offset,
    /// The upper limit: the highest offset that any request had tried to commit.
    pub(crate) at_most: Offset,
    /// True for an OffsetCommit response, false for an OffsetFetch response.
    pub(crate) is_commit: bool,
}

#[derive(Debug, Default)]
struct Entries {
    producer_ids: BTreeSet<i64>,
    claims: Vec<Claim>,
    deletions: Vec<ConfirmedDeletion>,
    ownerships: Vec<Ownership>,
    offsets_answered: Committed,
    offsets_sent: Committed,
    offsets_told: Vec<OffsetTold>,
    written: BTreeMap<(i32, String), Fate>,
    consumed: Vec<Consumed>,
    oddity: Option<(&'static str, String)>,
    /// Batches that were refused as out of order.
    refusals: Vec<SequenceRefusal>,
    /// The number of acknowledged values in each partition.
    acked: BTreeMap<i32, u64>,
}

/// The history of all clients. Clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct History(Arc<Mutex<Entries>>);

impl History {
    /// Stores the outcome of a produced value: acknowledged, failed or unknown.
    pub(crate) fn wrote(&self, partition: i32, value: &str, fate: Fate) {
        let mut entries = self.0.lock();
        if matches!(fate, Fate::Acked(_)) {
            *entries.acked.entry(partition).or_default() += 1;
        }
        entries.written.insert((partition, value.to_owned()), fate);
    }

    /// Adds a consumed record to the history.
    pub(crate) fn consumed(&self, record: Consumed) {
        self.0.lock().consumed.push(record);
    }

    /// Reports a response that a correct cluster never sends. Only the first report is kept. `promise` is the id of the
    /// violated guarantee.
    pub(crate) fn odd(&self, promise: &'static str, what: String) {
        self.0.lock().oddity.get_or_insert((promise, what));
    }

    /// Stores an out-of-order sequence error that a producer received.
    pub(crate) fn refused(&self, refusal: SequenceRefusal) {
        self.0.lock().refusals.push(refusal);
    }

    /// Takes the out-of-order sequence errors that were recorded since the last call.
    pub(crate) fn take_refusals(&self) -> Vec<SequenceRefusal> {
        std::mem::take(&mut self.0.lock().refusals)
    }

    /// Stores a DeleteRecords that has succeeded.
    pub(crate) fn deleted(&self, topic: &str, partition: i32, below: Offset) {
        let topic = topic.to_owned();
        self.0.lock().deletions.push(ConfirmedDeletion {
            topic,
            partition,
            below,
        });
    }

    /// Takes the deletions that were confirmed since the last call.
    pub(crate) fn take_deletions(&self) -> Vec<ConfirmedDeletion> {
        std::mem::take(&mut self.0.lock().deletions)
    }

    /// Stores a producer id that InitProducerId returned.
    pub(crate) fn identified(&self, producer_id: i64) {
        let is_new = self.0.lock().producer_ids.insert(producer_id);
        if !is_new {
            self.odd("PID-7", format!("producer id {producer_id} was handed out twice"));
        }
    }

    /// Stores a high watermark or latest offset that a broker returned to a client.
    pub(crate) fn claimed(&self, claim: Claim) {
        self.0.lock().claims.push(claim);
    }

    /// Takes the offsets that brokers have reported as visible since the last call.
    pub(crate) fn take_claims(&self) -> Vec<Claim> {
        std::mem::take(&mut self.0.lock().claims)
    }

    /// Stores the assignment that a group member received.
    pub(crate) fn owns(&self, ownership: Ownership) {
        self.0.lock().ownerships.push(ownership);
    }

    /// Takes the assignments that members have received since the last call.
    pub(crate) fn take_ownerships(&self) -> Vec<Ownership> {
        std::mem::take(&mut self.0.lock().ownerships)
    }

    /// For each partition, the highest offset that an OffsetCommit or OffsetFetch response has confirmed so far.
    pub(crate) fn offsets_answered(&self) -> Committed {
        self.0.lock().offsets_answered.clone()
    }

    /// Stores the offsets of an OffsetCommit request that is about to be sent.
    pub(crate) fn offsets_sent(&self, positions: &[(i32, Offset)]) {
        let sent = &mut self.0.lock().offsets_sent;
        for (partition, offset) in positions {
            let most = sent.entry(*partition).or_insert(*offset);
            *most = (*most).max(*offset);
        }
    }

    /// Stores a successful offset commit. `bounds` has the highest offsets that the coordinator had confirmed before
    /// the commit was sent.
    pub(crate) fn offsets_committed(&self, positions: &[(i32, Offset)], bounds: &Committed) {
        let entries = &mut *self.0.lock();
        for (partition, offset) in positions {
            entries.told(*partition, *offset, bounds, true);
        }
    }

    /// Stores an offset that OffsetFetch returned. Later responses must not return a lower offset. `bounds` holds the
    /// highest offsets that the coordinator had confirmed before the request was sent. The offset may come from a
    /// commit that failed during a coordinator failover, but whose record stayed in the log.
    pub(crate) fn offset_fetched(&self, partition: i32, offset: Offset, bounds: &Committed) {
        self.0.lock().told(partition, offset, bounds, false);
    }

    /// Takes the offsets that the coordinator has returned or confirmed since the last call.
    pub(crate) fn take_offsets_told(&self) -> Vec<OffsetTold> {
        std::mem::take(&mut self.0.lock().offsets_told)
    }

    pub(crate) fn oddity(&self) -> Option<(&'static str, String)> {
        self.0.lock().oddity.clone()
    }

    /// The number of values acknowledged so far.
    pub(crate) fn acked(&self) -> u64 {
        self.0.lock().acked.values().sum()
    }

    /// The number of values acknowledged in a partition so far.
    pub(crate) fn acked_in(&self, partition: i32) -> u64 {
        self.0.lock().acked.get(&partition).copied().unwrap_or(0)
    }

    /// The number of records consumed so far.
    pub(crate) fn consumed_count(&self) -> usize {
        self.0.lock().consumed.len()
    }

    /// All produced values with their outcomes, ordered by partition and value.
    pub(crate) fn written(&self) -> Vec<(i32, String, Fate)> {
        let entries = self.0.lock();
        entries
            .written
            .iter()
            .map(|((partition, value), fate)| (*partition, value.clone(), *fate))
            .collect()
    }

    /// Everything consumed, ordered by time.
    pub(crate) fn read(&self) -> Vec<Consumed> {
        self.0.lock().consumed.clone()
    }
}

impl Entries {
    fn told(&mut self, partition: i32, offset: Offset, bounds: &Committed, is_commit: bool) {
        let none = Offset(-1);
        self.offsets_told.push(OffsetTold {
            partition,
            offset,
            at_least: bounds.get(&partition).copied().unwrap_or(none),
            at_most: self.offsets_sent.get(&partition).copied().unwrap_or(none),
            is_commit,
        });
        let answered = self.offsets_answered.entry(partition).or_insert(offset);
        *answered = (*answered).max(offset);
    }
}
