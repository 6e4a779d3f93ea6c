//! The log from which a coordinator loads its state: a partition in production, a vector in tests.

use std::fmt::Debug;

use bytes::Bytes;
use futures::future::BoxFuture;
use partition::VerificationGuard;
use partition::producer_state::ProducerEntry;
use records::Batch;
use types::{ErrorCode, Offset, ProducerIdAndEpoch, TransactionMarker};

/// The start offset, high watermark and end offset of a coordinator partition's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogOffsets {
    /// First offset that isn't committed.
    pub(crate) high_watermark: Offset,
    /// Offset of the next record.
    pub(crate) log_end_offset: Offset,
    /// Offset of the first record that hasn't been deleted.
    pub(crate) log_start_offset: Offset,
}

/// The committed record batches that one read of the log returns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ReadChunk {
    /// Whole batches. The first may begin before the requested offset.
    pub(crate) records: Bytes,
    /// The offset to read next.
    pub(crate) next: Offset,
}

/// The transaction that a batch is appended in.
#[derive(Debug, Clone, Copy)]
pub(crate) struct InTransaction {
    pub(crate) producer: ProducerIdAndEpoch,
    /// The verification guard (KIP-890). `None` if the transaction was already open in this log.
    pub(crate) guard: Option<VerificationGuard>,
}

/// The log of one partition of a coordinator's topic. It is valid for one leader epoch in which this broker leads.
pub(crate) trait ShardLog: Debug + Send + Sync + 'static {
    /// The log's offsets, or `None` once this broker no longer leads the partition in this leader epoch (CO-1).
    fn offsets(&self) -> Option<LogOffsets>;

    /// The memory for decompressing its batches.
    fn decoders(&self) -> records::Decoders;

    /// Appends a batch with acks=all semantics, and returns the offset of its first record. It doesn't wait for the
    /// commit.
    ///
    /// # Errors
    /// Nothing was written. The code is the one that Produce would return.
    fn append(&self, batch: &Batch, transaction: Option<InTransaction>) -> Result<Offset, ErrorCode>;

    /// Appends a transaction marker, and returns its offset.
    ///
    /// # Errors
    /// As [`ShardLog::append`].
    fn append_marker(&self, marker: &TransactionMarker) -> Result<Offset, ErrorCode>;

    /// Ends the transaction `open`, unless its producer's state has changed (LOST-1). Returns the marker's offset.
    ///
    /// # Errors
    /// As [`ShardLog::append`].
    fn append_lost_marker(&self, open: &ProducerEntry, committed: bool) -> Result<Offset, ErrorCode>;

    /// Reads committed batches, starting at offset `from`. The chunk is empty if there are none.
    ///
    /// # Errors
    /// The log can't be read. The string gives the reason.
    fn read(&self, from: Offset) -> BoxFuture<'_, Result<ReadChunk, String>>;

    /// Starts to watch the high watermark and the replica's role. A later change wakes [`ShardLog::woken`].
    fn arm(&self);

    /// Waits for a change since [`ShardLog::arm`]. It may wake spuriously. If the future is dropped, the next call
    /// still sees the change.
    fn woken(&self) -> BoxFuture<'_, ()>;
}
