//! Writes one partition's records of a restore point into its replica.

use std::slice;
use std::sync::Arc;

use ::tier::proto::{Aborted, Block, Piece, Point, PointPartition};
use bucket::BucketError;
use bytes::Bytes;
use futures::{StreamExt, stream};
use metadata::proto::{Finding, FindingKind, TierMark};
use parking_lot::Mutex;
use records::{Tail, batches};
use replicas::{Partition, PushError, ReplicaManager};
use types::{LeaderEpoch, Offset};

use super::losses::Losses;
use super::task::SUBJECT;
use crate::Tier;
use crate::rounds::Stop;

/// The blocks of one piece that are downloaded at a time. Each has about 2 MiB.
const BLOCKS_AT_ONCE: usize = 4;
/// The other partitions don't wait for a download of this size.
const LARGE_BYTES: u64 = 256 << 20;

/// Partitions are restored in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    Internal,
    Ordinary,
    Large,
}

/// An elected replica that waits for its records.
#[derive(Debug)]
pub(super) struct RestoredReplica {
    pub(super) partition: Arc<Partition>,
    epoch: LeaderEpoch,
    /// The mark that ends the wait.
    mark: TierMark,
    entry: PointPartition,
    /// Whether the operator has given up the records of lost objects.
    may_skip: bool,
    losses: Mutex<Losses>,
    /// The journal without whose index some of the offsets weren't found.
    lost_journal: Option<BucketError>,
}

impl RestoredReplica {
    /// `None` if the replica no longer waits.
    pub(super) fn new(tier: &Tier, partition: Arc<Partition>, point: &Point) -> Option<Self> {
        let (epoch, awaited) = partition.awaited_recovery().filter(|(_, mark)| mark.is_restoring)?;
        let mut mark = TierMark::clone(&awaited);
        mark.is_restoring = false;
        if partition.settings().compacted {
            // The controller doesn't know this broker's default for `cleanup.policy`.
            (mark.tiered_end, mark.tiered_epoch) = (0, 0);
        }
        let entry = point.partition(partition.id())?.clone();
        Some(Self {
            may_skip: tier.skips.is_allowed(partition.id()),
            losses: Mutex::default(),
            lost_journal: None,
            partition,
            epoch,
            mark,
            entry,
        })
    }

    /// Lets the partition read its pieces from the bucket, like a tiered one.
    pub(super) fn leave_pieces(&mut self) {
        tracing::warn!(topic = %self.partition.topic(), partition = self.entry.index, size_bytes = self.mark.size_bytes,
            effect = "its older records stay in the bucket, and are read from there",
            "the disk is too small for a restored partition");
        (self.mark.tiered_end, self.mark.tiered_epoch) = (self.mark.end_offset, self.mark.last_epoch);
    }

    pub(super) fn urgency(&self) -> Urgency {
        if replicas::is_internal(self.partition.topic().as_str()) {
            Urgency::Internal
        } else if self.mark.has_remote() || self.mark.size_bytes < LARGE_BYTES {
            Urgency::Ordinary
        } else {
            Urgency::Large
        }
    }

    /// Replaces the log by one that the journals continue. Tiered pieces stay in the bucket.
    pub(super) async fn begin(&self, tier: &Tier) -> Result<(), Stop> {
        self.try_bad_piece(tier).await?;
        let manifest = tier
            .until_answered(|| tier.manifest_of(&self.partition, &self.mark))
            .await;
        if let Err(error) = &manifest
            && self.mark.has_remote()
        {
            self.losses.lock().skipped.push(Finding {
                start_offset: self.mark.start_offset,
                end_offset: self.mark.tiered_end,
                reason: format!("{error}; those that an older manifest names return after the next record"),
                ..self.finding(error)
            });
        }
        let manifest = manifest.or_else(|error| self.lose(error, None).map(|()| Arc::default()))?;
        let (epoch, start) = (self.epoch, self.local_start());
        let producers = if self.mark.has_remote() {
            manifest.producers.clone()
        } else {
            Bytes::new()
        };
        let restart = move |partition: &Partition| partition.restart_for_recovery(epoch, start, &producers);
        // A restart costs several syncs, and a new log at offset 0 needs none.
        if start.max(self.partition.log_end().1) > Offset::ZERO {
            tier.with_log(&self.partition, restart).await?;
            tier.replicas
                .checkpoint_truncations(slice::from_ref(&self.partition))
                .await;
        }
        let mut reached = start;
        for piece in &manifest.pieces {
            if piece.end_offset > start.0 {
                if reached.0 < piece.start_offset {
                    // In a local log, consumers would pass a gap unnoticed.
                    self.lose(BucketError::Gap(reached..Offset(piece.start_offset)), None)?;
                }
                self.download(tier, piece).await?;
                reached = Offset(piece.end_offset);
            }
        }
        Ok(())
    }

    /// Leaves out the next records, or fails unless the operator has agreed to that.
    pub(super) fn lose(&self, error: BucketError, aborted: Option<Vec<Aborted>>) -> Result<(), Stop> {
        if !self.may_skip {
            return Err(error.into());
        }
        self.losses.lock().begin(error, aborted);
        Ok(())
    }

    /// Notes that the planned blocks lack some offsets. Fails as [`Self::lose`] does.
    pub(super) fn lack_journal(&mut self, error: BucketError) -> Result<(), Stop> {
        if !self.may_skip {
            return Err(error.into());
        }
        self.lost_journal = Some(error);
        Ok(())
    }

    /// Leaves out the next records, if the planned blocks lack any.
    pub(super) fn pass_lost_journal(&self) {
        if let Some(error) = &self.lost_journal {
            self.losses.lock().begin(error.clone(), None);
        }
    }

    /// No batch of the local log has a lower leader epoch.
    fn lowest_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.mark.tiered_epoch.max(0))
    }

    /// Fails if the download would stop where the last one has.
    async fn try_bad_piece(&self, tier: &Tier) -> Result<(), BucketError> {
        let bad = tier.skips.bad_pieces.lock().get(&self.partition.id()).cloned();
        match bad.filter(|_| !self.may_skip) {
            Some((piece, Some(block))) => tier
                .until_answered(|| bucket::load_block(&*tier.bucket, &piece, &block))
                .await
                .map(drop),
            Some((piece, None)) => tier
                .until_answered(|| bucket::load_trailer(&*tier.bucket, &piece))
                .await
                .map(drop),
            None => Ok(()),
        }
    }

    fn note_bad(&self, tier: &Tier, piece: &Piece, block: Option<Block>) {
        tier.skips
            .bad_pieces
            .lock()
            .insert(self.partition.id(), (piece.clone(), block));
    }

    fn local_start(&self) -> Offset {
        Offset(self.mark.start_offset.max(self.mark.tiered_end))
    }

    async fn download(&self, tier: &Tier, piece: &Piece) -> Result<(), Stop> {
        let (mut blocks, aborted) = match tier.until_answered(|| bucket::load_trailer(&*tier.bucket, piece)).await {
            Ok(trailer) => (trailer.blocks, trailer.aborted),
            Err(error) => {
                self.note_bad(tier, piece, None);
                return self.lose(error, None);
            }
        };
        blocks.retain(|block| block.end_offset > self.mark.start_offset);
        let mut blocks = stream::iter(blocks)
            .map(|block| async move {
                tier.until_answered(|| bucket::load_block(&*tier.bucket, piece, &block))
                    .await
                    .inspect_err(|_| self.note_bad(tier, piece, Some(block)))
            })
            .buffered(BLOCKS_AT_ONCE);
        while let Some(bytes) = blocks.next().await {
            match bytes {
                Ok(bytes) => self.append(tier, &piece.name, bytes).await?,
                Err(error) => self.lose(error, Some(aborted.clone()))?,
            }
        }
        Ok(())
    }

    /// Appends the next batches, which come from `object` and match its checksum.
    pub(super) async fn append(&self, tier: &Tier, object: &str, bytes: Bytes) -> Result<(), Stop> {
        let turn = self.partition.repair_turn(bytes.len()).await;
        let (epoch, start, mut losses) = (
            self.epoch,
            (self.lowest_epoch(), self.local_start()),
            self.take_losses(),
        );
        let replicas = Arc::clone(&tier.replicas);
        let work =
            move |partition: &Partition| match append_from(&replicas, partition, epoch, start, &bytes, &mut losses) {
                Err(error @ (PushError::Invalid(_) | PushError::Refused(_))) => Ok((losses, Some(error.to_string()))),
                appended => appended.map(|()| (losses, None)),
            };
        let (losses, refusal) = tier.with_log(&self.partition, work).await?;
        self.partition.sync_in_turn(turn);
        *self.losses.lock() = losses;
        refusal.map_or(Ok(()), |reason| {
            let name = object.to_owned();
            self.lose(BucketError::Damaged { name, reason }, None)
        })
    }

    /// Applies the point's log start offset and removal horizon.
    pub(super) async fn end(&self, tier: &Tier) -> Result<(), Stop> {
        let (epoch, start, horizon) = (self.epoch, self.local_start(), Offset(self.entry.removal_horizon));
        self.pass_lost_journal();
        let (mut losses, lowest, end) = (self.take_losses(), self.lowest_epoch(), Offset(self.entry.end_offset));
        let work = move |partition: &Partition| {
            losses.end(partition, epoch, lowest, end)?;
            partition.start_recovered_at(epoch, start, horizon).map(|()| losses)
        };
        let losses = tier.with_log(&self.partition, work).await?;
        for skipped in &losses.skipped {
            tracing::warn!(
                topic = skipped.topic,
                partition = skipped.partition,
                first_offset = skipped.start_offset,
                end_offset = skipped.end_offset,
                reason = skipped.reason,
                "the restore has skipped lost records"
            );
        }
        if self.may_skip {
            tier.skips.on_loaded(self.partition.id(), losses.skipped.clone());
        }
        *self.losses.lock() = losses;
        let (_, end) = self.partition.log_end();
        if end.0 < self.entry.end_offset {
            // No object is lost: the journals had all batches of these offsets.
            tracing::warn!(topic = %self.partition.topic(), partition = self.entry.index, log_end_offset = %end,
                point_end_offset = self.entry.end_offset, effect = "these offsets are given out again",
                hint = "check the groups' offsets", "the point's last offsets were compacted or skipped");
        }
        Ok(())
    }

    /// The proposal that lets the replica lead. `None` once it leads, or after another election.
    pub(super) fn proposal(&self) -> Option<(LeaderEpoch, TierMark)> {
        let (epoch, awaited) = self.partition.awaited_recovery()?;
        (epoch == self.epoch && awaited.version == self.mark.version).then(|| (epoch, self.final_mark()))
    }

    /// A log that has skipped records of its pieces is uploaded anew. Otherwise the new points would share the damage.
    fn final_mark(&self) -> TierMark {
        let mut mark = self.mark.clone();
        let first_skipped = self.losses.lock().skipped.first().map(|first| first.start_offset);
        if !mark.has_remote() && first_skipped.is_some_and(|first| first < mark.end_offset) {
            mark.manifest.clear();
            (mark.end_offset, mark.last_epoch, mark.size_bytes, mark.gap_end) = (mark.start_offset, -1, 0, 0);
        }
        mark
    }

    fn take_losses(&self) -> Losses {
        std::mem::take(&mut *self.losses.lock())
    }

    pub(super) fn finding(&self, error: &BucketError) -> Finding {
        Finding {
            kind: FindingKind::BucketObjectLost.into(),
            topic: self.partition.topic().to_string(),
            partition: self.entry.index,
            path: error.lost_object().unwrap_or_default().to_owned(),
            reason: format!("{SUBJECT} waits, because {error}"),
            stops_restore: true,
            ..Finding::default()
        }
    }
}

/// Appends the batches that have offsets from `start` on. Blocks on the disk.
fn append_from(
    replicas: &ReplicaManager,
    partition: &Partition,
    epoch: LeaderEpoch,
    (lowest, start): (LeaderEpoch, Offset),
    bytes: &Bytes,
    losses: &mut Losses,
) -> Result<(), PushError> {
    let mut wanted = Vec::new();
    for batch in batches(bytes, Tail::Whole) {
        let batch = batch?;
        if batch.header.next_offset() <= start {
            continue;
        }
        losses.end(partition, epoch, lowest, batch.header.base_offset)?;
        if losses.displaces(partition, epoch, &batch.header)? {
            continue;
        }
        if batch.header.base_offset < start && partition.log_end().1 == start {
            // DeleteRecords has left the log start offset inside this batch.
            partition.restart_for_recovery(epoch, batch.header.base_offset, &[])?;
            // If this fails, the log refuses the append.
            drop(replicas.write_checkpoints(partition.directory()));
        }
        wanted.push(batch.bytes);
    }
    partition.append_recovered(epoch, &wanted)
}
