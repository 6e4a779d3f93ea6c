//! Prints `.index` and `.timeindex` files, and compares each entry with the log.

use std::fs;
use std::io::Write;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use bytes::Buf as _;
use records::{Batch, NO_TIMESTAMP};

use super::segment::{Findings, Segment, base_offset};
use crate::toolkit::options::Options;

/// The contents of an index file. Each entry pairs an offset with a file position (`.index`) or a timestamp
/// (`.timeindex`).
struct Index<T> {
    base: i64,
    entries: Vec<(i64, T)>,
    has_partial_entry: bool,
}

impl<T> Index<T> {
    fn read(path: &Path, entry_bytes: usize, decode: fn(&[u8]) -> (i32, T)) -> Result<Self> {
        let base = base_offset(path)?;
        let bytes = fs::read(path)?;
        let entries = bytes.chunks_exact(entry_bytes).map(decode).enumerate();
        // Stop at the first relative offset of zero, unless it is in the first entry. Kafka preallocates the indexes of
        // an active segment, so their unused part is filled with zeroes.
        let entries = entries.take_while(|(at, (relative, _))| *at == 0 || *relative != 0);
        let entries = entries.map(|(_, (relative, value))| (base.saturating_add(relative.into()), value));
        Ok(Self {
            base,
            entries: entries.collect(),
            has_partial_entry: !bytes.len().is_multiple_of(entry_bytes),
        })
    }

    fn check_sanity(&self, path: &Path, out: &mut impl Write) -> Result<()> {
        let last = self.entries.last().map_or(self.base, |(offset, _)| *offset);
        ensure!(
            last >= self.base,
            "Corrupt index found: the last offset {last} is below the base offset"
        );
        ensure!(
            !self.has_partial_entry,
            "Corrupt index found: the file ends within an entry"
        );
        Ok(writeln!(out, "{} passed sanity check.", path.display())?)
    }
}

fn offset_index(path: &Path) -> Result<Index<u64>> {
    Index::read(path, 8, |mut entry| (entry.get_i32(), entry.get_u32().into()))
}

pub(super) fn dump_offsets(
    path: &Path,
    options: &Options,
    out: &mut impl Write,
    findings: &mut Findings,
) -> Result<()> {
    let index = offset_index(path)?;
    let segment = Segment::open(&path.with_extension("log"), None)?;
    if index.entries.is_empty() {
        return Ok(writeln!(out, "{} is empty.", path.display())?);
    }
    if options.has("index-sanity-check") {
        return index.check_sanity(path, out);
    }
    for (offset, position) in index.entries {
        let header = segment.header(position)?;
        let found = header
            .with_context(|| format!("the log has no whole batch at position {position}"))?
            .last_offset()
            .0;
        if found != offset {
            findings.add(
                "Mismatches in :",
                format!("  Index offset: {offset}, log offset: {found}"),
            );
        }
        if !options.has("verify-index-only") {
            writeln!(out, "offset: {offset} position: {position}")?;
        }
    }
    Ok(())
}

pub(super) fn dump_times(path: &Path, options: &Options, out: &mut impl Write, findings: &mut Findings) -> Result<()> {
    let index = Index::read(path, 12, |mut entry| {
        let timestamp = entry.get_i64();
        (entry.get_i32(), timestamp)
    })?;
    let segment = Segment::open(&path.with_extension("log"), None)?;
    let offsets = offset_index(&path.with_extension("index")).context("can't read the segment's .index file")?;
    if options.has("index-sanity-check") {
        if let [(_, first), .., (_, last)] = index.entries[..] {
            ensure!(
                first <= last,
                "Corrupt time index found: the last timestamp {last} is below the first"
            );
        }
        return index.check_sanity(path, out);
    }
    let mut previous = NO_TIMESTAMP.0;
    for (offset, timestamp) in index.entries {
        match batch_with(offset, &segment, &offsets)? {
            Some(batch) if batch.header.last_offset().0 == offset => {
                let mut largest = NO_TIMESTAMP.0;
                for record in batch.records()? {
                    largest = largest.max(record?.timestamp.0);
                }
                if largest != timestamp {
                    let line = format!("  Index timestamp: {timestamp}, log timestamp: {largest}");
                    findings.add("Found timestamp mismatch in :", line);
                }
                if previous >= timestamp {
                    let line = format!("  Index timestamp: {timestamp}, Previously indexed timestamp: {previous}");
                    findings.add("Found out of order timestamp in :", line);
                }
            }
            other => {
                let found = other.map_or(-1, |batch| batch.header.last_offset().0);
                let line = format!("Indexed offset: {offset}, found log offset: {found}");
                findings.add("The following indexed offsets are not found in :", line);
            }
        }
        if !options.has("verify-index-only") {
            writeln!(out, "timestamp: {timestamp} offset: {offset}")?;
        }
        previous = timestamp;
    }
    Ok(())
}

/// The first batch that ends at or after the offset.
fn batch_with(offset: i64, segment: &Segment, index: &Index<u64>) -> Result<Option<Batch>> {
    let before = index.entries.partition_point(|(indexed, _)| *indexed <= offset);
    let mut position = index.entries[..before].last().map_or(0, |(_, position)| *position);
    ensure!(
        position <= segment.size,
        "the indexed position {position} is after the log's end"
    );
    while let Some(header) = segment.header(position)? {
        if header.last_offset().0 >= offset {
            return segment.batch(position, &header).map(Some);
        }
        position += header.size_bytes() as u64;
    }
    Ok(None)
}
