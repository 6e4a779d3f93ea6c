//! Selects the logs for one round of a directory's periodic sync.
//!
//! A sync of a few bytes costs the disk as many operations as a large one. So slowly written logs take turns.
//!
//! SYNC-1: a log with unsynced records is synced within [`ROUNDS_MAX`] rounds. It waits only if that doesn't lengthen its
//! recovery, and if its topic's `flush.messages` and `flush.ms` allow it. If the journal has those records, the sync is
//! only a checkpoint, and may wait for [`JOURNALED_ROUNDS`].

use std::collections::{BTreeMap, BTreeSet};

use types::TopicIdPartition;

use crate::partition::SyncNeed;

/// A round syncs at least this many slowly written logs. So a directory with few of them has no turns.
const TURNS_MIN: usize = 64;
/// The same if the journal has the records of all of them. A log's first checkpoint takes about five syncs, and producers wait
/// behind those on a disk with few operations a second.
const JOURNALED_TURNS_MIN: usize = 12;
/// Linux writes dirty pages back after about 30 s by itself. A much longer wait would save the disk little.
const ROUNDS_MAX: usize = 8;
/// Five minutes, after which the journal demands the checkpoint.
const JOURNALED_ROUNDS: usize = 60;

/// The logs of a directory that wait for their sync.
#[derive(Debug, Default)]
pub(super) struct SyncTurns {
    /// The first round that each log has missed.
    since: BTreeMap<TopicIdPartition, usize>,
}

impl SyncTurns {
    /// Returns those of the `unsynced` logs that this round syncs.
    pub(super) fn select(
        &mut self,
        round: usize,
        unsynced: impl Iterator<Item = (TopicIdPartition, SyncNeed)>,
    ) -> BTreeSet<TopicIdPartition> {
        let (mut due, mut waiting, mut lacks_files) = (BTreeSet::new(), Vec::new(), false);
        let (mut shares, mut least) = (0_usize, JOURNALED_TURNS_MIN);
        for (id, need) in unsynced {
            lacks_files |= need == SyncNeed::LacksFile;
            let rounds = match need {
                SyncNeed::InTurn => ROUNDS_MAX,
                SyncNeed::Journaled => JOURNALED_ROUNDS,
                SyncNeed::Now | SyncNeed::LacksFile => {
                    due.insert(id);
                    continue;
                }
            };
            if need == SyncNeed::InTurn {
                least = TURNS_MIN;
            }
            let since = self.since.get(&id).copied().unwrap_or(round);
            waiting.push((since + rounds, id, since));
            shares += (ROUNDS_MAX * JOURNALED_ROUNDS) / rounds;
        }
        waiting.sort_unstable();
        let turns = shares.div_ceil(ROUNDS_MAX * JOURNALED_ROUNDS).max(least);
        self.since.clear();
        for (place, (deadline, id, since)) in waiting.into_iter().enumerate() {
            if lacks_files || place < turns || round + 1 >= deadline {
                due.insert(id);
            } else {
                self.since.insert(id, since);
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use types::PartitionIndex;

    use super::*;
    use crate::testing::topic_id_of;

    fn id(index: i32) -> TopicIdPartition {
        TopicIdPartition {
            topic_id: topic_id_of("a"),
            partition: PartitionIndex(index),
        }
    }

    fn slow(count: i32) -> impl Iterator<Item = (TopicIdPartition, SyncNeed)> {
        (0..count).map(|index| (id(index), SyncNeed::InTurn))
    }

    #[test]
    fn logs_that_are_always_written_share_the_rounds_evenly() {
        for (logs, syncs) in [(12, 12), (64, 64), (500, 64), (2_000, 250)] {
            let mut turns = SyncTurns::default();
            let rounds = Vec::from_iter((0..20).map(|round| turns.select(round, slow(logs))));
            assert!(rounds.iter().all(|due| due.len() == syncs), "{logs}");
            for cycle in rounds.windows(ROUNDS_MAX) {
                assert!(slow(logs).all(|(id, _)| cycle.iter().any(|due| due.contains(&id))));
            }
        }
    }

    #[test]
    fn journaled_logs_share_five_minutes() {
        for (logs, syncs) in [(12, 12), (500, 12), (6_000, 100)] {
            let journaled = (0..logs).map(|index| (id(index), SyncNeed::Journaled));
            assert_eq!(SyncTurns::default().select(0, journaled).len(), syncs, "{logs}");
        }
    }

    #[test]
    fn logs_that_were_written_once_are_all_synced_in_time() {
        let (mut turns, mut unsynced) = (SyncTurns::default(), Vec::from_iter(slow(2_000)));
        for round in 0..ROUNDS_MAX {
            let due = turns.select(round, unsynced.iter().copied());
            unsynced.retain(|(id, _)| !due.contains(id));
        }
        assert!(unsynced.is_empty() && turns.since.is_empty());
    }

    #[test]
    fn an_urgent_log_needs_no_turn_and_a_lack_of_files_ends_all_waits() {
        for (need, syncs) in [(SyncNeed::Now, 65), (SyncNeed::LacksFile, 501)] {
            let due = SyncTurns::default().select(0, slow(500).chain([(id(500), need)]));
            assert_eq!((due.len(), due.contains(&id(500))), (syncs, true));
        }
    }
}
