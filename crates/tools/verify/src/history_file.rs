//! The history file: one event per line as JSON, compressed by gzip.

use std::fs::File;
use std::io::{BufRead, BufReader, BufWriter, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result};
use flate2::Compression;
use flate2::bufread::MultiGzDecoder;
use flate2::write::GzEncoder;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The name of the file in the folder of `--out`.
pub(super) const HISTORY_FILE: &str = "history.jsonl.gz";

/// The first bytes of every gzip file.
const GZIP: [u8; 2] = [0x1f, 0x8b];

#[derive(Debug)]
pub(super) struct HistoryWriter {
    out: GzEncoder<BufWriter<File>>,
    line: Vec<u8>,
}

impl HistoryWriter {
    pub(super) fn create(path: &Path) -> Result<Self> {
        let file = File::create(path).with_context(|| format!("can't write {}", path.display()))?;
        Ok(Self {
            // Fast compression leaves more processor time to the clients.
            out: GzEncoder::new(BufWriter::new(file), Compression::fast()),
            line: Vec::new(),
        })
    }

    /// Appends an event as one line of JSON.
    pub(super) fn write(&mut self, entry: &impl Serialize) -> Result<()> {
        self.line.clear();
        serde_json::to_writer(&mut self.line, entry)?;
        self.line.push(b'\n');
        self.out.write_all(&self.line).context("can't write the history")
    }

    /// Writes the gzip trailer and flushes the file.
    pub(super) fn finish(self) -> Result<()> {
        let mut file = self.out.finish().context("can't write the history")?;
        file.flush().context("can't write the history")
    }
}

/// Passes each event of a history to `take`. The file may also be uncompressed.
pub(super) fn read_history<E: DeserializeOwned>(path: &Path, mut take: impl FnMut(&E) -> Result<()>) -> Result<()> {
    let file = File::open(path).with_context(|| format!("can't read {}", path.display()))?;
    let mut plain = BufReader::new(file);
    let compressed = plain
        .fill_buf()
        .with_context(|| format!("can't read {}", path.display()))?
        .starts_with(&GZIP);
    let lines: Box<dyn BufRead> = if compressed {
        Box::new(BufReader::new(MultiGzDecoder::new(plain)))
    } else {
        Box::new(plain)
    };
    for (at, line) in lines.lines().enumerate() {
        let place = || format!("{}, line {}", path.display(), at + 1);
        let line = line.with_context(place)?;
        if line.trim().is_empty() {
            continue;
        }
        let entry: E = serde_json::from_str(&line).with_context(place)?;
        take(&entry).with_context(place)?;
    }
    Ok(())
}
