//! `check --records`: reads the offsets that both clusters have, and compares them.

use std::ops::Range;

use anyhow::Result;
use mirror::LastValues;
use serde::Serialize;
use types::ErrorCode;

use super::log_reader::{BatchReader, RecordReader};
use super::side::{Sides, subject};
use super::{Finding, MirrorStatus, Severity, State, bytes_text};
use crate::error_advice::is_refused_with;
use crate::groups::TopicPartition;
use crate::notices::Gauge;

/// The keys of one pass over a compacted partition. Each takes 57 bytes in the table.
const KEYS_MAX: usize = 800_000;
/// How often retention may overtake the comparison of one partition.
const RESTARTS_MAX: usize = 10;

/// What was compared.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Compared {
    /// The partitions that are the same in both clusters.
    pub partitions: usize,
    /// Those of them that are compacted to different degrees, and have the same last value for each key.
    pub by_last_value: usize,
    /// The size of the batches with the same bytes.
    pub bytes: u64,
}

struct Comparison<'a> {
    sides: &'a mut Sides,
    compared: Compared,
    bytes_expected: u64,
    progress: &'a mut dyn Gauge,
}

/// Compares the mirror's partitions one after the other, and adds a finding for each that differs.
pub async fn compare_records(
    sides: &mut Sides,
    mirror: &MirrorStatus,
    findings: &mut Vec<Finding>,
    progress: &mut dyn Gauge,
) -> Result<Compared> {
    progress.start();
    let mut comparison = Comparison {
        sides,
        compared: Compared::default(),
        bytes_expected: mirror.totals.bytes_copied.max(1),
        progress,
    };
    for topic in &mirror.topics {
        for index in 0..topic.partition_count.cast_signed() {
            let (place, stop) = ((topic.name.clone(), index), topic.stop_offset(index));
            let is_stopped = topic.state == State::Stopped;
            let skipped = |severity: Severity, why| Finding {
                is_unchecked: severity > Severity::Note,
                ..Finding::new(
                    severity,
                    subject(&place),
                    format!("its records weren't compared: {why}"),
                    "",
                )
            };
            if !comparison.sides.source.has(&place) {
                let is_new = is_stopped && stop.is_none();
                findings.push(skipped(
                    if is_new { Severity::Note } else { Severity::Blocking },
                    "the source doesn't show it to this command",
                ));
            } else if is_stopped && stop.is_none() {
                findings.push(skipped(Severity::Waiting, "no leader tells its stop offset"));
            } else if let Some(text) = comparison.partition(&place, stop.unwrap_or(i64::MAX)).await? {
                let hint = "read both sides there with `klamm consume` and `klamm consume -b SOURCE:PORT`. \
                            After `klamm erase` on one side, run it on the other. Before its stop, a topic that you delete here is copied again";
                findings.push(Finding::new(Severity::Blocking, subject(&place), text, hint));
            } else {
                comparison.compared.partitions += 1;
            }
        }
    }
    comparison.progress.finish();
    Ok(comparison.compared)
}

/// The offsets of a batch without records.
fn emptied(batch: &records::Batch) -> Option<Range<i64>> {
    let header = &batch.header;
    (header.record_count == 0).then(|| header.base_offset.0..header.next_offset().0)
}

impl Comparison<'_> {
    /// The difference below the offset `limit`, if there is one.
    async fn partition(&mut self, place: &TopicPartition, limit: i64) -> Result<Option<String>> {
        for _ in 0..RESTARTS_MAX {
            match self.attempt(place, limit).await {
                Err(error) if is_refused_with(&error, ErrorCode::OffsetOutOfRange) => {}
                result => return result,
            }
        }
        self.attempt(place, limit).await
    }

    async fn attempt(&mut self, place: &TopicPartition, limit: i64) -> Result<Option<String>> {
        let (own, source) = tokio::try_join!(self.sides.own.bounds(place), self.sides.source.bounds(place))?;
        let start = own.start.max(source.start);
        let Some(offset) = self.batches(place, start..own.end.min(source.end).min(limit)).await? else {
            return Ok(None);
        };
        if !self.sides.own.is_compacted(&place.0).await? {
            return Ok(Some(format!("the batch at offset {offset} differs from the source's")));
        }
        let found = self
            .last_values(place, start..own.stable.min(source.stable).min(limit))
            .await?;
        self.compared.by_last_value += usize::from(found.is_none());
        Ok(found.map(|offset| format!("the key at offset {offset} has another last value than on the source")))
    }

    /// The offset of the first batch that differs.
    async fn batches(&mut self, place: &TopicPartition, range: Range<i64>) -> Result<Option<i64>> {
        let mut own = BatchReader::new(&mut self.sides.own, place, range.clone());
        let mut source = BatchReader::new(&mut self.sides.source, place, range);
        loop {
            match tokio::try_join!(own.next(), source.next())? {
                (Some(own), Some(source)) if own.bytes == source.bytes => self.compared.bytes += own.bytes.len() as u64,
                // A batch that `klamm erase` has emptied keeps a timestamp that depends on the order of the requests.
                (Some(own), Some(source)) if emptied(&own).is_some_and(|own| Some(own) == emptied(&source)) => {}
                (own, source) => return Ok(own.iter().chain(&source).map(|batch| batch.header.base_offset.0).min()),
            }
            let bytes = self.compared.bytes;
            self.progress
                .advance((bytes as f64 / self.bytes_expected as f64).min(1.0), bytes, &|rate| {
                    format!("{} compared, {}/s", bytes_text(bytes), bytes_text(rate as u64))
                });
        }
    }

    async fn last_values(&mut self, place: &TopicPartition, range: Range<i64>) -> Result<Option<i64>> {
        let mut next = Some(LastValues::first_pass(KEYS_MAX));
        while let Some(mut pass) = next {
            for (log, side) in [&mut self.sides.own, &mut self.sides.source].into_iter().enumerate() {
                let mut reader = RecordReader::new(side, place, range.clone());
                while let Some(found) = reader.next().await? {
                    pass.note(log, &found.record);
                }
            }
            for side in [&mut self.sides.own, &mut self.sides.source] {
                let end = if pass.difference().is_some() {
                    side.bounds(place).await?.stable
                } else {
                    range.end
                };
                let mut reader = RecordReader::new(side, place, range.end..end);
                while let Some(found) = reader.next().await? {
                    pass.excuse(&found.record);
                }
            }
            if let Some(offset) = pass.difference() {
                return Ok(Some(offset));
            }
            next = pass.next_pass();
        }
        Ok(None)
    }
}
