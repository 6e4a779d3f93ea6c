//! Turns the batches of one partition in one Fetch response into rows. This is the work that takes processor time.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::{anyhow, ensure};
use bytes::Bytes;
use http_server::Room;
use records::{AbortedFilter, Batch, Record, Records, Tail, batches};

use super::lane::Direction;
use super::scan::{Counting, Rules};
use super::sizes::{Unopened, records_in};
use crate::messages::readable::{Label, Readable};
use crate::messages::row::{Content, Excerpt, KEY_BYTES, Row, Standing};
use crate::messages::search::{Part, Survey, Unread};

/// The time for searching one batch with schemas. A few bytes of a record may decode to megabytes, and then fail.
const BATCH_TIME_MAX: Duration = Duration::from_secs(15);

/// What a leader has returned for one partition.
#[derive(Debug, Clone, Default)]
pub(super) struct Fetched {
    /// Batches. The last one may be cut off.
    pub(super) bytes: Bytes,
    /// The first offset and the producer id of each aborted transaction that overlaps the batches. `None` for
    /// `read_uncommitted`, which is used only above the last stable offset.
    pub(super) aborted: Option<Vec<(i64, i64)>>,
}

/// Fetched batches, of which the records in `offsets` are wanted.
#[derive(Debug)]
pub(super) struct Chunk {
    pub(super) partition: i32,
    pub(super) offsets: Range<i64>,
    pub(super) fetched: Fetched,
}

/// What a [`Chunk`] has held.
#[derive(Debug, Default)]
pub(super) struct Scanned {
    pub(super) partition: i32,
    /// The matches, in the direction of reading.
    pub(super) rows: Vec<Row>,
    /// The matches that have no row, with [`Counting::Only`].
    pub(super) counted: u64,
    /// The offset at which reading continues.
    pub(super) position: i64,
    /// Whether the scan has stopped before the end of the chunk.
    pub(super) is_cut: bool,
    /// No record further on has a better timestamp than this, if the partition's timestamps ascend.
    pub(super) frontier: Option<i64>,
    pub(super) records: u64,
    /// The size of the records after decompression.
    pub(super) bytes: u64,
    /// The first key or value that doesn't fit its schema or its chosen shape.
    pub(super) undecoded: Option<Label>,
    pub(super) unread: Unread,
}

impl Scanned {
    /// Decodes a record. What it grows by counts as decompressed bytes.
    fn decode(&mut self, record: Record, rules: &Rules) -> Readable {
        let readable = Readable::shown(record, rules.decoder.as_ref(), rules.show_as);
        self.bytes += readable.header_growth as u64;
        for part in [Part::Key, Part::Value] {
            if let Some((label, bytes)) = readable.label(part).zip(part.of(&readable.record)) {
                self.bytes += bytes.len().saturating_sub(label.size) as u64;
                if self.undecoded.is_none() && readable.is_unread(part) {
                    self.undecoded = Some(label.clone());
                }
            }
        }
        readable
    }

    /// Fills in what a page or a file has of a hit.
    fn add(&mut self, mut row: Row, record: &Record, rules: &Rules) {
        match &rules.sheet {
            Some(sheet) if sheet.is_full() => {}
            Some(sheet) => row.line = sheet.line(row.partition, record, &self.decode(record.clone(), rules)),
            None => {
                let readable = self.decode(record.clone(), rules);
                let cells = rules.columns.iter().map(|column| column.cell(&readable.record));
                row.cells = cells
                    .map(|cell| cell.map(|bytes| Excerpt::leading(&bytes, &[], KEY_BYTES)))
                    .collect();
                row.content = Ok(Content::of(&readable, &rules.filter));
            }
        }
        self.rows.push(row);
    }
}

impl Fetched {
    /// The batches with records, without transaction markers.
    pub(super) fn data_batches(&self) -> Vec<(Batch, Standing)> {
        let mut filter = AbortedFilter::new(self.aborted.as_deref().unwrap_or_default());
        let mut data = Vec::new();
        for batch in batches(&self.bytes, Tail::MayBeTruncated).flatten() {
            let header = batch.header;
            let is_aborted = filter.is_aborted(&batch).unwrap_or(false);
            if !header.is_control() && header.record_count > 0 {
                let standing = match &self.aborted {
                    None if header.is_transactional() => Standing::Undecided,
                    Some(_) if is_aborted => Standing::Aborted,
                    _ => Standing::Committed,
                };
                data.push((batch, standing));
            }
        }
        data
    }
}

impl Chunk {
    /// Scans until the chunk ends, `rows_max` records have matched, `bytes_max` bytes are decompressed, or a batch
    /// finds no `memory` now.
    pub(super) fn scan(&self, rules: &Rules, rows_max: usize, bytes_max: u64, memory: &Room) -> Scanned {
        let direction = rules.direction;
        let mut data = self.fetched.data_batches();
        if direction == Direction::Backward {
            data.reverse();
        }
        let mut scanned = Scanned {
            partition: self.partition,
            position: direction.near(&self.offsets),
            ..Scanned::default()
        };
        for (batch, standing) in data {
            let header = batch.header;
            let offsets = header.base_offset.0.max(self.offsets.start)..header.next_offset().0.min(self.offsets.end);
            let is_early = !header.understates_timestamps() && header.largest_timestamp().0 < *rules.times.start();
            if offsets.is_empty() || is_early || (standing == Standing::Aborted && !rules.shows_uncommitted) {
                continue;
            }
            let room = rows_max.saturating_sub(scanned.rows.len());
            if room == 0 || scanned.bytes >= bytes_max {
                scanned.is_cut = true;
                return scanned;
            }
            let records = match records_in(memory, &batch) {
                Ok(records) => Ok(records),
                Err(Unopened::Crowded) => {
                    scanned.is_cut = true;
                    return scanned;
                }
                Err(Unopened::TooLarge { bytes, reason }) => {
                    scanned.bytes += bytes as u64;
                    Err(anyhow!(reason))
                }
                Err(Unopened::Damaged(error)) => Err(error.into()),
            };
            let row = |offset, timestamp, content| Row {
                partition: self.partition,
                offset,
                timestamp,
                standing,
                content,
                cells: Vec::new(),
                line: None,
            };
            let before = scanned.position;
            scanned.position = direction.far(&offsets);
            scanned.frontier = Some(header.largest_timestamp().0);
            match records.and_then(|records| matches_in(&batch, records, &offsets, rules, room, &mut scanned)) {
                Ok(found) => {
                    if found.len() == room
                        && let Some((last, _)) = found.back()
                    {
                        scanned.position = direction.far(&(last.offset.0..last.offset.0 + 1));
                        scanned.frontier = Some(last.timestamp.0);
                        scanned.is_cut = true;
                    }
                    for (record, _) in found {
                        scanned.add(
                            row(record.offset.0, record.timestamp.0, Ok(Content::default())),
                            &record,
                            rules,
                        );
                    }
                }
                Err(error) => {
                    // The row stands at the far end of its batch, so a cursor before the row still includes the batch.
                    let offset = scanned.position.clamp(offsets.start, offsets.end - 1);
                    let (first, last) = (header.base_offset.0, header.last_offset().0);
                    let reason = format!("The batch with the offsets {first} to {last} can't be read: {error}");
                    scanned.rows.push(row(offset, header.max_timestamp.0, Err(reason)));
                }
            }
            let passed = scanned
                .position
                .abs_diff(before)
                .min(offsets.end.abs_diff(offsets.start));
            scanned.records += passed.min(header.record_count.unsigned_abs().into());
            if scanned.is_cut {
                return scanned;
            }
        }
        scanned.position = direction.far(&self.offsets);
        scanned
    }
}

/// The first `room` matches of a batch, in the direction of reading, each with what is unread before its offset. Adds
/// the decompressed size and what is unread to `scanned`.
fn matches_in(
    batch: &Batch,
    records: Records,
    offsets: &Range<i64>,
    rules: &Rules,
    room: usize,
    scanned: &mut Scanned,
) -> anyhow::Result<VecDeque<(Record, Unread)>> {
    let payload = records.remaining();
    scanned.bytes += payload.len() as u64;
    let mut found = VecDeque::new();
    let filter = &rules.filter;
    let Survey {
        unread,
        has_binary,
        has_schemas,
    } = filter.survey(&payload);
    // Field names, symbols and numbers aren't in the bytes of a record with a schema.
    let decodes = (has_schemas && rules.decoder.as_ref().is_some_and(|it| !it.lacks_registry()))
        || (rules.show_as.converts() && filter.is_search());
    let header = &batch.header;
    // A stray timestamp within the batch at worst adds its record to the unread ones.
    let is_whole = *offsets == (header.base_offset.0..header.next_offset().0)
        && rules.times.contains(&header.base_timestamp.0)
        && rules.times.contains(&header.max_timestamp.0);
    if !decodes && (is_whole || unread.is_empty()) && !filter.may_match(&payload, has_binary) {
        scanned.unread = scanned.unread + unread;
        return Ok(found);
    }
    let (counts, mut unread) = (decodes || !unread.is_empty(), Unread::default());
    let started = Instant::now();
    for record in records {
        let record = record?;
        if !offsets.contains(&record.offset.0) || !rules.times.contains(&record.timestamp.0) {
            continue;
        }
        ensure!(
            !decodes || started.elapsed() < BATCH_TIME_MAX,
            "decoding it takes over {BATCH_TIME_MAX:?}"
        );
        let readable = decodes.then(|| scanned.decode(record.clone(), rules));
        let (shown, before) = (readable.as_ref().map_or(&record, |it| &it.record), unread);
        if counts {
            unread = unread + filter.unread_in(shown);
        }
        if !filter.matches(shown) {
            continue;
        }
        if rules.counting == Counting::Only {
            scanned.counted += 1;
        } else if rules.direction == Direction::Backward {
            found.push_front((record, before));
            found.truncate(room);
        } else {
            found.push_back((record, before));
            if found.len() == room {
                break;
            }
        }
    }
    // The records beyond the last match of a full page are scanned again.
    if rules.direction == Direction::Backward
        && found.len() == room
        && let Some((_, before)) = found.back()
    {
        unread = unread - *before;
    }
    scanned.unread = scanned.unread + unread;
    Ok(found)
}
