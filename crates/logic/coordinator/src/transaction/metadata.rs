//! The durable state of one transactional id.

use std::collections::BTreeSet;

use types::{
    ErrorCode, ProducerEpoch, ProducerId, ProducerIdAndEpoch, TimestampMs, TopicId, TopicPartition, TransactionVersion,
};

/// The highest producer epoch that a client gets. The epoch above it, 32767, is reserved for the markers of a producer
/// id's last transaction (TXCO-5).
pub(super) const LAST_EPOCH: ProducerEpoch = ProducerEpoch(i16::MAX - 1);

/// The state of a transaction. The numbers are the codes that Kafka stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransactionState {
    /// The producer has begun no transaction.
    Empty = 0,
    /// The transaction has partitions, and is neither committed nor aborted yet.
    Ongoing = 1,
    /// Commit markers are being written.
    PrepareCommit = 2,
    /// Abort markers are being written.
    PrepareAbort = 3,
    /// The last transaction is committed.
    CompleteCommit = 4,
    /// The last transaction is aborted.
    CompleteAbort = 5,
}

impl TransactionState {
    /// All states.
    pub const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    /// Kafka's name of the state.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether Kafka has a state with this name. That includes `Dead` and `PrepareEpochFence`, which are never stored.
    #[must_use]
    pub fn is_name(name: &str) -> bool {
        matches!(name, "Dead" | "PrepareEpochFence") || Self::ALL.iter().any(|state| state.name() == name)
    }

    pub(super) fn is_prepared(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }
}

/// The value of a record in `__transaction_state`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionMetadata {
    /// The id and epoch of the producer that owns the transactional id.
    pub producer: ProducerIdAndEpoch,
    /// The producer id that was replaced when its epochs were exhausted.
    pub previous_producer_id: Option<ProducerId>,
    /// The producer id for the next transaction, if this transaction has used the current id's last epoch.
    pub next_producer_id: Option<ProducerId>,
    /// `transaction.timeout.ms`.
    pub timeout_ms: i32,
    /// The state of the current or last transaction.
    pub state: TransactionState,
    /// The partitions of the transaction.
    pub partitions: BTreeSet<TopicPartition>,
    /// The topics that have had these names during the transaction (TXCO-7). Empty if it began below level 5.
    pub topic_ids: BTreeSet<TopicId>,
    /// When this record was written.
    pub updated: TimestampMs,
    /// When the current or last transaction began. -1 in the state Empty.
    pub started: TimestampMs,
    /// The transaction version (KIP-890) that was used for the last state change.
    pub version: TransactionVersion,
}

impl TransactionMetadata {
    /// Checks that the request's producer id and epoch are those of the transactional id's current owner.
    pub(super) fn check_owner(&self, producer: ProducerIdAndEpoch) -> Result<(), ErrorCode> {
        if producer.id != self.producer.id {
            Err(ErrorCode::InvalidProducerIdMapping)
        } else if producer.epoch != self.producer.epoch || producer.epoch > LAST_EPOCH {
            Err(ErrorCode::ProducerFenced)
        } else {
            Ok(())
        }
    }

    /// The producer id and epoch for the next transaction.
    pub(super) fn next_producer(&self) -> ProducerIdAndEpoch {
        self.next_producer_id
            .map_or(self.producer, |id| ProducerIdAndEpoch::new(id.0, 0))
    }

    pub(super) fn raise_epoch(&mut self) {
        self.producer.epoch.0 = self.producer.epoch.0.saturating_add(1);
    }

    /// Changes to a new producer id, after the epochs of the old one are exhausted.
    pub(super) fn rotate(&mut self, id: ProducerId) {
        self.previous_producer_id = Some(self.producer.id);
        self.producer = ProducerIdAndEpoch::new(id.0, 0);
    }

    /// The PrepareAbort state for a transaction that the coordinator aborts itself. It raises the producer epoch, which
    /// fences the producer (TXCO-3).
    pub(super) fn fenced(&self, version: TransactionVersion) -> Self {
        let mut next = Self {
            state: TransactionState::PrepareAbort,
            version,
            ..self.clone()
        };
        if bugs::is_planted(bugs::Bug::NoRaiseAtAbort) {
            return Self {
                version: TransactionVersion::V1,
                ..next
            };
        }
        next.raise_epoch();
        next
    }

    /// The state after all markers of the transaction are written.
    pub(super) fn completed(&self) -> Self {
        let is_commit = self.state == TransactionState::PrepareCommit;
        let mut next = Self {
            state: if is_commit {
                TransactionState::CompleteCommit
            } else {
                TransactionState::CompleteAbort
            },
            partitions: BTreeSet::new(),
            topic_ids: BTreeSet::new(),
            ..*self
        };
        if let Some(id) = next.next_producer_id.take() {
            next.rotate(id);
        }
        next
    }
}
