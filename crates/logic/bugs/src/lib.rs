//! Deliberate bugs. The tests of `sim` and `model` must find each of them, which proves that their checks work.
//!
//! Each bug is one branch in the production code. Without debug assertions its condition is a constant, so a release
//! build has none. No configuration key, environment variable or request can plant (enable) a bug. A planted bug
//! affects only the thread that planted it.

use std::cell::Cell;

/// A deliberate bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bug {
    /// A new follower truncates its log to its high watermark (the fault that KIP-101 fixed).
    TruncateByHighWatermark,
    /// A leader accepts a follower's log without comparing leader epochs.
    SkipEpochCheck,
    /// The leader acknowledges records before they are synced to disk, although the topic requires a sync first.
    AckBeforeWrite,
    /// A voter responds before its vote is synced.
    VoteWithoutSync,
    /// The high watermark ignores an ISR change that is in flight.
    IgnoreMaximalIsr,
    /// The high watermark rises while the ISR is smaller than `min.insync.replicas`.
    RiseUnderMinIsr,
    /// A leader counts acknowledgements from a follower's earlier replication streams.
    CountOldStreamsAck,
    /// A new leader forgets the producers' sequences, so it can't detect duplicates.
    ForgetProducersAtFailover,
    /// A broker takes an unchanged boot id as proof that its unsynced data has survived, as release 0.5 does.
    EqualBootId,
    /// A controller whose disk was wiped counts as two voters: with its old directory id and with its new one.
    TwoVotersOfOneId,
    /// A node keeps a connection that an outdated name has led to the wrong node.
    WrongNodeKept,
    /// An active controller that the other nodes can't reach keeps its role.
    UnreachableControllerStays,
    /// A broker whose port is silent isn't marked as unreachable, so it keeps and gets leaderships.
    UnreachableBrokerLeads,
    /// Retention and compaction use the broker's settings without a confirmation that its metadata is current.
    RetentionOnStaleMetadata,
    /// An empty follower refuses the batch that contains the leader's log start offset, and requests it again for ever.
    RefuseBatchBeforeLogStart,
    /// Compaction removes tombstones that a replica lacks, and the leader accepts that replica's old log.
    OldLogMissesTombstones,
    /// The last stable offset ignores open transactions, and always equals the high watermark.
    StableAtHighWatermark,
    /// The leader appends a batch that the coordinator has verified, even if a marker has ended the transaction since
    /// then.
    NoVerificationGuard,
    /// A late KIP-890 marker of the previous transaction ends the open transaction, which has the same producer epoch.
    EqualEpochMarker,
    /// The same for a KIP-98 marker that the coordinator has sent again.
    LateMarker,
    /// The coordinator aborts a transaction without bumping the producer epoch.
    NoRaiseAtAbort,
    /// The coordinator sends markers before its PrepareCommit or PrepareAbort record is committed.
    MarkersBeforeCommit,
    /// A transaction is completed although one partition lacks its marker.
    CompleteWithoutMarker,
    /// A new coordinator sends no markers for the prepared transactions that it has loaded.
    PrepareNotResumed,
    /// When a producer's epochs run out, the coordinator doesn't write the new producer id to its log.
    NextProducerIdNotStored,
    /// OffsetFetch returns the offsets of an open transaction.
    PendingOffsetsShown,
    /// An aborted record replaces the committed value of its key in compaction.
    AbortedKeysCompact,
    /// Compaction removes a marker while records of its transaction remain.
    MarkerBeforeItsData,
    /// The leader checks only the header and the CRC of a produced batch, and not its records.
    RecordsNotChecked,
    /// A missing `.txnindex` counts as empty, so `read_committed` consumers get aborted records.
    TrustMissingIndexes,
    /// A log loads a producer snapshot from above its high watermark.
    SnapshotAboveHighWatermark,
    /// A replica whose log is missing at startup stays in the ISR, and may be elected with an empty log.
    LostLogCountsAsClean,
    /// Reads and the scrub believe the bytes of a segment, as long as the batch headers can be parsed.
    TrustSegmentBytes,
    /// A broker deletes a log that the metadata doesn't know, instead of setting it aside.
    DeleteUnknownLogs,
    /// An undeleted topic gets none of its configs back.
    UndeleteForgetsConfigs,
    /// A kept log stays on its disk after the deadline or a purge.
    KeptLogStays,
    /// The deletion of a topic removes its offsets without saving them.
    DeletedTopicSavesNoOffsets,
    /// A node deletes and aborts by its machine's clock alone.
    ExpiryByOwnClock,
    /// A node stores the times of its machine's clock, although the other clocks differ.
    StoredTimesByOwnClock,
    /// A leader that loads a share-partition takes the offsets between its stored ranges for finished.
    ShareHolesForgotten,
    /// A share-partition takes an acknowledgement from a member that doesn't hold the record.
    ShareAcksNotFenced,
    /// The delivery count of a returned record isn't stored, so a new leader counts from the beginning.
    ShareCountsNotStored,
    /// A record is stored as archived before its dead letter is committed.
    ShareArchivedBeforeLetter,
    /// The state of a share-partition is written although the writer's leader epoch or state epoch is out of date.
    ShareStateNotFenced,
    /// A share-partition keeps its state above a truncation of the log.
    ShareStartAboveCut,
    /// An ordered queue delivers a key's next record before the end of its predecessor is stored.
    OrderFreedBeforeStored,
    /// The new leader of an ordered queue delivers records that members may still hold from the old one.
    OrderWithoutHandover,
    /// A mirror copies no start offsets of share groups, and lets them move.
    ShareOffsetsStayBehind,
    /// A group may move although it reads topics that the mirror doesn't copy.
    GroupCheckSkipsOtherTopics,
    /// A member of a streams group gets an active task that another member hasn't given up yet.
    StreamsTaskGivenBeforeRevoked,
    /// A member of a streams group gets a task that its process still holds in another role.
    StreamsProcessHoldsTaskTwice,
    /// A mirrored partition's leader epoch doesn't stay above those of the source.
    MirrorEpochNotRaised,
    /// A mirror copies a group's offset although the records below it haven't arrived.
    MirrorOffsetAboveEnd,
    /// A mirror overwrites an offset that a client has committed in this cluster.
    MirrorRewindsGroup,
    /// Every cluster counts its producer ids from 0.
    MirrorSharesProducerIds,
    /// A mirror takes a gap without an audit, as if the source still had every tombstone and marker.
    MirrorTrustsOldRetention,
    /// A planned stop doesn't wait for the source's last records.
    MirrorStopsEarly,
    /// A planned stop takes the source's high watermark for its end, although that stands still below the min ISR.
    StopBelowMinIsr,
    /// A mirror removes its ACLs when the source has returned without its metadata.
    AclsFollowEmptySource,
    /// Local retention drops records that aren't in the bucket yet.
    TierDropsAboveMark,
    /// A replica leads although its log doesn't continue the tiered records.
    TierLeadsWithoutPrefix,
    /// The controller accepts a mark from a deposed leader.
    TierMarkNotFenced,
    /// A tiered partition reports its first local offset as the log start offset.
    TierStartsLocally,
    /// The sweeper deletes old pieces although a manifest lists them.
    TierSweepsNeededPieces,
    /// The sweeper takes a piece or a journal of the wrong size for whole.
    SweepIgnoresSizes,
    /// A replica that was elected cleanly reads the bucket before it leads.
    TierElectionNeedsBucket,
    /// A piece's trailer lacks the aborted transactions.
    TierForgetsAborted,
    /// The backup keeps the records that compaction has removed.
    CopyIgnoresRewrites,
    /// Coordinators go on deciding while a restore point takes its offsets.
    PointWithoutPause,
    /// A test copy on other addresses counts as the successor of the lost cluster.
    LatestTakesTrial,
    /// A restore begins with a point that lacks objects.
    RestoreWithoutCheck,
    /// Points stay complete although a leader lacks records of an earlier point.
    CopyFollowsLoss,
    /// A broker uploads to another bucket than the others, and the points count on these objects.
    UploadToOtherBucket,
    /// A lost manifest of tiered records is never replaced, and the points that name it are complete.
    LostManifestStaysComplete,
    /// A move of the balancer removes the old replica before the new one is in sync.
    BalanceDropsReplicaEarly,
    /// A new active controller doesn't continue a drain.
    BalanceForgetsDrain,
    /// A stopped broker is unregistered before its drain has ended.
    BalanceRemovesBrokerEarly,
    /// The registry takes its highest id from the schemas in its log, which lacks deleted ones after compaction.
    SchemaIdFromLiveSchemas,
    /// A registration is answered before its records are committed.
    SchemaAnsweredBeforeCommit,
    /// A broker remembers for good that an id names no schema.
    SchemaMissIsCached,
    /// A new leader of the audit trail's topic doesn't look at what its log has already.
    AuditWriterIgnoresLog,
    /// One sync covers all of a file's unsynced bytes, and a call that takes 10 s fails its directory.
    LongSyncFailsDisk,
    /// A topic is replaced although a transaction is open in it, so the transaction's marker misses the log.
    ReplaceIgnoresTransactions,
    /// A rescue by topic id also takes the logs of deleted topics with the same name.
    RescueIgnoresId,
    /// A mirror keeps a group's offset that the source no longer has, and lets the group move.
    MirrorKeepsRemovedOffset,
    /// An undeleted topic forgets the mirror that it came from, so a copy back skips its records.
    UndeleteForgetsMirror,
    /// An undelete creates the topic without claiming the kept logs for it.
    UndeleteSkipsClaims,
    /// A rescue creates the topic before it claims the logs, so the brokers begin with empty ones.
    RescueCreatesBeforeClaim,
    /// A planned stop that gives up reports success, although its topics are mirrored again.
    AbandonedStopCountsAsDone,
    /// A repeated copy back ignores what earlier runs have copied, and writes those records again.
    CopyBackForgetsEarlierRuns,
    /// A truncation leaves the log's entries in the journal, so a replay brings the removed records back.
    JournalWithoutFence,
    /// The journal reuses a file although a log hasn't synced its entries.
    JournalFreedEarly,
    /// Committed entries count as durable while the sync of the bypassed records before them still runs.
    AckPastBypass,
    /// An election compares the leader epochs of the logs' last batches, as release 0.5 does.
    ElectByLastBatch,
    /// DeleteRecords is answered although a fenced replica has missed it, as in release 0.5.
    DeletionNotStored,
}

impl Bug {
    /// All deliberate bugs in replication and in the metadata quorum.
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

/// Enables `bug` on this thread. `None` disables the current bug.
///
/// # Panics
/// Without debug assertions, where the bug would have no effect.
pub fn plant(bug: Option<Bug>) {
    assert!(
        bug.is_none() || cfg!(debug_assertions),
        "a deliberate bug needs debug assertions"
    );
    PLANTED.set(bug);
}

/// Whether `bug` is enabled on this thread.
#[must_use]
#[inline]
pub fn is_planted(bug: Bug) -> bool {
    cfg!(debug_assertions) && PLANTED.get() == Some(bug)
}
