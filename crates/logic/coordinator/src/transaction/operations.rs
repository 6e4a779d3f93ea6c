//! The requests that the transaction coordinator handles, and its responses.

use std::sync::Arc;

use types::{ErrorCode, ProducerId, ProducerIdAndEpoch, TopicPartition};

use super::{
    AddPartitions, EndTransaction, InitProducerId, ListTransactions, MarkerJob, OpenInLog, TransactionListing,
    TransactionMetadata, TransactionResult,
};
use crate::CoordinatorResponse;

/// A request for a transaction shard.
#[derive(Debug, Clone)]
pub enum TransactionRequest {
    /// A request from a producer, or from a partition's leader on the producer's behalf.
    Producer(ProducerRequest),
    /// A notification that a transaction's marker is committed in one partition.
    MarkerWritten(Arc<MarkerJob>, TopicPartition),
    /// A partition's leader asks for the outcome of a transaction that is still open in its log after a leader
    /// election.
    FindResult(OpenInLog),
    /// DescribeTransactions for one transactional id.
    Describe(String),
    /// ListTransactions for the transactional ids of one shard.
    List(ListTransactions),
}

/// A request about one transactional id.
#[derive(Debug, Clone)]
pub struct ProducerRequest {
    /// The transactional id.
    pub transactional_id: Arc<str>,
    /// The requested operation.
    pub operation: ProducerOperation,
    /// A fresh producer id. The caller sets it when it retries after [`TransactionResponse::NeedsProducerId`].
    pub unused_producer_id: Option<ProducerId>,
    /// Whether the broker may have lost the leadership of its `__transaction_state` partition without noticing. If so,
    /// the coordinator appends a record, and the response waits until that record is committed. The commit proves that
    /// the broker is still the leader.
    pub confirm_leadership: bool,
}

/// The operations on a transactional id.
#[derive(Debug, Clone)]
pub enum ProducerOperation {
    /// InitProducerId.
    Init(InitProducerId),
    /// Adds partitions for AddPartitionsToTxn and AddOffsetsToTxn. With transaction version 2, a partition leader
    /// requests this for a transaction's first batch in its partition.
    Add(AddPartitions),
    /// Verifies that the partitions are in the transaction. With transaction version 1, a partition leader requests
    /// this before it appends a transaction's first batch.
    Verify(AddPartitions),
    /// EndTxn.
    End(EndTransaction),
}

/// The response of a transaction shard.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransactionResponse {
    /// The request succeeded. The producer continues with this id and epoch.
    Done(ProducerIdAndEpoch),
    /// The result of a verification: the requested partitions that aren't in the transaction.
    Missing(Vec<TopicPartition>),
    /// The operation needs a new producer id, and wasn't applied. The broker allocates an id and repeats the request
    /// with that id in `unused_producer_id`.
    NeedsProducerId,
    /// The EndTxn may be a late copy, and wasn't applied. The broker closes its connection.
    Reconnect,
    /// The state of a transactional id, listing only the partitions that have no marker yet.
    Described(Box<TransactionMetadata>),
    /// The transactional ids that pass the filters.
    Listed(Vec<TransactionListing>),
    /// The answer to `FindResult`: the outcome of a transaction that is still open in a partition's log. `None` if no
    /// transactional id of this shard uses that producer id.
    Found(Option<TransactionResult>),
    /// The request failed.
    Refused(ErrorCode),
}

impl CoordinatorResponse for TransactionResponse {
    fn with_error(self, error: ErrorCode) -> Self {
        Self::Refused(error)
    }
}

/// The decision on a [`ProducerOperation`] that isn't refused.
#[derive(Debug)]
pub(super) enum Decision {
    /// The state doesn't change, and this response is sent.
    Respond(TransactionResponse),
    /// The new state is written. The response has the producer id and epoch for the next transaction.
    Write(TransactionMetadata),
    /// The open transaction is aborted first. Then the request is decided again.
    AbortFirst,
}

impl Decision {
    pub(super) const NEEDS_PRODUCER_ID: Self = Self::Respond(TransactionResponse::NeedsProducerId);
}

impl ProducerOperation {
    /// The producer id and epoch in the request. `None` for a new producer, which has none yet.
    pub(super) fn sender(&self) -> Option<ProducerIdAndEpoch> {
        match self {
            Self::Init(init) => init.expected,
            Self::Add(add) | Self::Verify(add) => Some(add.producer),
            Self::End(end) => Some(end.producer),
        }
    }
}
