//! The way back of one stopped partition: what is still to copy, and where each group's offset lies on the source.

use std::collections::BTreeSet;
use std::ops::Range;

use anyhow::{Result, ensure};
use mirror::copy_back::{
    Alignment, CopySearch, DeletedKeys, Limits, Step, Translation, deletion, is_deletion, producer_id, size,
};
use types::{ProducerId, TimestampMs};

use super::writer::Writer;
use crate::groups::TopicPartition;
use crate::mirrors::log_reader::{BatchReader, RecordReader};
use crate::mirrors::side::{Bounds, Side, Sides, subject};
use crate::mirrors::{Finding, Severity};

/// The records of one batch, before compression. Kafka's default limit is 1 MiB.
const BATCH_BYTES: usize = 900_000;
/// The memory for the keys of one pass in the search for deleted ones.
const KEYS_BYTES: usize = 256 << 20;

#[derive(Debug)]
pub(super) struct WayBack {
    pub(super) place: TopicPartition,
    stop_offset: i64,
    /// The offset on the source of the first copy. Aborted transactions lie between the stop and it.
    first_copy: i64,
    /// The offsets here that are still to copy.
    pub(super) left: Range<i64>,
    /// The offset on the source of the next copy.
    source_end: i64,
    commits: Translation,
    /// Whether compaction has removed a record from after the stop, so perhaps a tombstone.
    has_gap: bool,
    /// The keys that only the source has, without a proof that they were deleted here.
    pub(super) unproven_keys: usize,
    /// Whether a record has another offset on the source.
    pub(super) is_shifted: bool,
    /// Whether a record has another timestamp on the source.
    pub(super) is_restamped: bool,
}

impl WayBack {
    /// Reads what earlier runs have copied. The inner error says why nothing may be copied. `commits` has the groups'
    /// offsets.
    pub(super) async fn survey(
        sides: &mut Sides,
        place: &TopicPartition,
        stop_offset: i64,
        commits: BTreeSet<i64>,
    ) -> Result<Result<Self, Finding>> {
        let (own, source) = tokio::try_join!(sides.own.bounds(place), sides.source.bounds(place))?;
        // Kafka Streams deletes the records of these topics as soon as it has processed them. Nobody needs them again.
        let is_purged = place.0.ends_with("-repartition") && commits.first().is_some_and(|lowest| *lowest >= own.start);
        let mut way = Self {
            place: place.clone(),
            stop_offset,
            first_copy: stop_offset,
            left: own.start.max(stop_offset)..own.stable.max(stop_offset),
            source_end: source.end,
            commits: Translation::new(stop_offset, commits),
            has_gap: false,
            unproven_keys: 0,
            is_shifted: false,
            is_restamped: false,
        };
        let text = if own.start > stop_offset && !is_purged {
            format!(
                "the records from the stop at offset {stop_offset} to offset {} were deleted here",
                own.start - 1
            )
        } else if source.end < stop_offset {
            format!(
                "the source's log ends at offset {}, before the stop at {stop_offset}",
                source.end
            )
        } else if let Some(offset) = way.other_write(sides, source).await? {
            format!("the source's log has grown by other writes, from offset {offset} on")
        } else if source.stable < source.end {
            let (text, hint) = (
                "a transaction is open on the source",
                "run the command again after its time-out",
            );
            return Ok(Err(Finding::new(Severity::Waiting, subject(place), text, hint)));
        } else if !way.pass_copied(sides, source).await? {
            "records since the stop were removed, so it is unknown which ones the source has got".to_owned()
        } else {
            return Ok(Ok(way));
        };
        let hint =
            "choose the other topics with --topics. Copy this one with a consumer, and reset its groups on the source";
        Ok(Err(Finding::new(Severity::Blocking, subject(place), text, hint)))
    }

    /// The finding for the first record that the source would refuse.
    pub(super) async fn find_refused(&self, sides: &mut Sides, limits: &Limits) -> Result<Option<Finding>> {
        let mut reader = RecordReader::new(&mut sides.own, &self.place, self.left.clone());
        while let Some(found) = reader.next().await? {
            if let Some(key) = limits.refusing(&found)? {
                let text = format!(
                    "the source's {key} refuses the record at offset {}",
                    found.record.offset
                );
                let hint = "change this config of the topic on the source, until the records are copied";
                return Ok(Some(Finding::new(Severity::Blocking, subject(&self.place), text, hint)));
            }
        }
        Ok(None)
    }

    /// The records that the source has got from all runs so far.
    pub(super) fn copied(&self) -> u64 {
        self.source_end.abs_diff(self.first_copy)
    }

    /// After the copy: the offset on the source from which a group gets the same records as from `offset` here.
    pub(super) fn translate(&self, offset: i64) -> i64 {
        self.commits.translate(offset).unwrap_or(self.source_end)
    }

    /// Copies the rest, or only counts it. `on_batch` gets the number of offsets that each batch has covered.
    pub(super) async fn copy(&mut self, sides: &mut Sides, writes: bool, mut on_batch: impl FnMut(u64)) -> Result<()> {
        let (place, producer) = (&self.place.clone(), producer_id(&sides.own.id, self.stop_offset));
        let mut reader = RecordReader::new(&mut sides.own, place, self.left.clone());
        let mut writer = self.writer(&mut sides.source, place, producer);
        while !self.left.is_empty() {
            let (from, mut batch, mut bytes) = (self.left.start, Vec::new(), 0);
            let responses = reader.responses();
            // A record keeps its whole response in memory, which may be full of aborted ones.
            while bytes < BATCH_BYTES && reader.responses() < responses + 2 {
                let Some(found) = reader.next().await? else {
                    self.left.start = self.left.end;
                    break;
                };
                self.pass(found.record.offset.0, self.source_end);
                self.source_end += 1;
                bytes += size(&found.record);
                batch.push(found);
            }
            if writes {
                writer.write(&batch).await?;
            }
            on_batch(self.left.start.abs_diff(from));
        }
        self.has_gap |= reader.has_met_gap();
        self.is_restamped = writer.is_restamped;
        Ok(())
    }

    /// After the copy: sends a tombstone for each key whose own one is compacted away, or only counts them.
    pub(super) async fn send_deletions(&mut self, sides: &mut Sides, writes: bool) -> Result<u64> {
        let (place, producer) = (&self.place.clone(), producer_id(&sides.own.id, self.stop_offset));
        let has_proof = self.has_gap && self.lacks_only_deleted_keys(sides).await?;
        let (mut next, mut count) = (self.has_gap.then(|| DeletedKeys::first_pass(KEYS_BYTES)), 0);
        while let Some(mut pass) = next {
            let (own, source) = tokio::try_join!(sides.own.bounds(place), sides.source.bounds(place))?;
            ensure!(
                own.start <= self.stop_offset,
                "{}: records from after the stop were deleted here",
                subject(place)
            );
            let of_source = source.start..source.stable.min(self.source_end);
            for (side, offsets, is_source) in [
                (&mut sides.source, of_source, true),
                (&mut sides.own, own.start..self.left.end, false),
            ] {
                let mut reader = RecordReader::new(side, place, offsets);
                while let Some(found) = reader.next().await? {
                    if let Some(key) = &found.record.key {
                        pass.note(
                            key,
                            (is_source && found.record.value.is_some()).then_some(found.record.offset.0),
                        );
                    }
                }
            }
            // A newer record may have replaced a key's value. The run reports that the partition still gets records.
            if sides.own.bounds(place).await?.stable > self.left.end {
                break;
            }
            // Retention has removed a value below this log's start, whether or not a tombstone followed.
            let missing = pass.keys.len();
            pass.keys.retain(|_, offset| has_proof && *offset >= own.start);
            self.unproven_keys += missing - pass.keys.len();
            count += pass.keys.len() as u64;
            let mut writer = self.writer(&mut sides.source, place, producer);
            while writes && !pass.keys.is_empty() {
                let (mut batch, mut bytes, now) =
                    (Vec::new(), 0, TimestampMs(sides.own.brokers.connection().now_ms()?));
                while bytes < BATCH_BYTES
                    && let Some((key, _)) = pass.keys.pop_first()
                {
                    let tombstone = deletion(key, now)?;
                    bytes += size(&tombstone.record);
                    batch.push(tombstone);
                }
                writer.write(&batch).await?;
            }
            (self.source_end, next) = (writer.end, pass.next_pass());
        }
        Ok(count)
    }

    /// Without compaction a gap is a loss. A log that had diverged at its stop never got some of the source's keys.
    async fn lacks_only_deleted_keys(&self, sides: &mut Sides) -> Result<bool> {
        let mut last = Vec::new();
        for side in [&mut sides.own, &mut sides.source] {
            let from = side.bounds(&self.place).await?.start.max(self.stop_offset - 1);
            let batch = BatchReader::new(side, &self.place, from..self.stop_offset)
                .next()
                .await?;
            last.extend(batch.map(|batch| (batch.header.base_offset, batch.header.leader_epoch)));
        }
        Ok(last.first() == last.last() && sides.own.is_compacted(&self.place.0).await.unwrap_or(false))
    }

    fn writer<'a>(&self, source: &'a mut Side, place: &'a TopicPartition, producer: ProducerId) -> Writer<'a> {
        Writer {
            source,
            place,
            producer,
            first_copy: self.first_copy,
            end: self.source_end,
            is_restamped: false,
        }
    }

    /// Notes that the next record here, at `offset`, is at `source_offset` on the source.
    fn pass(&mut self, offset: i64, source_offset: i64) {
        self.commits.pass(offset, source_offset);
        self.is_shifted |= offset != source_offset;
        self.left.start = offset + 1;
    }

    /// Finds where the copies begin. Returns the offset of the source's first batch that is in their way.
    async fn other_write(&mut self, sides: &mut Sides, source: Bounds) -> Result<Option<i64>> {
        let mut search = CopySearch::new(&sides.own.id, self.stop_offset);
        let mut batches = BatchReader::new(
            &mut sides.source,
            &self.place,
            self.stop_offset.max(source.start)..source.end,
        );
        while let Some(batch) = batches.next().await? {
            if let Some(offset) = search.note(&batch) {
                return Ok(Some(offset));
            }
        }
        self.first_copy = search.first_copy(source.start..source.end);
        Ok(None)
    }

    /// Passes the records that the source has got. Returns false if it can't tell them.
    async fn pass_copied(&mut self, sides: &mut Sides, source: Bounds) -> Result<bool> {
        if bugs::is_planted(bugs::Bug::CopyBackForgetsEarlierRuns) {
            return Ok(true);
        }
        let (place, mut alignment) = (&self.place.clone(), Alignment::new(self.first_copy));
        let mut originals = RecordReader::new(&mut sides.own, place, self.left.clone());
        let mut copies = RecordReader::new(&mut sides.source, place, self.first_copy.max(source.start)..source.end);
        let (mut next_copy, mut unpaired) = (copies.next().await?, None);
        if self.left.start > self.stop_offset {
            unpaired = originals.next().await?;
            // After a purge, the first copies may have no originals.
            let Some(first) = &mut unpaired else { return Ok(true) };
            first.follows_gap = true;
        }
        while let Some(copy) = &next_copy {
            if is_deletion(&copy.record) {
                alignment.pass_deletion();
                next_copy = copies.next().await?;
                continue;
            }
            if unpaired.is_none() {
                unpaired = originals.next().await?;
            }
            let Some(own) = unpaired.take() else { return Ok(false) };
            let step = alignment.step(&own, copy);
            match step {
                Step::Pair | Step::CopyRemoved => self.pass(own.record.offset.0, copy.record.offset.0),
                Step::OriginalRemoved => unpaired = Some(own),
                Step::Differ => return Ok(false),
            }
            if step != Step::CopyRemoved {
                next_copy = copies.next().await?;
            }
        }
        self.has_gap = originals.has_met_gap();
        Ok(alignment.is_certain(source.end))
    }
}
