//! Random runs over longer logs than the exhaustive model has, with gaps, aborted batches and poison.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use types::Offset;

use super::queue::{Delivery, Queue, RULES};
use crate::{AckType, ShareRules};

const MEMBERS: [&str; 3] = ["a", "b", "c"];
const BATCHES: i64 = 12;
const EACH: i64 = 4;
const SMALL: ShareRules = ShareRules {
    window: 10,
    retry_delay_ms: 10,
    ..RULES
};

/// What the members know of each record.
#[derive(Default)]
struct Ledger {
    holders: BTreeMap<i64, &'static str>,
    deliveries: BTreeMap<i64, i16>,
    finished: BTreeSet<i64>,
}

impl Ledger {
    fn note(&mut self, member: &'static str, delivery: Delivery, start: i64) {
        for (offsets, count) in delivery {
            assert!(offsets.end < start + SMALL.window + EACH, "SHR-6");
            for offset in offsets {
                assert_eq!(self.holders.insert(offset, member), None, "SHR-2");
                assert!(!self.finished.contains(&offset), "SHR-2");
                let earlier = self.deliveries.insert(offset, count).unwrap_or(0);
                assert!(count == earlier + 1 && count <= SMALL.delivery_limit, "SHR-3");
            }
        }
    }

    fn acknowledge(&mut self, queue: &mut Queue, member: &str, kind: AckType, most: usize) {
        let held = self.holders.iter().filter(|(_, holder)| **holder == member);
        let held: Vec<i64> = held.map(|(offset, _)| *offset).take(most).collect();
        for offset in held {
            queue.try_ack(member, offset..offset + 1, &[kind as i8]).unwrap();
            self.holders.remove(&offset);
            if kind != AckType::Release {
                self.finished.insert(offset);
            }
        }
    }
}

proptest! {
    #![proptest_config(Config { cases: 300, rng_seed: RngSeed::Fixed(46), failure_persistence: None, ..Config::default() })]

    #[test]
    fn every_record_is_finished_by_a_member_or_at_its_limit(
        kinds in prop::collection::vec(0..6_u8, BATCHES as usize - 1),
        steps in prop::collection::vec((0..10_u8, 0..MEMBERS.len(), 1..9_u8), 0..150),
    ) {
        let mut queue = Queue::new(SMALL, BATCHES, EACH);
        for (at, kind) in kinds.iter().enumerate().rev() {
            match kind {
                0 => drop(queue.log.remove(at)),
                1 => queue.log[at].is_aborted = true,
                _ => {}
            }
        }
        let mut ledger = Ledger::default();
        for (step, member, count) in steps {
            let (member, start) = (MEMBERS[member], queue.start());
            match step {
                0 | 1 => ledger.note(member, queue.poll(member, count.into()), start),
                2 => ledger.note(member, queue.poll_exactly(member, count.into()), start),
                3 => ledger.acknowledge(&mut queue, member, AckType::Accept, count.into()),
                4 | 5 => ledger.acknowledge(&mut queue, member, AckType::Release, count.into()),
                6 => {
                    queue.pass(SMALL.lock_ms);
                    ledger.holders.clear();
                }
                7 if queue.share.begin_write().is_some() => queue.share.on_write_failed(),
                _ => queue.write(),
            }
        }
        ledger.holders.clear();
        for _ in 0..BATCHES * EACH + 2 {
            queue.pass(SMALL.lock_ms);
            queue.write();
            let start = queue.start();
            ledger.note("a", queue.poll("a", 500), start);
            ledger.acknowledge(&mut queue, "a", AckType::Accept, usize::MAX);
        }
        prop_assert_eq!(queue.stored_start, Offset(BATCHES * EACH));
        let delivered = queue.log.iter().filter(|batch| !batch.is_aborted);
        let records: Vec<i64> = delivered.flat_map(|batch| batch.offsets.start.0..batch.offsets.end.0).collect();
        prop_assert!(ledger.deliveries.keys().eq(&records));
        for (offset, count) in &ledger.deliveries {
            prop_assert!(ledger.finished.contains(offset) || *count == SMALL.delivery_limit, "SHR-1: {}", offset);
        }
    }
}
