//! A fetch session: its partitions in the order in which they are read, and the offsets that were last sent to the
//! client.

use std::collections::{BTreeMap, HashMap};

use types::{ErrorCode, Offset};
use wire::FetchPartition;

use super::fetch_session_cache::{FetchTarget, PartitionRequest};

/// The state of a partition in a session.
#[derive(Debug, Clone, Copy)]
struct Cached {
    place: u64,
    wanted: PartitionRequest,
    /// The high watermark in the last response. -1 forces the partition into the next response.
    high_watermark: Offset,
    log_start_offset: Offset,
}

const UNTOLD: Offset = Offset(-1);

/// A fetch session. A partition that returned records moves to the end of the read order, so that a busy partition
/// doesn't starve the others.
#[derive(Debug)]
pub(crate) struct FetchSession {
    epoch: i32,
    by_ids: bool,
    order: BTreeMap<u64, FetchTarget>,
    cached: HashMap<FetchTarget, Cached>,
    next_place: u64,
}

impl FetchSession {
    /// Creates a session from a full fetch and its results.
    pub(crate) fn new(
        by_ids: bool,
        wanted: Vec<(FetchTarget, PartitionRequest)>,
        answers: &[(FetchTarget, FetchPartition)],
    ) -> Self {
        let mut session = Self {
            epoch: 1,
            by_ids,
            order: BTreeMap::new(),
            cached: HashMap::new(),
            next_place: 0,
        };
        session.add(wanted);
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
        self.add(named);
        for target in forgotten {
            if let Some(cached) = self.cached.remove(target) {
                self.order.remove(&cached.place);
            }
        }
    }

    /// The partitions to read, in order.
    pub(crate) fn partitions(&self) -> Vec<(FetchTarget, PartitionRequest)> {
        let cached = self
            .order
            .values()
            .filter_map(|target| self.cached.get(target).map(|cached| (target, cached)));
        cached.map(|(target, cached)| (target.clone(), cached.wanted)).collect()
    }

    /// Removes from `answers` the partitions that haven't changed since the client's last response.
    pub(crate) fn keep_changed(&mut self, answers: &mut Vec<(FetchTarget, FetchPartition)>) {
        answers.retain(|(target, answer)| self.tell(target, answer));
    }

    fn add(&mut self, named: Vec<(FetchTarget, PartitionRequest)>) {
        for (target, wanted) in named {
            if let Some(cached) = self.cached.get_mut(&target) {
                cached.wanted = wanted;
                continue;
            }
            let place = self.place_at_end(target.clone());
            let cached = Cached {
                place,
                wanted,
                high_watermark: UNTOLD,
                log_start_offset: UNTOLD,
            };
            self.cached.insert(target, cached);
        }
    }

    fn place_at_end(&mut self, target: FetchTarget) -> u64 {
        let place = self.next_place;
        self.next_place += 1;
        self.order.insert(place, target);
        place
    }

    /// Remembers the offsets in a partition's fetch result. Returns whether the response must include the partition.
    fn tell(&mut self, target: &FetchTarget, answer: &FetchPartition) -> bool {
        let Some(cached) = self.cached.get_mut(target) else {
            return true;
        };
        let failed = answer.error != ErrorCode::None;
        let new = failed
            || !answer.records.is_empty()
            || answer.diverging_epoch.is_some()
            || answer.preferred_read_replica.is_some()
            || cached.high_watermark != answer.high_watermark
            || cached.log_start_offset != answer.log_start_offset;
        cached.high_watermark = if failed { UNTOLD } else { answer.high_watermark };
        cached.log_start_offset = answer.log_start_offset;
        if !answer.records.is_empty() {
            let place = cached.place;
            self.order.remove(&place);
            let place = self.place_at_end(target.clone());
            if let Some(cached) = self.cached.get_mut(target) {
                cached.place = place;
            }
        }
        new
    }
}
