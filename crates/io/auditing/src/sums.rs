//! Sums what repeats. Records that differ only in their time, client id and amounts share one sum.
//!
//! A sum is due when it has counted something, and has had no record in the current interval. So the first use is due
//! at once, and all later ones are due when the next interval begins. A flood makes two records for each sum at most.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use metadata::audit::{CLIENT_ID_BYTES_MAX, OTHERS};
use metadata::proto::{AuditKind, AuditRecord, AuditResource, Message as _};
use types::TimestampMs;

/// The memory of a sum beside its key.
const SUM_BYTES: usize = 192 + CLIENT_ID_BYTES_MAX;

/// What connections add to a sum without its lock.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    count: AtomicU64,
    bytes: AtomicU64,
}

impl Tally {
    #[inline]
    pub(crate) fn add(&self, bytes: u64) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.count.fetch_add(1, Ordering::Release);
    }
}

#[derive(Debug, Default)]
struct Sum {
    tally: Arc<Tally>,
    client_id: String,
    count: u64,
    bytes: u64,
    first_ms: i64,
    last_ms: i64,
    /// The interval of its last record.
    reported_in: Option<i64>,
}

impl Sum {
    fn add(&mut self, count: u64, bytes: u64, now: TimestampMs) {
        if self.count == 0 {
            self.first_ms = now.0;
        }
        self.last_ms = now.0;
        self.count = self.count.saturating_add(count);
        self.bytes = self.bytes.saturating_add(bytes);
    }
}

/// The sums of one kind, by their encoded records.
#[derive(Debug, Default)]
struct Table {
    sums: BTreeMap<Vec<u8>, Sum>,
    bytes: usize,
}

/// Each kind has its own limit, so a flood of denials hides no read.
#[derive(Debug, Default)]
pub(crate) struct Sums(BTreeMap<AuditKind, Table>);

impl Sums {
    /// Counts a bounded record. Returns its tally, unless it had to share a sum with others.
    pub(crate) fn add(&mut self, mut record: AuditRecord) -> Option<Arc<Tally>> {
        let (now, bytes) = (TimestampMs(take(&mut record.time_ms)), take(&mut record.bytes));
        let (mut client_id, limit) = (take(&mut record.client_id), bytes_max(record.kind()));
        record.start_ms = 0;
        let table = self.0.entry(record.kind()).or_default();
        let (mut key, mut is_own) = (record.encode_to_vec(), true);
        // A full table still tells the principals apart, within a quarter more memory.
        for (limit, principal) in [(limit, record.principal.as_str()), (limit + limit / 4, OTHERS)] {
            if table.bytes >= limit && !table.sums.contains_key(&key) {
                (key, is_own) = (others(&record, principal).encode_to_vec(), false);
                client_id.clear();
            }
        }
        let sum = table.sums.entry(key).or_insert_with_key(|key| {
            table.bytes += key.len() + SUM_BYTES;
            Sum::default()
        });
        if sum.count == 0 {
            sum.client_id = client_id;
        }
        sum.add(1, bytes, now);
        is_own.then(|| Arc::clone(&sum.tally))
    }

    /// Empties the tallies, and forgets the idle sums. Returns the time of the oldest use that has no record yet.
    pub(crate) fn collect(&mut self, now: TimestampMs, interval: i64) -> Option<i64> {
        for Table { sums, bytes } in self.0.values_mut() {
            sums.retain(|key, sum| {
                // This comes first, so that no connection adds to the tally after it was found empty.
                let is_held = Arc::get_mut(&mut sum.tally).is_none();
                if sum.tally.count.load(Ordering::Relaxed) > 0 {
                    let count = sum.tally.count.swap(0, Ordering::Acquire);
                    sum.add(count, sum.tally.bytes.swap(0, Ordering::Relaxed), now);
                }
                let is_kept = is_held || sum.count > 0 || sum.reported_in == Some(interval);
                if !is_kept {
                    *bytes -= key.len() + SUM_BYTES;
                }
                is_kept
            });
        }
        self.oldest_ms()
    }

    pub(crate) fn count(&self) -> usize {
        self.0.values().map(|table| table.sums.len()).sum()
    }

    pub(crate) fn oldest_ms(&self) -> Option<i64> {
        let all = self.0.values().flat_map(|table| table.sums.values());
        all.filter(|sum| sum.count > 0).map(|sum| sum.first_ms).min()
    }

    /// Makes every sum due.
    pub(crate) fn end_interval(&mut self) {
        let all = self.0.values_mut().flat_map(|table| table.sums.values_mut());
        all.for_each(|sum| sum.reported_in = None);
    }

    /// The records of the due sums. Those that the iterator doesn't reach stay due.
    pub(crate) fn take_due(&mut self, interval: i64) -> impl Iterator<Item = AuditRecord> {
        let all = self.0.values_mut().flat_map(|table| &mut table.sums);
        let due = all.filter(move |(_, sum)| sum.count > 0 && sum.reported_in != Some(interval));
        due.map(move |(key, sum)| {
            sum.reported_in = Some(interval);
            AuditRecord {
                client_id: sum.client_id.clone(),
                start_ms: sum.first_ms,
                time_ms: sum.last_ms,
                count: take(&mut sum.count),
                bytes: take(&mut sum.bytes),
                ..AuditRecord::decode(key.as_slice()).unwrap_or_default()
            }
        })
    }
}

/// A megabyte holds about 2,500 sums.
fn bytes_max(kind: AuditKind) -> usize {
    match kind {
        AuditKind::Read | AuditKind::Write => 4 << 20,
        AuditKind::Login | AuditKind::Use => 2 << 20,
        AuditKind::Denial | AuditKind::FailedLogin | AuditKind::Change | AuditKind::Gap => 256 << 10,
    }
}

/// The record for all that `principal` does beyond the limit.
fn others(record: &AuditRecord, principal: &str) -> AuditRecord {
    let any = |resource: &AuditResource| AuditResource::new(&resource.kind, OTHERS);
    AuditRecord {
        principal: principal.to_owned(),
        resources: record.resources.iter().map(any).collect(),
        ..AuditRecord::new(record.kind(), "Other", "more of this kind, too many to list one by one")
    }
}
