//! Uploads one broker's journal: the records of its partitions since the previous round.

use std::ops::Range;
use std::sync::Arc;

use ::tier::points::{JOURNALS, JournalBuilder, LeaderLog};
use ::tier::proto::{Committed, LastBatch, LedPartition, PointPartition, RoundReply};
use bucket::Upload;
use metadata::schemas::SCHEMAS_TOPIC;
use replicas::{BlockingPool, Partition, PointHold, ReplicaManager, TierStatus, is_internal};
use types::{LeaderEpoch, Offset};

use super::failure::Failure;
use super::loss::lacks;
use crate::Tier;

/// The size of one read of a log.
const READ_BYTES: usize = 1 << 20;
/// A journal ends at this size, and the next round continues it.
const JOURNAL_BYTES: u64 = 16 << 30;
/// A partition with more stable bytes to upload waits for its pieces. Otherwise all its history would go up twice.
const BACKLOG_BYTES: u64 = 4 << 30;
/// One journal takes this many bytes of logs whose pieces are outdated (POINT-6). More would delay the point for all partitions.
const REWRITTEN_BYTES: u64 = 64 << 20;

/// A partition for which this broker answers.
#[derive(Debug)]
pub(super) struct Led {
    partition: Arc<Partition>,
    /// Whether a coordinator writes it.
    pub(super) is_shard: bool,
    epoch: LeaderEpoch,
    previous: PointPartition,
    /// The status before the pause. It has the same mark as the point's snapshot.
    before: TierStatus,
    cut: Range<Offset>,
    hold: Arc<PointHold>,
}

impl Led {
    /// `None` unless the replica leads in the epoch that the caller knows, and can judge its mark.
    pub(super) fn find(replicas: &ReplicaManager, asked: LedPartition) -> Option<Self> {
        let (previous, epoch) = (asked.previous?, LeaderEpoch(asked.leader_epoch));
        if previous.last_committed().is_some_and(|it| it.leader_epoch > epoch.0) {
            // This leader is deposed, and the caller doesn't know it either.
            return None;
        }
        let partition = replicas.partition(previous.id())?;
        let mut before = partition.tier_status();
        if before.mark.as_deref() != asked.mark.as_ref() {
            // An upload has just ended. A busy cluster nearly always has such a partition.
            let uploaded = asked.mark.as_ref().filter(|mark| !mark.manifest.is_empty());
            before.continues_mark = uploaded.is_some_and(|mark| {
                let end = Offset(mark.end_offset);
                partition.continues(end, LeaderEpoch(mark.last_epoch)) && end > before.local_start
            });
            if uploaded.is_some() && !before.continues_mark {
                return None;
            }
            before.mark = asked.mark.map(Arc::new);
        }
        let uploaded = Offset(before.mark.as_ref().map_or(0, |mark| mark.end_offset));
        (before.leader_epoch == Some(epoch)).then(|| Self {
            is_shard: is_internal(partition.topic().as_str()),
            hold: partition.hold_for_point(uploaded),
            partition,
            epoch,
            previous,
            before,
            cut: Range::default(),
        })
    }

    pub(super) fn has_schemas(&self) -> bool {
        self.partition.topic().as_str() == SCHEMAS_TOPIC
    }

    /// Notes the offsets, without the partition's lock. Returns false if the high watermark isn't known yet (KIP-207).
    ///
    /// A shard is cut at its log end, because its last records may be committed and take effect during the pause.
    pub(super) fn cut(&mut self) -> bool {
        let gauges = self.partition.gauges();
        let Some(committed) = gauges.latest_offset else {
            return false;
        };
        self.cut = gauges.log_start_offset..if self.is_shard {
            gauges.log_end_offset
        } else {
            committed
        };
        true
    }

    /// What the bucket already has of the partition, with or without its pieces.
    async fn uploaded(&self, with_pieces: bool, pool: &BlockingPool) -> PointPartition {
        let mut last_batch = None;
        if self.previous.leader_epoch != self.epoch.0 && self.previous.last_batch.is_some() {
            let header = self
                .partition
                .header_at(Offset(self.previous.end_offset - 1), pool)
                .await;
            last_batch = header.as_ref().map(LastBatch::from);
        }
        self.previous.continued_by(&LeaderLog {
            epoch: self.epoch,
            start: self.cut.start,
            end: self.cut.end,
            removal_horizon: self.before.removal_horizon,
            rewrites: self.before.rewrites,
            mark: self.before.mark.as_deref(),
            continues_mark: self.before.continues_mark && with_pieces,
            last_batch,
        })
    }

    /// What is committed at the cut, and whether records of the previous round are lost (POINT-3).
    async fn committed(&self, tier: &Tier) -> Result<(Committed, bool), Failure> {
        let mut now = Committed {
            leader_epoch: self.epoch.0,
            end_offset: self.cut.end.0,
            last_epoch: self.partition.epoch_before(self.cut.end).map(|epoch| epoch.0),
            gap_end: self.before.mark.as_ref().map_or(0, |mark| mark.gap_end),
        };
        let Some(then) = self.previous.last_committed() else {
            return Ok((now, false));
        };
        let is_lost = now.gap_end > then.gap_end.max(self.cut.start.0)
            || (now.leader_epoch != then.leader_epoch && lacks(tier, &self.partition, then).await?);
        if !is_lost && now.end_offset < then.end_offset {
            (now.end_offset, now.last_epoch) = (then.end_offset, then.last_epoch);
        }
        Ok((now, is_lost))
    }

    /// An estimate of the bytes from the end of `entry` to `end`.
    fn bytes_to(&self, entry: &PointPartition, end: Offset) -> u64 {
        let count = |from: i64, end: Offset| u128::try_from(end.0 - from).unwrap_or(0);
        let pending = count(entry.journal_offset, self.cut.end).max(1);
        u64::try_from(u128::from(self.before.pending_bytes) * count(entry.end_offset, end) / pending)
            .unwrap_or(u64::MAX)
    }

    /// Whether the reads from `from` on may have missed a tombstone, or a record that one above the cut has replaced (POINT-7).
    fn may_be_overtaken(&self, from: Offset) -> bool {
        self.partition.tier_status().removal_horizon > self.before.removal_horizon.max(from) || self.hold.is_broken()
    }
}

/// Uploads the records up to the cut. All brokers must have made their cuts.
pub(super) async fn write_journal(tier: &Tier, round: u64, led: Vec<Led>) -> Result<RoundReply, Failure> {
    if !tier.is_home().await? {
        // The other brokers' records still get an incomplete point.
        return Ok(RoundReply::default());
    }
    let name = tier.try_new_name(JOURNALS)?;
    let mut writer = Writer {
        upload: tier.bucket.begin(&name).await?,
        builder: JournalBuilder::new(name, round),
        rewritten_bytes: 0,
    };
    let mut reply = RoundReply::default();
    for mut led in led {
        // Idle partitions never wait, and clients share this thread.
        tokio::task::coop::consume_budget().await;
        // A shard's records that still aren't committed have had no effect on any cut.
        led.cut.end = led.cut.end.min(led.partition.gauges().high_watermark);
        let pool = tier.replicas.reads_of(led.partition.directory());
        // The copy checks afterwards that this was still the leader's log.
        let (committed, is_lost) = led.committed(tier).await?;
        // The steps so far may have taken long, and only a change during the copy can mislead it.
        led.before.removal_horizon = led.partition.tier_status().removal_horizon;
        let Some(mut entry) = writer.copy(&led, pool).await? else {
            writer.builder.withdraw(led.partition.id());
            continue;
        };
        let mark = led.before.mark.as_deref().filter(|_| entry.has_manifest);
        reply.outdated += u32::from(entry.has_manifest && led.before.is_copy_outdated());
        entry.is_stale = mark.is_some_and(|mark| tier.misses_manifest(led.partition.id(), mark));
        entry.committed = Some(committed);
        if is_lost {
            reply.lost.push(format!("{}-{}", led.partition.topic(), entry.index));
        }
        if entry.end_offset < led.cut.end.0 {
            reply.backlog_bytes += led.bytes_to(&entry, led.cut.end).max(1);
        }
        reply.partitions.push(entry);
    }
    if let Some((journal, trailer)) = writer.builder.finish() {
        writer.upload.write(trailer).await?;
        writer.upload.finish().await?;
        reply.journal = Some(journal);
    }
    Ok(reply)
}

struct Writer {
    upload: Box<dyn Upload>,
    builder: JournalBuilder,
    /// See [`REWRITTEN_BYTES`].
    rewritten_bytes: u64,
}

impl Writer {
    /// What the journal continues. It leaves out outdated pieces if it can afford to.
    async fn base_of(&mut self, led: &Led, pool: &BlockingPool) -> PointPartition {
        if led.before.is_copy_outdated() && !led.before.has_remote {
            let entry = led.uploaded(false, pool).await;
            let bytes = if entry.rounds.is_empty() {
                led.before.local_bytes
            } else {
                0
            };
            if self.rewritten_bytes + bytes <= REWRITTEN_BYTES {
                self.rewritten_bytes += bytes;
                return entry;
            }
        }
        led.uploaded(true, pool).await
    }

    /// Journals one partition. `None` if its records can't be read, or may no longer be those of the cut.
    async fn copy(&mut self, led: &Led, pool: &BlockingPool) -> Result<Option<PointPartition>, Failure> {
        let (mut entry, end, mut is_dense) = (self.base_of(led, pool).await, led.cut.end, true);
        let first = Offset(entry.end_offset);
        let awaits_pieces = led.bytes_to(&entry, led.before.last_stable_offset) > BACKLOG_BYTES;
        while entry.end_offset < end.0 && !awaits_pieces && self.builder.size_bytes() < JOURNAL_BYTES {
            let from = Offset(entry.end_offset);
            let read = led.partition.read_local(led.epoch, from..end, READ_BYTES, pool).await;
            // A deletion after the cut may rest on a commit that the point lacks. So the point can't take the new start.
            if led.partition.gauges().log_start_offset > from {
                return Ok(None);
            }
            let Ok(read) = read else { return Ok(None) };
            let next = if read.is_empty() { end } else { read.next_offset };
            let Ok(has_all_offsets) = self.builder.add(&mut entry, &read.slices, next) else {
                return Ok(None);
            };
            is_dense &= has_all_offsets;
            let is_overtaken = !is_dense && led.may_be_overtaken(first);
            for slice in read.slices {
                self.upload.write(slice).await?;
            }
            if is_overtaken {
                return Ok(None);
            }
            // Reads from the page cache never wait, and clients share this thread.
            tokio::task::yield_now().await;
        }
        Ok((led.partition.tier_status().leader_epoch == Some(led.epoch)).then_some(entry))
    }
}
