//! What a node has seen, and the controller doesn't have yet.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use metadata::proto::AuditRecord;
use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::timeout;
use types::Clock;

use crate::sums::{Sums, Tally};

/// The most changes that wait for a controller. A gap stands for further ones.
pub(crate) const CHANGES_MAX: usize = 10_000;
/// It keeps a report below 1.5 MiB.
const REPORT_RECORDS_MAX: usize = 500;
/// How long the answer to a change waits for its record. That is longer than an election of a controller.
const CHANGE_WAIT: Duration = Duration::from_secs(2);
/// How long a stop waits for the last report.
const CLOSE_WAIT: Duration = Duration::from_secs(1);
/// The longest time for which a use after a pause waits for its report. A new sum doesn't wait.
const TICK: Duration = Duration::from_secs(1);

/// A node's records. The default is off, and collects nothing.
#[derive(Debug, Default)]
pub struct Collector {
    settings: Option<Settings>,
    state: Mutex<State>,
    has_news: Notify,
    stored: watch::Sender<Progress>,
}

#[derive(Debug)]
struct Settings {
    clock: Arc<dyn Clock>,
    interval_ms: i64,
}

#[derive(Debug, Default)]
struct State {
    sums: Sums,
    changes: VecDeque<AuditRecord>,
    /// The number of changes that were ever queued.
    queued: u64,
    dropped: u64,
    dropped_since_ms: i64,
    /// The interval of the last report.
    reported_in: Option<i64>,
    is_closing: bool,
}

#[derive(Debug, Clone, Copy, Default)]
struct Progress {
    changes: u64,
    is_closed: bool,
}

/// Records for the controller.
#[derive(Debug)]
#[must_use]
pub struct Report {
    /// They are bounded, and have their times.
    pub records: Vec<AuditRecord>,
    /// With this report, the node has reported all that it saw before this time.
    pub complete_ms: i64,
    /// The node stops, and has nothing more to report.
    pub is_last: bool,
    changes: u64,
}

impl Collector {
    /// A collector that sums over `interval`.
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, interval: Duration) -> Self {
        let interval_ms = i64::try_from(interval.as_millis()).unwrap_or(i64::MAX).max(1);
        Self {
            settings: Some(Settings { clock, interval_ms }),
            ..Self::default()
        }
    }

    /// Whether this node reports to the audit trail.
    #[inline]
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.settings.is_some()
    }

    /// Counts a login or a denial.
    pub fn count(&self, record: impl FnOnce() -> AuditRecord) {
        self.tally(record);
    }

    pub(crate) fn tally(&self, record: impl FnOnce() -> AuditRecord) -> Option<Arc<Tally>> {
        let now = self.settings.as_ref()?.clock.now();
        let record = record().at(now);
        let sums = &mut self.state.lock().sums;
        let (known, tally) = (sums.count(), sums.add(record));
        if sums.count() > known {
            self.has_news.notify_one();
        }
        tally
    }

    /// Queues the record of a change that the controller doesn't see.
    pub fn change(&self, record: AuditRecord) {
        let Some(settings) = &self.settings else { return };
        let (record, mut state) = (record.at(settings.clock.now()), self.state.lock());
        if state.changes.len() < CHANGES_MAX {
            state.changes.push_back(record);
            state.queued += 1;
        } else {
            if state.dropped == 0 {
                state.dropped_since_ms = record.time_ms;
            }
            state.dropped += 1;
        }
        self.has_news.notify_one();
    }

    /// Waits until the controller has the queued changes (AUDITING-1). Without a controller, the wait ends early.
    pub async fn recorded(&self) {
        let queued = self.state.lock().queued;
        let mut stored = self.stored.subscribe();
        let _ = timeout(CHANGE_WAIT, stored.wait_for(|stored| stored.changes >= queued)).await;
    }

    /// Reports all sums now. If the whole cluster stops, the last report may find no controller.
    pub fn prepare_close(&self) {
        self.state.lock().sums.end_interval();
        self.has_news.notify_one();
    }

    /// Waits a short time for the last report. Call it when no client is served any more.
    pub async fn close(&self) {
        if self.is_on() {
            self.state.lock().is_closing = true;
            self.has_news.notify_one();
            let mut stored = self.stored.subscribe();
            let _ = timeout(CLOSE_WAIT, stored.wait_for(|stored| stored.is_closed)).await;
        }
    }

    /// Waits until a report may be due.
    pub async fn news(&self) {
        let _ = timeout(TICK, self.has_news.notified()).await;
    }

    /// Gives the latest uses their time. Call it while a report waits for a controller.
    pub fn tick(&self) {
        if let Some(Settings { clock, interval_ms }) = &self.settings {
            let now = clock.now();
            self.state.lock().sums.collect(now, now.0.div_euclid(*interval_ms));
        }
    }

    /// Takes what is due. Each interval has a report, also an empty one, so that a later gap doesn't begin too early.
    pub fn take_report(&self, with_sums: bool) -> Option<Report> {
        let Settings { clock, interval_ms } = self.settings.as_ref()?;
        let (now, state) = (clock.now(), &mut *self.state.lock());
        let interval = now.0.div_euclid(*interval_ms);
        let has_sums = state.sums.collect(now, interval).is_some();
        let count = state.changes.len().min(REPORT_RECORDS_MAX);
        let mut records: Vec<AuditRecord> = state.changes.drain(..count).collect();
        if state.dropped > 0 {
            let dropped = take(&mut state.dropped);
            let text = format!("{dropped} changes have no record, because no controller took them in time");
            records.push(AuditRecord::gap(state.dropped_since_ms, text).at(now));
        }
        if state.is_closing {
            state.sums.end_interval();
        }
        if has_sums && (with_sums || state.is_closing) {
            records.extend(state.sums.take_due(interval).take(REPORT_RECORDS_MAX - count));
        }
        let is_repeated = state.reported_in.replace(interval) == Some(interval);
        if records.is_empty() && is_repeated && !state.is_closing {
            return None;
        }
        if records.len() >= REPORT_RECORDS_MAX {
            self.has_news.notify_one();
        }
        records.sort_by_key(|record| record.time_ms);
        let oldest_change = state.changes.front().map(|change| change.time_ms);
        let oldest = state.sums.oldest_ms().into_iter().chain(oldest_change).min();
        Some(Report {
            records,
            complete_ms: oldest.unwrap_or(now.0),
            is_last: state.is_closing && oldest.is_none(),
            changes: state.queued - state.changes.len() as u64,
        })
    }

    /// Releases the answers that wait for this report.
    pub fn on_stored(&self, report: &Report) {
        self.stored.send_replace(Progress {
            changes: report.changes,
            is_closed: report.is_last,
        });
    }
}
