//! The history of the transactional clients.

use std::collections::BTreeMap;
use std::ops::Range;

use types::{Offset, ProducerIdAndEpoch, TransactionVersion};

use crate::clients::TOPIC;
use crate::fabric::NodeId;

/// The compacted topic.
pub(crate) const TABLE: &str = "table";

/// A partition of the workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    /// The partition that the copy job (a consume-transform-produce client) reads.
    Input,
    /// The partition to which the copy job writes its copies.
    Output,
    /// The partition of the compacted topic.
    Table,
}

impl Place {
    pub(crate) const ALL: [Self; 3] = [Self::Input, Self::Output, Self::Table];

    pub(crate) fn topic(self) -> &'static str {
        if self == Self::Table { TABLE } else { TOPIC }
    }

    pub(crate) fn index(self) -> i32 {
        i32::from(self == Self::Output)
    }
}

/// An index into [`Ledger::transactions`]. The transaction writes this number into its record values, and into the
/// metadata of its committed offsets.
pub(super) type Number = usize;

/// How far a client has got in ending a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// No commit was requested. The transaction is open, aborted or abandoned.
    Uncommitted,
    /// The commit was requested after a newer producer instance with the same transactional id had received its epoch
    /// from InitProducerId.
    Fenced,
    /// The commit was requested but isn't confirmed, so the transaction may have been committed or aborted.
    Committing,
    /// The commit was confirmed.
    Committed,
}

#[derive(Debug)]
pub(super) struct Transaction {
    pub(super) id: &'static str,
    pub(super) producer: ProducerIdAndEpoch,
    pub(super) version: TransactionVersion,
    pub(super) stage: Stage,
    /// The range of input offsets that this transaction copies, if it belongs to the copy job.
    pub(super) copies: Option<Range<Offset>>,
}

/// An acknowledged record.
#[derive(Debug, Clone, Copy)]
pub(super) struct Written {
    pub(super) transaction: Number,
    pub(super) key: usize,
}

/// The records that a consumer received in one Fetch response.
#[derive(Debug, Clone)]
pub(super) struct Fetched {
    pub(super) node: NodeId,
    pub(super) place: Place,
    pub(super) read_committed: bool,
    pub(super) range: Range<Offset>,
    pub(super) high_watermark: Offset,
    pub(super) records: BTreeMap<Offset, Number>,
}

/// The history of the transactional clients. It stays empty in runs without transactions.
#[derive(Debug, Default)]
pub(crate) struct Ledger {
    pub(super) transactions: Vec<Transaction>,
    pub(super) written: BTreeMap<(Place, Offset), Written>,
    pub(super) fetched: Vec<Fetched>,
    /// The transactions that became visible, through a read_committed fetch or OffsetFetch. The value is the
    /// transaction's `Stage` when it was first seen.
    pub(super) seen: BTreeMap<Number, Stage>,
    /// The highest producer id and epoch that InitProducerId returned for each transactional id. A simulation never
    /// exhausts a producer's epochs.
    pub(super) newest: BTreeMap<&'static str, ProducerIdAndEpoch>,
    /// The copy job's committed offset. It is set at the end of the run, after all replicas were read.
    pub(super) final_offset: Option<Offset>,
    /// The number of simulated client faults, such as abandoned transactions, by kind.
    pub(crate) faults: BTreeMap<&'static str, u64>,
}

impl Ledger {
    pub(super) fn see(&mut self, number: Number) {
        let stage = self
            .transactions
            .get(number)
            .map_or(Stage::Uncommitted, |found| found.stage);
        self.seen.entry(number).or_insert(stage);
    }

    pub(super) fn on_commit_sent(&mut self, number: Number) {
        let transaction = &mut self.transactions[number];
        let is_fenced = self.newest.get(transaction.id) > Some(&transaction.producer);
        transaction.stage = if is_fenced { Stage::Fenced } else { Stage::Committing };
    }

    pub(super) fn on_commit_confirmed(&mut self, number: Number) {
        self.see(number);
        self.transactions[number].stage = Stage::Committed;
    }

    /// Whether this transactional id has committed a transaction whose number is `first` or higher.
    pub(super) fn has_committed(&self, id: &str, first: Number) -> bool {
        let mut later = self.transactions.iter().skip(first);
        later.any(|transaction| transaction.id == id && transaction.stage == Stage::Committed)
    }

    /// The number of committed transactions.
    pub(crate) fn commits(&self) -> usize {
        self.seen.len()
    }

    /// The number of transactions that never became visible to a read_committed client.
    pub(crate) fn aborts(&self) -> usize {
        self.transactions.len().saturating_sub(self.commits())
    }

    /// The number of acknowledged records.
    pub(crate) fn acked(&self) -> u64 {
        self.written.len() as u64
    }

    /// The number of records that consumers received.
    pub(crate) fn consumed(&self) -> usize {
        self.fetched.iter().map(|fetched| fetched.records.len()).sum()
    }
}
