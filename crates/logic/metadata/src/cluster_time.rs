//! The cluster's time, as one node derives it from the wall clocks of all nodes (the promise TIME).
//!
//! - WALL-1: the cluster's time is the median of the clocks. A node whose clock differs uses that time instead.
//! - WALL-2: an agreed time runs on by the monotonic clock. It jumps only after most clocks have shown the jump twice.
//!   So two clocks that are wrong one after the other never count as a majority.
//! - WALL-3: in doubt between two times, a node stores the later one, and lets things expire by the earlier one.
//! - WALL-4: nothing expires by age before a second clock is known, unless the cluster has none.
//! - WALL-5: a monotonic clock can stop or drift too. If the agreed times of two nodes differ, each node is in doubt
//!   between them, unless most clocks show its own.
//!
//! A clock is given by its *origin*: its time minus this node's uptime, in milliseconds. The origin stays the same
//! until the clock jumps, so readings from different moments can be compared.

use std::collections::BTreeMap;

use types::{BrokerId, TimestampMs, WallTime};

/// Clocks that differ by at most this much agree.
pub const TOLERANCE_MS: i64 = 2_000;
/// A smaller change of the node's own origin is noise, because two clocks are never read at the same moment.
const NOISE_MS: i64 = 100;
/// The least time between the two readings that prove a jump (WALL-2).
const PROOF_MS: i64 = 2_000;
/// A node counts as present for this time after a reading of its clock.
const PRESENT_MS: i64 = 10_000;
/// An absent node counts for this time, so that an isolated minority doesn't become the majority.
const KEPT_MS: i64 = 600_000;
/// The most nodes whose readings are kept.
const NODES_MAX: usize = 4_096;

/// A reading of one node's wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    /// This node's uptime at the reading.
    pub at_ms: i64,
    /// The origin of the machine's clock.
    pub origin: i64,
    /// The origin of the cluster's time according to that node, if it knows one.
    pub agreed: Option<i64>,
}

/// The origins that turn a reading of the machine's clock into a [`WallTime`].
#[derive(Debug, Clone, Copy)]
pub struct Verdict {
    machine: i64,
    now: i64,
    agreed: Option<i64>,
}

/// What one node knows about the clocks.
#[derive(Debug)]
pub struct ClusterTime {
    node: BrokerId,
    own: Reading,
    others: BTreeMap<BrokerId, Reading>,
    is_only_clock: bool,
    is_own_right: bool,
    /// The uptime since which the median differs from the agreed time.
    doubted_since: Option<i64>,
    /// The origins of [`WallTime::now`] and [`WallTime::agreed`].
    verdict: (i64, Option<i64>),
}

impl ClusterTime {
    /// The state of a node whose machine's clock shows `machine` at the uptime 0.
    #[must_use]
    pub fn new(node: BrokerId, machine: TimestampMs) -> Self {
        Self {
            node,
            own: Reading {
                at_ms: 0,
                origin: machine.0,
                agreed: None,
            },
            others: BTreeMap::new(),
            is_only_clock: false,
            is_own_right: true,
            doubted_since: None,
            verdict: (machine.0, None),
        }
    }

    /// The result of the last [`Self::decide`].
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let (now, agreed) = self.verdict;
        Verdict {
            machine: self.own.origin,
            now,
            agreed,
        }
    }

    /// Notes a reading of another node's clock for the next [`Self::decide`].
    pub fn on_reading(&mut self, node: BrokerId, reading: Reading) {
        let known = self.others.get(&node);
        if node != self.node && known.map_or(self.others.len() < NODES_MAX, |known| known.at_ms <= reading.at_ms) {
            self.others.insert(node, reading);
        }
    }

    /// Notes whether the cluster lacks another node that reports its clock (WALL-4).
    pub fn set_only_clock(&mut self, is_only_clock: bool) {
        self.is_only_clock = is_only_clock;
    }

    /// Compares the clocks, and returns the time.
    pub fn decide(&mut self, uptime_ms: i64, machine: TimestampMs) -> WallTime {
        (self.own.at_ms, self.own.origin) = (uptime_ms, machine.0.saturating_sub(uptime_ms));
        self.others
            .retain(|_, reading| is_near(reading.at_ms, uptime_ms, KEPT_MS));
        let (own, is_alone) = (self.own.origin, self.present().count() == 1);
        if is_alone && self.is_only_clock {
            self.others.clear();
            (self.own.agreed, self.verdict) = (None, (own, Some(own)));
        } else if let Some((early, late)) = self.compare().map(|range| self.with_disputed(range)) {
            // The limit for the way back is lower, so that a clock at the limit doesn't make the time flap.
            let limit = if self.is_own_right {
                TOLERANCE_MS
            } else {
                TOLERANCE_MS / 2
            };
            self.is_own_right = is_near(own, early, limit) && is_near(own, late, limit);
            self.verdict = if self.is_own_right {
                (own, Some(own))
            } else if is_alone {
                // The machine may have been suspended, which stops the monotonic clock.
                (late.max(own), Some(early))
            } else {
                (late, Some(early))
            };
        } else {
            self.verdict = (own, None);
        }
        self.verdict().corrected(machine)
    }

    /// The recent readings, beginning with this node's.
    pub fn present(&self) -> impl Iterator<Item = (BrokerId, Reading)> {
        self.all().filter(|(_, reading)| self.is_recent(*reading))
    }

    /// The present nodes whose clocks differ, each with the milliseconds that it is ahead. Without an agreed time, each
    /// half of the clocks is compared with the other.
    #[must_use]
    pub fn differences(&self) -> Vec<(BrokerId, i64)> {
        let agreed = self.own.agreed.map(|agreed| (agreed, agreed));
        let Some((early, late)) = agreed.or_else(|| self.medians()) else {
            return Vec::new();
        };
        let differing = self.present().filter_map(|(node, Reading { origin, .. })| {
            let other = if origin <= early { late } else { early };
            (!is_near(origin, other, TOLERANCE_MS)).then_some((node, origin.saturating_sub(other)))
        });
        differing.collect()
    }

    fn is_recent(&self, reading: Reading) -> bool {
        is_near(reading.at_ms, self.own.at_ms, PRESENT_MS)
    }

    fn all(&self) -> impl Iterator<Item = (BrokerId, Reading)> {
        let others = self.others.iter().map(|(node, reading)| (*node, *reading));
        std::iter::once((self.node, self.own)).chain(others)
    }

    /// The medians of all clocks, if there are at least two. An absent node counts for the agreed time.
    fn medians(&self) -> Option<(i64, i64)> {
        let origins = self.all().map(|(_, reading)| {
            self.own
                .agreed
                .filter(|_| !self.is_recent(reading))
                .unwrap_or(reading.origin)
        });
        medians(origins).filter(|_| !self.others.is_empty())
    }

    /// Updates the agreed time. Returns the earliest and the latest origin that may be right.
    fn compare(&mut self) -> Option<(i64, i64)> {
        let doubted_since = self.doubted_since.take();
        let Some((low, high)) = self.medians() else {
            return self.own.agreed.map(|agreed| (agreed, agreed));
        };
        let of_others = || Some(medians(self.others.values().filter_map(|reading| reading.agreed))?.0);
        let first = is_near(low, high, TOLERANCE_MS).then_some(low);
        let Some(agreed) = self.own.agreed.or_else(of_others).or(first) else {
            return Some((low, high));
        };
        let (median, since) = (agreed.clamp(low, high), doubted_since.unwrap_or(self.own.at_ms));
        let proofs = self.all().filter(|(_, reading)| {
            reading.at_ms >= since + PROOF_MS
                && !is_near(reading.origin, agreed, TOLERANCE_MS)
                && (reading.origin > agreed) == (median > agreed)
        });
        let is_proven = 2 * proofs.count() > self.others.len() + 1;
        if is_proven || is_near(median, agreed, TOLERANCE_MS) {
            self.own.agreed = Some(median);
            return Some((median, median));
        }
        (self.own.agreed, self.doubted_since) = (Some(agreed), Some(since));
        Some((agreed.min(median), agreed.max(median)))
    }

    /// Widens a range of origins to the agreed times of the present nodes that dispute this node's (WALL-5).
    fn with_disputed(&self, range: (i64, i64)) -> (i64, i64) {
        let is_ours = |origin: i64| {
            self.own
                .agreed
                .is_some_and(|agreed| is_near(origin, agreed, TOLERANCE_MS))
        };
        let backers = self.present().filter(|(_, reading)| is_ours(reading.origin));
        if 2 * backers.count() > self.others.len() + 1 {
            return range;
        }
        self.present()
            .filter_map(|(_, reading)| reading.agreed)
            .filter(|agreed| !is_ours(*agreed))
            .fold(range, |(early, late), agreed| (early.min(agreed), late.max(agreed)))
    }
}

impl Verdict {
    /// The time. `None` if the machine's clock has jumped since this verdict.
    #[must_use]
    pub fn time(&self, uptime_ms: i64, machine: TimestampMs) -> Option<WallTime> {
        is_near(machine.0.saturating_sub(uptime_ms), self.machine, NOISE_MS).then(|| self.corrected(machine))
    }

    fn corrected(&self, machine: TimestampMs) -> WallTime {
        let by = |origin: i64| TimestampMs(machine.0.saturating_add(origin.saturating_sub(self.machine)));
        let time = WallTime {
            now: by(self.now),
            agreed: self.agreed.map_or(WallTime::UNCOMPARED, by),
        };
        if bugs::is_planted(bugs::Bug::ExpiryByOwnClock) {
            return WallTime {
                agreed: machine,
                ..time
            };
        } else if bugs::is_planted(bugs::Bug::StoredTimesByOwnClock) {
            return WallTime { now: machine, ..time };
        }
        time
    }
}

fn is_near(a: i64, b: i64, limit_ms: i64) -> bool {
    a.abs_diff(b) <= limit_ms.unsigned_abs()
}

/// The lower and the upper median. They are the same value if the count is odd.
fn medians(values: impl Iterator<Item = i64>) -> Option<(i64, i64)> {
    let mut values: Vec<i64> = values.collect();
    values.sort_unstable();
    Some((
        *values.get(values.len().checked_sub(1)? / 2)?,
        *values.get(values.len() / 2)?,
    ))
}

#[cfg(test)]
#[path = "cluster_time_tests.rs"]
mod tests;
