//! A registered schema that is parsed at its first use, within the memory for schemas.
//!
//! A check never waits for that memory. Without it, the producer gets a retriable error, and the next check first
//! drops the parsed schemas that were unused for longest (`known`).

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use schema::framing::Payload;
use schema::{Misfit, Schema};
use schema_check::Registered;
use subjects::Found;

/// The check of a record up to this size takes less than a megabyte, and isn't counted.
const SMALL_RECORD_BYTES: usize = 2 << 10;

/// The memory for parsed schemas, with their compiled patterns, and for the JSON records that are being checked.
#[derive(Debug, Default)]
pub(super) struct ParsedMemory {
    pub(super) size_bytes: AtomicUsize,
    pub(super) used_bytes: AtomicUsize,
    /// The largest claim that was refused because of the others.
    pub(super) wanted_bytes: AtomicUsize,
}

/// A part of the memory. Dropping it returns the bytes.
#[derive(Debug)]
struct Claim {
    memory: Arc<ParsedMemory>,
    bytes: AtomicUsize,
}

impl Claim {
    fn new(memory: &Arc<ParsedMemory>) -> Self {
        Self {
            memory: Arc::clone(memory),
            bytes: AtomicUsize::new(0),
        }
    }

    fn resize(&self, bytes: usize) -> bool {
        let (before, size_bytes) = (self.bytes.load(Relaxed), self.memory.size_bytes.load(Relaxed));
        let resized = |used: usize| Some(used - before + bytes).filter(|used| bytes <= before || *used <= size_bytes);
        let is_granted = self.memory.used_bytes.try_update(Relaxed, Relaxed, resized).is_ok();
        if is_granted {
            self.bytes.store(bytes, Relaxed);
        } else if bytes <= size_bytes {
            self.memory.wanted_bytes.fetch_max(bytes, Relaxed);
        }
        is_granted
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.resize(0);
    }
}

/// A schema, which is parsed at its first use on a check thread.
#[derive(Debug)]
pub(super) struct Known {
    /// Its subjects are sorted.
    pub(super) found: Found,
    parsed: OnceLock<Option<Arc<dyn Schema>>>,
    claim: Claim,
    /// What the last parse was refused, so that the next one starts only with that much. A parse holds the lock.
    refused_bytes: Mutex<usize>,
}

impl Known {
    pub(super) fn new(found: Found, memory: &Arc<ParsedMemory>) -> Arc<Self> {
        Arc::new(Self {
            found,
            parsed: OnceLock::new(),
            claim: Claim::new(memory),
            refused_bytes: Mutex::default(),
        })
    }

    pub(super) fn parsed_bytes(&self) -> usize {
        self.claim.bytes.load(Relaxed)
    }

    fn parse(&self) {
        let mut refused_bytes = self.refused_bytes.lock();
        if self.parsed.get().is_some() || !self.claim.resize(*refused_bytes) {
            return;
        }
        let refused = std::cell::Cell::new(0);
        let parsed = self.found.parse(&|bytes| {
            refused.set(if self.claim.resize(bytes) { 0 } else { bytes });
            refused.get() == 0
        });
        *refused_bytes = refused.get();
        if let Err(error) = &parsed {
            tracing::warn!(id = self.found.id, ?error, "a stored schema can't be parsed");
            self.claim.resize(0);
        }
        if *refused_bytes == 0 {
            self.parsed.get_or_init(|| parsed.ok());
        }
    }
}

impl Registered for Known {
    fn is_version_of(&self, subject: &str) -> bool {
        self.found
            .subjects
            .binary_search_by(|own| own.as_str().cmp(subject))
            .is_ok()
    }

    fn schema(&self) -> Option<&dyn Schema> {
        if self.parsed.get().is_none() {
            self.parse();
        }
        self.parsed.get()?.as_deref()
    }

    fn check(&self, payload: Payload<'_>) -> Option<Result<(), Misfit>> {
        let schema = self.schema()?;
        let is_small = payload.bytes.len() <= SMALL_RECORD_BYTES;
        let bytes = if is_small { 0 } else { schema.check_bytes(payload) };
        if bytes == 0 {
            return Some(schema.check(payload));
        }
        let size_bytes = self.claim.memory.size_bytes.load(Relaxed);
        let bytes_max = size_bytes.saturating_sub(self.parsed_bytes());
        if bytes > bytes_max {
            return Some(Err(Misfit {
                field: String::new(),
                problem: format!(
                    "its check needs {bytes} bytes of memory, and may have {bytes_max}; raise klamm.memory.limit.bytes"
                ),
            }));
        }
        let claim = Claim::new(&self.claim.memory);
        claim.resize(bytes).then(|| schema.check(payload))
    }
}
