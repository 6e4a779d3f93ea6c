//! The events of a run: a hash of all of them, and the last ones as text.

use std::collections::VecDeque;
use std::fmt::Write;
use std::sync::Arc;

use parking_lot::Mutex;

/// The default number of most recent events that are kept as text.
const KEPT: usize = 400;

#[derive(Debug, Default)]
struct Lines {
    hash: u64,
    count: u64,
    last: VecDeque<String>,
    kept: usize,
}

/// The event log of one run. Clones share it. The text stands before the events of this clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Trace(Arc<Mutex<Lines>>, String);

impl Trace {
    /// A trace that keeps the last `kept` events as text. With 0, it keeps [`KEPT`] events.
    pub(crate) fn keeping(kept: usize) -> Self {
        let trace = Self::default();
        trace.0.lock().kept = if kept == 0 { KEPT } else { kept };
        trace
    }

    /// The same log, for the events of one of several clusters.
    pub(crate) fn of_site(&self, name: &str) -> Self {
        Self(Arc::clone(&self.0), format!("{name}: "))
    }

    /// Adds an event to the hash and to the text.
    pub(crate) fn event(&self, at_ms: u64, what: std::fmt::Arguments<'_>) {
        let mut line = String::new();
        let _ = write!(line, "{at_ms:>7} {}{what}", self.1);
        tracing::info!("{line}");
        let mut lines = self.0.lock();
        lines.count += 1;
        lines.mix(line.as_bytes());
        if lines.last.len() >= lines.kept {
            lines.last.pop_front();
        }
        lines.last.push_back(line);
    }

    /// Adds numbers to the hash only. There are too many network messages to keep them as text.
    pub(crate) fn mix(&self, numbers: &[u64]) {
        let mut lines = self.0.lock();
        lines.count += 1;
        for number in numbers {
            lines.mix(&number.to_le_bytes());
        }
    }

    /// The hash so far.
    pub(crate) fn hash(&self) -> u64 {
        self.0.lock().hash
    }

    /// The number of events so far.
    pub(crate) fn count(&self) -> u64 {
        self.0.lock().count
    }

    /// The most recent events, as text.
    pub(crate) fn tail(&self) -> Vec<String> {
        self.0.lock().last.iter().cloned().collect()
    }
}

impl Lines {
    /// Adds bytes to the hash with FNV-1a. Unlike std's hasher, it gives the same result in every Rust version.
    fn mix(&mut self, bytes: &[u8]) {
        if self.hash == 0 {
            self.hash = 0xcbf2_9ce4_8422_2325;
        }
        for byte in bytes {
            self.hash = (self.hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }
}
