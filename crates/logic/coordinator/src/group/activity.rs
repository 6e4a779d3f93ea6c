//! When a group has rebalanced, and when its offsets have moved. It explains lag, and no decision depends on it.
//!
//! The log can't tell this: compaction drops earlier commits, and Java's consumer commits an unchanged offset again.

use std::collections::{BTreeMap, VecDeque};

use types::{PartitionIndex, TimestampMs, TopicName};

/// The most rebalances that are kept of a group.
const REBALANCES_MAX: usize = 32;
/// The pace comes from the commits of this time. Kafka Streams commits four times in it.
const PACE_MS: i64 = 120_000;
/// The least time between two commits that are kept. It bounds their number.
const STEP_MS: i64 = 10_000;

/// The time of a commit, and how far all offsets had advanced with it.
type Mark = (TimestampMs, i64);

/// What the coordinator has seen of one group since it loaded the shard.
#[derive(Debug, Default)]
pub(super) struct Activity {
    pub(super) rebalances: VecDeque<TimestampMs>,
    pub(super) moved: BTreeMap<(TopicName, PartitionIndex), TimestampMs>,
    earlier: VecDeque<Mark>,
    latest: Option<Mark>,
}

/// How far a group's offsets have advanced between two commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadPace {
    /// The sum over all partitions.
    pub offsets: i64,
    /// The age of the first commit.
    pub from_ago_ms: i64,
    /// The age of the last commit.
    pub to_ago_ms: i64,
}

impl Activity {
    /// Other members read at another pace, so the pace starts again. The last member's leaving isn't a rebalance.
    pub(super) fn on_new_epoch(&mut self, now: TimestampMs, has_members: bool) {
        self.forget_pace();
        if has_members {
            if self.rebalances.len() == REBALANCES_MAX {
                self.rebalances.pop_front();
            }
            self.rebalances.push_back(now);
        }
    }

    /// A committed offset has changed by `distance`, which is 0 for a partition's first commit.
    pub(super) fn on_move(&mut self, now: TimestampMs, partition: (TopicName, PartitionIndex), distance: i64) {
        self.moved.insert(partition, now);
        if distance < 0 {
            return self.forget_pace();
        }
        // A commit of several partitions is complete only when a later one arrives.
        if let Some(latest) = self.latest.filter(|latest| latest.0 < now)
            && self.earlier.back().is_none_or(|kept| latest.0.since(kept.0) >= STEP_MS)
        {
            self.earlier.push_back(latest);
        }
        while self.earlier.front().is_some_and(|kept| now.since(kept.0) > PACE_MS) {
            self.earlier.pop_front();
        }
        let advanced = self.latest.map_or(0, |latest| latest.1);
        self.latest = Some((now, advanced.saturating_add(distance)));
    }

    pub(super) fn pace(&self, now: TimestampMs) -> Option<ReadPace> {
        let (first, latest) = (self.earlier.front()?, self.latest?);
        Some(ReadPace {
            offsets: latest.1 - first.1,
            from_ago_ms: now.since(first.0),
            to_ago_ms: now.since(latest.0),
        })
    }

    fn forget_pace(&mut self) {
        self.earlier.clear();
        self.latest = None;
    }
}
