//! Deliberate bugs. The tests of `sim` and `model` must find each of them, which proves that their checks work.
//!
//! Each bug is one branch in a crate of the product. The branch is compiled only with the feature `bugs`, which only
//! `sim` and `model` enable. No configuration key, environment variable or request can plant a bug. A planted bug
//! affects only the thread that planted it.

use std::cell::Cell;

/// A deliberate bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A new follower truncates its log to its high watermark (the fault that KIP-101 fixed).
    TruncateByHighWatermark,
    /// A leader accepts a follower's log without comparing leader epochs.
    SkipEpochCheck,
    /// A topic with synced acknowledgements acknowledges records that are written, but not synced.
    AckBeforeWrite,
    /// A voter responds before its vote is synced.
    VoteWithoutSync,
    /// The high watermark ignores an ISR change that is in flight.
    IgnoreMaximalIsr,
    /// The high watermark rises while the ISR is smaller than `min.insync.replicas`.
    RiseUnderMinIsr,
    /// A leader counts acknowledgements from a follower's earlier replication streams.
    CountOldStreamsAck,
    /// A new leader has no producer state.
    ForgetProducersAtFailover,
    /// The host has the same boot id after a power cut.
    EqualBootId,
    /// A wiped node's new directory votes in addition to its old one.
    TwoVotersOfOneId,
    /// The last stable offset is the high watermark.
    StableAtHighWatermark,
    /// A verified batch is appended although its transaction has ended meanwhile.
    NoVerificationGuard,
    /// A KIP-890 marker ends an open transaction that has the marker's producer epoch, although it belongs to the
    /// previous transaction.
    EqualEpochMarker,
    /// The coordinator aborts a transaction without raising the epoch.
    NoRaiseAtAbort,
    /// Markers are sent before the transaction's result is committed.
    MarkersBeforeCommit,
    /// A transaction is completed although one partition lacks its marker.
    CompleteWithoutMarker,
    /// A new coordinator sends no markers for the prepared transactions that it has loaded.
    PrepareNotResumed,
    /// The new producer id that replaces one with exhausted epochs isn't written to the coordinator's log.
    NextProducerIdNotStored,
    /// OffsetFetch returns the offsets of an open transaction.
    PendingOffsetsShown,
    /// An aborted record replaces the committed value of its key in compaction.
    AbortedKeysCompact,
    /// Compaction removes a marker while records of its transaction remain.
    MarkerBeforeItsData,
    /// A log loads a producer snapshot from above its high watermark.
    SnapshotAboveHighWatermark,
}

impl Bug {
    /// The bugs of transactions.
    pub const OF_TRANSACTIONS: [Self; 12] = [
        Self::StableAtHighWatermark,
        Self::NoVerificationGuard,
        Self::EqualEpochMarker,
        Self::NoRaiseAtAbort,
        Self::MarkersBeforeCommit,
        Self::CompleteWithoutMarker,
        Self::PrepareNotResumed,
        Self::NextProducerIdNotStored,
        Self::PendingOffsetsShown,
        Self::AbortedKeysCompact,
        Self::MarkerBeforeItsData,
        Self::SnapshotAboveHighWatermark,
    ];

    /// All bugs of replication and of the quorum.
    pub const ALL: [Self; 10] = [
        Self::TruncateByHighWatermark,
        Self::SkipEpochCheck,
        Self::AckBeforeWrite,
        Self::VoteWithoutSync,
        Self::IgnoreMaximalIsr,
        Self::RiseUnderMinIsr,
        Self::CountOldStreamsAck,
        Self::ForgetProducersAtFailover,
        Self::EqualBootId,
        Self::TwoVotersOfOneId,
    ];
}

thread_local! {
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Plants a bug in this thread, or removes it.
pub fn plant(bug: Option<Bug>) {
    PLANTED.set(bug);
}

/// Whether this thread has the bug.
#[must_use]
pub fn is_planted(bug: Bug) -> bool {
    PLANTED.get() == Some(bug)
}
