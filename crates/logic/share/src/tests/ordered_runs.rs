//! Random runs with the order: failed writes, failovers, broken connections, dead letters and compaction.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use types::{Offset, TimestampMs};

use super::keyed_queue::{KeyedQueue, ORDERED};
use crate::{AckType, RecordState, ShareRules, StoredState};

const MEMBERS: [&str; 3] = ["x", "y", "z"];
const WINDOW: usize = 8;

struct Run {
    keyed: KeyedQueue,
    write: Option<StoredState>,
    /// The locks as their members see them. They outlast a failover.
    locks: BTreeMap<Offset, (&'static str, TimestampMs)>,
    /// The records that were accepted or rejected, or have a dead letter.
    settled: BTreeSet<i64>,
}

impl Run {
    /// The records whose end isn't stored, with their keys.
    fn unfinished(&self) -> impl Iterator<Item = (&Offset, &Option<u64>)> {
        let queue = &self.keyed.queue;
        let records = self.keyed.keys.range(queue.stored_start..);
        records.filter(|(offset, _)| !matches!(queue.stored.get(offset), Some((_, RecordState::Archived))))
    }

    fn is_head(&self, offset: Offset) -> bool {
        let key = self.keyed.keys[&offset];
        key.is_none() || self.unfinished().find(|record| *record.1 == key) == Some((&offset, &key))
    }

    fn poll(&mut self, member: &'static str, most: i64) {
        let now = self.keyed.queue.now;
        for offset in self.keyed.poll(member, most).into_iter().map(Offset) {
            assert!(self.is_head(offset), "ORD-1");
            let earlier = self.locks.insert(offset, (member, now.plus_ms(ORDERED.lock_ms)));
            assert!(earlier.is_none_or(|(_, until)| until <= now), "ORD-2");
        }
        let share = &self.keyed.queue.share;
        assert!(share.order.records.len() <= WINDOW, "ORD-3");
    }

    fn acknowledge(&mut self, member: &str, kind: AckType, most: usize) {
        let held = self.locks.iter().rev().filter(|(_, lock)| lock.0 == member);
        for offset in Vec::from_iter(held.map(|(offset, _)| offset.0).take(most)) {
            self.locks.remove(&Offset(offset));
            let answer = self.keyed.queue.try_ack(member, offset..offset + 1, &[kind as i8]);
            if answer.is_ok() && matches!(kind, AckType::Accept | AckType::Reject) {
                self.settled.insert(offset);
            }
        }
    }

    /// Ends the write in flight, writes the dead letters, and begins the next write.
    fn next_write(&mut self, is_stored: bool, is_answered: bool) {
        let queue = &mut self.keyed.queue;
        if let Some(write) = self.write.take() {
            if is_stored {
                queue.store(&write);
            }
            if is_answered {
                queue.share.on_write_committed();
            } else {
                queue.share.on_write_failed();
            }
        }
        for letter in queue.share.take_dead_letters() {
            self.settled.extend(letter.offsets.start.0..letter.offsets.end.0);
            queue.share.on_dead_letters_committed(&letter.offsets);
        }
        self.write = queue.share.begin_write();
    }

    /// Ends all delays and locks. Then every head must be delivered, although no member finishes any other (ORD-3).
    fn take_all_heads(&mut self) {
        self.keyed.sessions = 1;
        self.locks.clear();
        for _ in 0..2 {
            self.keyed.queue.pass(ORDERED.lock_ms);
        }
        for _ in 0..3 * WINDOW {
            self.next_write(true, true);
            self.poll("x", 9);
        }
        for (offset, _) in self.unfinished().take(WINDOW / 2) {
            assert_eq!(self.locks.contains_key(offset), self.is_head(*offset), "ORD-3");
        }
        assert!(self.keyed.queue.share.window.ranges().len() <= 2 * WINDOW, "ORD-3");
    }
}

proptest! {
    #![proptest_config(Config { cases: 200, rng_seed: RngSeed::Fixed(74), failure_persistence: None, ..Config::default() })]

    #[test]
    fn every_key_is_finished_in_order_by_one_member_at_a_time(
        log in "[a-d.-]{30}",
        has_dead_letters: bool,
        steps in prop::collection::vec((0..18_u8, 0..MEMBERS.len(), 1..5_u8), 0..200),
    ) {
        let rules = ShareRules { window: WINDOW as i64, delivery_limit: 3, has_dead_letters, ..ORDERED };
        let keyed = KeyedQueue { sessions: 2, ..KeyedQueue::new(rules, &log) };
        let mut run = Run { keyed, write: None, locks: BTreeMap::new(), settled: BTreeSet::new() };
        for (step, member, count) in steps {
            let (member, queue) = (MEMBERS[member], &mut run.keyed.queue);
            match step {
                0..=3 => run.poll(member, count.into()),
                4 | 5 => run.acknowledge(member, AckType::Accept, count.into()),
                6 => run.acknowledge(member, AckType::Release, count.into()),
                7 => run.acknowledge(member, AckType::Gap, count.into()),
                8 => run.acknowledge(member, AckType::Reject, 1),
                9 => queue.pass(i64::from(count) * 8_000),
                10 => queue.share.on_connection_lost(member, queue.now),
                11 => run.next_write(count > 2, false),
                12 if count == 1 => {
                    run.write = None;
                    run.keyed.fail_over(run.keyed.end);
                }
                // At most half the window. A removed record keeps its room until it becomes a head.
                13 => drop(run.keyed.keys.remove(&Offset(i64::from(count) * 5))),
                _ => run.next_write(true, true),
            }
        }
        run.take_all_heads();
        for _ in 0..2 * log.len() {
            run.acknowledge("x", AckType::Accept, WINDOW);
            run.next_write(true, true);
            run.poll("x", 9);
        }
        prop_assert_eq!(run.keyed.queue.stored_start, run.keyed.end);
        prop_assert_eq!(run.keyed.queue.share.order.head_count(), 0);
        prop_assert!(run.keyed.keys.keys().all(|offset| run.settled.contains(&offset.0)), "SHR-1");
    }
}
