//! A fetch session: its partitions in the order in which they are read, and the offsets that were last sent to the
//! client.
//!
//! A fetch reads only the partitions that are *due*. A partition stops being due when a response has found its consumer at the end.
//! Its [`Watch`] stays registered, and makes it due again at its next change. So an idle partition costs nothing.
//!
//! SESSION-5: all partitions are due if the [`Outlook`] has changed, and at least once in [`SCAN_INTERVAL`]. That finds the
//! changes which no partition reports, such as those of permissions or of the nearest replica.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use partition::IsolationLevel;
use replicas::{ReadWaiter, Watch};
use tokio::time::Instant;
use types::{ErrorCode, MetadataOffset, Offset};
use wire::FetchPartition;

use super::fetch_session_cache::{FetchTarget, PartitionRequest};

/// See SESSION-5.
const SCAN_INTERVAL: Duration = Duration::from_secs(1);
const UNTOLD: Offset = Offset(-1);

/// What the results of all partitions depend on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Outlook {
    pub(crate) connection: u64,
    pub(crate) metadata: MetadataOffset,
    pub(crate) isolation: IsolationLevel,
}

/// A partition that a fetch reads.
#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) target: FetchTarget,
    pub(crate) wanted: PartitionRequest,
    pub(crate) watch: Watch,
    /// Set if the latest read found the consumer at the end, and nothing else to report.
    pub(crate) quiet: Option<Quiet>,
}

/// The offsets of a partition without records for its consumer.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Quiet {
    pub(crate) high_watermark: Offset,
    pub(crate) last_stable_offset: Offset,
    pub(crate) log_start_offset: Offset,
}

/// The state of a partition in a session.
#[derive(Debug)]
struct Cached {
    target: FetchTarget,
    place: u64,
    wanted: PartitionRequest,
    watch: Watch,
    /// The high watermark in the last response. -1 forces the partition into the next response.
    high_watermark: Offset,
    log_start_offset: Offset,
}

/// A fetch session. A partition that returned records moves to the end of the read order, so that a busy partition
/// doesn't starve the others.
#[derive(Debug)]
pub(crate) struct FetchSession {
    epoch: i32,
    by_ids: bool,
    /// By the keys of their watches.
    cached: BTreeMap<u64, Cached>,
    keys: HashMap<FetchTarget, u64>,
    due: BTreeSet<u64>,
    next_place: u64,
    scanned: Option<(Instant, Outlook)>,
    pub(crate) waiter: ReadWaiter,
    /// Whether it has ever read from a follower.
    pub(crate) follows: bool,
}

impl FetchSession {
    /// Creates a session from a full fetch and its results.
    pub(crate) fn new(by_ids: bool, asked: Vec<Asked>, answers: &[(FetchTarget, FetchPartition)]) -> Self {
        let mut session = Self {
            epoch: 1,
            by_ids,
            cached: BTreeMap::new(),
            keys: HashMap::new(),
            due: BTreeSet::new(),
            next_place: 0,
            scanned: None,
            waiter: ReadWaiter::default(),
            follows: false,
        };
        for Asked { target, wanted, .. } in asked {
            session.add(target, wanted);
        }
        for (target, answer) in answers {
            session.tell(target, answer);
        }
        session
    }

    /// The session epoch that the client's next Fetch request must have.
    pub(crate) fn epoch(&self) -> i32 {
        self.epoch
    }

    /// Whether the session's requests identify topics by id.
    pub(crate) fn by_ids(&self) -> bool {
        self.by_ids
    }

    pub(crate) fn len(&self) -> usize {
        self.cached.len()
    }

    /// Applies an incremental fetch request. Adds or updates the partitions in `named`, removes those in `forgotten`,
    /// and increments the session epoch.
    pub(crate) fn update(&mut self, named: Vec<(FetchTarget, PartitionRequest)>, forgotten: &[FetchTarget]) {
        self.epoch = if self.epoch == i32::MAX { 1 } else { self.epoch + 1 };
        for (target, wanted) in named {
            self.add(target, wanted);
        }
        for key in forgotten.iter().filter_map(|target| self.keys.remove(target)) {
            self.cached.remove(&key);
            self.due.remove(&key);
        }
    }

    /// Makes all partitions due if SESSION-5 asks for it. Returns whether it did.
    pub(crate) fn scan_if_due(&mut self, outlook: Outlook, now: Instant) -> bool {
        let is_due = (self.scanned).is_none_or(|(at, seen)| seen != outlook || now >= at + SCAN_INTERVAL);
        if is_due {
            self.scanned = Some((now, outlook));
            self.due = self.cached.keys().copied().collect();
        }
        is_due
    }

    /// The partitions to read, in order. There is at least one, which can carry a notice (DEPART-1), unless the session is empty.
    pub(crate) fn due(&mut self) -> Vec<Asked> {
        let changed = self.waiter.take_changed().into_iter();
        self.due.extend(changed.filter(|key| self.cached.contains_key(key)));
        if self.due.is_empty() {
            self.due.extend(self.cached.keys().next());
        }
        self.in_order(self.due.iter().copied())
    }

    /// The partitions that have become due while a fetch was waiting. `all` makes every partition due.
    pub(crate) fn newly_due(&mut self, all: bool) -> Vec<Asked> {
        let mut keys = self.waiter.take_changed();
        if all {
            keys = self.cached.keys().copied().collect();
        }
        keys.retain(|key| self.cached.contains_key(key) && self.due.insert(*key));
        self.in_order(keys.into_iter())
    }

    /// Ends the fetch that has raised the epoch to `epoch`. Removes from `answers` the partitions that haven't changed since the
    /// client's last response.
    pub(crate) fn finish(&mut self, epoch: i32, read: &[Asked], answers: &mut Vec<(FetchTarget, FetchPartition)>) {
        // A later fetch on another connection may have made them due again.
        if epoch == self.epoch {
            for asked in read.iter().filter(|asked| asked.quiet.is_some()) {
                self.due.remove(&asked.watch.key());
            }
        }
        answers.retain(|(target, answer)| self.tell(target, answer));
    }

    fn in_order(&self, keys: impl Iterator<Item = u64>) -> Vec<Asked> {
        let mut cached = Vec::from_iter(keys.filter_map(|key| self.cached.get(&key)));
        cached.sort_unstable_by_key(|cached| cached.place);
        let asked = cached.into_iter().map(|cached| Asked {
            target: cached.target.clone(),
            wanted: cached.wanted,
            watch: cached.watch.clone(),
            quiet: None,
        });
        asked.collect()
    }

    fn add(&mut self, target: FetchTarget, wanted: PartitionRequest) {
        let key = *self.keys.entry(target.clone()).or_insert(self.next_place);
        self.next_place += 1;
        let cached = self.cached.entry(key).or_insert_with(|| Cached {
            target,
            place: key,
            wanted,
            watch: self.waiter.watch(key),
            high_watermark: UNTOLD,
            log_start_offset: UNTOLD,
        });
        cached.wanted = wanted;
        self.due.insert(key);
    }

    /// Remembers the offsets in a partition's fetch result. Returns whether the response must include the partition.
    fn tell(&mut self, target: &FetchTarget, answer: &FetchPartition) -> bool {
        let Some(cached) = self.keys.get(target).and_then(|key| self.cached.get_mut(key)) else {
            return true;
        };
        let (failed, has_records) = (answer.error != ErrorCode::None, answer.records_bytes() > 0);
        let new = failed
            || has_records
            || answer.diverging_epoch.is_some()
            || answer.preferred_read_replica.is_some()
            || cached.high_watermark != answer.high_watermark
            || cached.log_start_offset != answer.log_start_offset;
        cached.high_watermark = if failed { UNTOLD } else { answer.high_watermark };
        cached.log_start_offset = answer.log_start_offset;
        if failed {
            self.due.insert(cached.watch.key());
        }
        if has_records {
            cached.place = self.next_place;
            self.next_place += 1;
        }
        new
    }
}
