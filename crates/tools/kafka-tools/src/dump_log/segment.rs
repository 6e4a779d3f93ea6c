//! Reads the batches of a `.log` file by position, and collects the problems found in a segment's files.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use bytes::Buf as _;
use records::{BATCH_HEADER_BYTES, Batch, BatchHeader, LOG_OVERHEAD_BYTES};
use terminal::output::note;

/// The size of a batch header up to and including the magic byte. Kafka stops reading a log file when at most this many
/// bytes remain.
const UP_TO_MAGIC_BYTES: u64 = 17;

/// Parses the segment's base offset from the file name.
pub(super) fn base_offset(path: &Path) -> Result<i64> {
    let offset = path
        .file_name()
        .and_then(|name| name.to_str()?.split('.').next()?.parse().ok());
    offset.context("the file's name must start with its base offset, as in 00000000000000000000.log")
}

/// An open `.log` file. Bytes that are appended after it was opened are ignored.
#[derive(Debug)]
pub(super) struct Segment {
    file: File,
    pub(super) size: u64,
}

impl Segment {
    pub(super) fn open(path: &Path, max_bytes: Option<u64>) -> Result<Self> {
        let metadata = path.metadata().context("can't open the segment's .log file")?;
        ensure!(metadata.is_file(), "the log isn't a regular file");
        Ok(Self {
            file: File::open(path)?,
            size: metadata.len().min(max_bytes.unwrap_or(u64::MAX)),
        })
    }

    /// Reads the batch header at `position`. Returns `None` if the file doesn't hold a complete batch there.
    pub(super) fn header(&self, position: u64) -> Result<Option<BatchHeader>> {
        let left = self.size.saturating_sub(position);
        if left <= UP_TO_MAGIC_BYTES {
            return Ok(None);
        }
        let bytes = self.read(position, left.min(BATCH_HEADER_BYTES as u64) as usize)?;
        let length = (&bytes[size_of::<i64>()..]).get_i32();
        if u64::try_from(length).is_ok_and(|length| length + LOG_OVERHEAD_BYTES as u64 > left) {
            return Ok(None);
        }
        BatchHeader::parse(&bytes)
            .map(Some)
            .with_context(|| format!("no valid batch at position {position}"))
    }

    pub(super) fn batch(&self, position: u64, header: &BatchHeader) -> Result<Batch> {
        Ok(Batch::parse(&self.read(position, header.size_bytes())?.into())?)
    }

    fn read(&self, position: u64, size: usize) -> Result<Vec<u8>> {
        let mut bytes = vec![0; size];
        self.file.read_exact_at(&mut bytes, position)?;
        Ok(bytes)
    }
}

/// The problems found in one file, grouped by the heading that they are printed under. As in Kafka, the problems are
/// printed to standard error and don't change the exit code.
#[derive(Debug, Default)]
pub(super) struct Findings(BTreeMap<&'static str, Vec<String>>);

impl Findings {
    pub(super) fn add(&mut self, heading: &'static str, line: String) {
        self.0.entry(heading).or_default().push(line);
    }

    pub(super) fn print(self, path: &Path) {
        let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        for (heading, lines) in self.0 {
            note(&format!("{heading}{}\n{}", path.display(), lines.join("\n")));
        }
    }
}

/// Formats a number like Java's `OptionalLong.toString`.
pub(super) fn optional_long(number: Option<i64>) -> String {
    number.map_or_else(
        || "OptionalLong.empty".to_owned(),
        |number| format!("OptionalLong[{number}]"),
    )
}
