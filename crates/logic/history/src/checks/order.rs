//! An ordered queue delivers a record only after the earlier ones of its key are finished (ORD-1). No second member gets
//! a key while a lock on it runs (ORD-2).
//!
//! Members acknowledge a record at once, or keep it until its lock ends. A response may be late, so a lock counts from
//! the request.

use std::collections::{BTreeMap, BTreeSet};

use crate::queue::{AckOutcome, AckType, Delivery, Receipt};
use crate::totals::OrderTotals;
use crate::violations::{Property, Violations};

/// A lock counts for this much of each millisecond, because a broker's clock may be faster than ours.
const LOCK_US_PER_MS: u64 = 980;

/// One partition's part of a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Response {
    got_us: u64,
    member: u16,
    leader: i32,
}

/// A delivery of one record.
#[derive(Debug, Clone, Copy)]
struct Hold {
    offset: u64,
    response: Response,
    /// The lock lasts at least until then, unless the member answers.
    until_us: u64,
    is_answered: bool,
    /// Whether the member has sent an accept or a reject that wasn't refused.
    may_finish: bool,
}

/// The deliveries of one partition.
#[derive(Debug, Default)]
pub(crate) struct Order {
    keys: BTreeMap<u64, Vec<Hold>>,
    /// The offsets with a dead letter.
    letters: BTreeSet<u64>,
}

impl Response {
    fn of(delivery: Delivery, receipt: Receipt) -> Self {
        Self {
            got_us: receipt.got_us,
            member: delivery.member,
            leader: receipt.leader,
        }
    }
}

impl Hold {
    /// Whether the member certainly had the lock when it got the record.
    fn is_locked(&self) -> bool {
        self.response.got_us < self.until_us
    }
}

impl Order {
    pub(crate) fn on_acquired(&mut self, delivery: Delivery, lock_ms: u32) {
        if let Some(receipt @ Receipt { key: Some(key), .. }) = delivery.receipt {
            self.keys.entry(key).or_default().push(Hold {
                offset: delivery.offset,
                response: Response::of(delivery, receipt),
                until_us: delivery.asked_us.saturating_add(u64::from(lock_ms) * LOCK_US_PER_MS),
                is_answered: false,
                may_finish: false,
            });
        }
    }

    pub(crate) fn on_acknowledged(&mut self, delivery: Delivery, ack_type: AckType, outcome: AckOutcome) {
        let Some(receipt) = delivery.receipt else { return };
        let response = Response::of(delivery, receipt);
        let mut holds = receipt
            .key
            .and_then(|key| self.keys.get_mut(&key))
            .into_iter()
            .flatten();
        if let Some(hold) = holds.rfind(|it| (it.offset, it.response) == (delivery.offset, response)) {
            hold.is_answered = true;
            hold.may_finish = ack_type != AckType::Release && outcome != AckOutcome::Refused;
        }
    }

    pub(crate) fn on_dead_letter(&mut self, offset: u64) {
        self.letters.insert(offset);
    }

    /// Checks all keys. The members must have ended, and the dead letters must be read.
    pub(crate) fn check(mut self, partition: u32, totals: &mut OrderTotals, violations: &mut Violations) {
        for mut holds in std::mem::take(&mut self.keys).into_values() {
            holds.sort_by_key(|it| it.response);
            Self::check_locks(partition, &holds, totals, violations);
            holds.sort_by_key(|it| it.offset);
            self.check_sequence(partition, &holds, totals, violations);
        }
    }

    /// `holds` are those of one key, by offset.
    fn check_sequence(&self, partition: u32, holds: &[Hold], totals: &mut OrderTotals, violations: &mut Violations) {
        // The earlier record that was unfinished for the longest: until when, and its offset.
        let mut last: Option<(u64, u64)> = None;
        for record in holds.chunk_by(|one, other| one.offset == other.offset) {
            let Some(first) = record.first() else { continue };
            totals.successors += u64::from(last.is_some());
            if let Some((_, earlier)) = last.filter(|(open_us, _)| first.response.got_us <= *open_us) {
                violations.add(Property::Ord1, || {
                    format!(
                        "{} before offset {earlier} of the same key was finished",
                        words(partition, first)
                    )
                });
            }
            last = last.max(Some((self.unfinished_us(first.offset, record), first.offset)));
        }
    }

    /// The last time at which a record was certainly unfinished.
    fn unfinished_us(&self, offset: u64, record: &[Hold]) -> u64 {
        let got_us = |hold: &Hold| hold.response.got_us;
        let held_us = record.iter().filter(|it| it.is_locked()).map(got_us).max().unwrap_or(0);
        // Lost responses may have brought the record to its delivery limit, at any time.
        if self.letters.contains(&offset) {
            return held_us;
        }
        let finished_us = record.iter().filter(|it| it.may_finish).map(got_us).min();
        held_us.max(finished_us.unwrap_or(u64::MAX))
    }

    /// `holds` are those of one key, by time.
    fn check_locks(partition: u32, holds: &[Hold], totals: &mut OrderTotals, violations: &mut Violations) {
        let mut later = holds.iter().filter(|it| it.is_locked());
        while let Some(kept) = later.find(|it| !it.is_answered) {
            let Some(next) = later.clone().find(|it| it.response.member != kept.response.member) else {
                continue;
            };
            totals.locks += 1;
            totals.locks_across_leaders += u64::from(next.response.leader != kept.response.leader);
            if next.response.got_us < kept.until_us {
                violations.add(Property::Ord2, || {
                    format!(
                        "{} while member {} held offset {} of the same key",
                        words(partition, next),
                        kept.response.member,
                        kept.offset
                    )
                });
            }
        }
    }
}

fn words(partition: u32, hold: &Hold) -> String {
    format!(
        "member {} got offset {} of partition {partition}",
        hold.response.member, hold.offset
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AckOutcome::{Confirmed, Refused, Unknown};
    use crate::AckType::{Accept, Reject, Release};
    use crate::queue::script::{broken, entry, ledger};
    use crate::{Entry, QueueEvent};

    /// An offset, its key, and the member's answer.
    type Record = (u64, Option<u64>, Option<AckType>);

    const KEY: Option<u64> = Some(7);
    const FIRST: Record = (0, KEY, Some(Accept));
    const SECOND: Record = (1, KEY, Some(Accept));
    /// The member keeps the first record, and answers one without a key.
    const KEPT: [Record; 2] = [(0, KEY, None), (9, None, Some(Accept))];

    /// A response between two times in milliseconds. Each member has a leader of its own.
    fn got(member: u16, ms: [u64; 2], records: &[Record], outcome: AckOutcome) -> Vec<Entry> {
        let events = records.iter().flat_map(|&(offset, key, answer)| {
            let delivery = Delivery {
                member,
                partition: 0,
                offset,
                count: 1,
                delivery_count: member,
                asked_us: ms[0] * 1_000,
                receipt: Some(Receipt {
                    leader: member.into(),
                    key,
                    got_us: ms[1] * 1_000,
                }),
            };
            let answer = answer.map(|it| QueueEvent::Acknowledged(delivery, it, outcome));
            [QueueEvent::Acquired(delivery)].into_iter().chain(answer)
        });
        events.map(|event| entry(ms[1], event)).collect()
    }

    fn history(responses: &[Vec<Entry>]) -> [Vec<Entry>; 3] {
        let end = QueueEvent::Passed {
            partition: 0,
            offset: 0,
        };
        [
            vec![entry(0, QueueEvent::Ordered { lock_ms: 2_000 })],
            responses.concat(),
            vec![entry(9_000, end)],
        ]
    }

    #[test]
    fn only_an_accept_or_a_reject_that_may_have_counted_frees_a_key() {
        for (answer, outcome, expected) in [
            (Accept, Confirmed, ""),
            (Reject, Confirmed, ""),
            (Accept, Unknown, ""),
            (Accept, Refused, "ORD-1"),
            (Release, Confirmed, "ORD-1"),
        ] {
            let responses = [
                got(1, [1, 2], &[(0, KEY, Some(answer))], outcome),
                got(2, [1, 3], &[SECOND], Confirmed),
            ];
            assert_eq!(broken(&history(&responses)), expected, "{answer:?} {outcome:?}");
        }
    }

    #[test]
    fn a_response_has_one_record_of_a_key_and_any_number_without_a_key() {
        for (one, other, expected) in [(KEY, KEY, "ORD-1"), (KEY, Some(8), ""), (None, None, "")] {
            let records = [(0, one, Some(Accept)), (1, other, Some(Accept))];
            assert_eq!(broken(&history(&[got(1, [1, 2], &records, Unknown)])), expected);
        }
    }

    #[test]
    fn a_key_that_went_on_before_the_accept_was_stored_is_found_when_the_record_returns() {
        // The third case is a response that was under way for longer than its lock.
        for (asked_ms, outcome, expected) in [
            (4_999, Confirmed, "ORD-1"),
            (4_999, Unknown, "ORD-1"),
            (0, Confirmed, ""),
        ] {
            let responses = [
                got(1, [2_001, 2_002], &[FIRST], Unknown),
                got(2, [2_003, 2_004], &[SECOND], Unknown),
                got(3, [asked_ms, 5_000], &[FIRST], outcome),
            ];
            assert_eq!(broken(&history(&responses)), expected, "{asked_ms} {outcome:?}");
        }
    }

    #[test]
    fn a_dead_letter_frees_a_key_after_the_last_delivery() {
        for (ms, expected) in [(6, ""), (4, "ORD-1")] {
            let letter = QueueEvent::DeadLetter {
                partition: 0,
                offset: 0,
            };
            let responses = [
                got(1, [1, 5], &[(0, KEY, Some(Release))], Confirmed),
                got(2, [1, ms], &[SECOND], Confirmed),
                vec![entry(9, letter)],
            ];
            assert_eq!(broken(&history(&responses)), expected);
        }
    }

    #[test]
    fn a_new_leader_waits_for_a_lock_that_counts_from_the_request() {
        for (old, ms, new, expected, judged) in [
            (Confirmed, 1_900, Confirmed, "ORD-2", 1),
            (Confirmed, 2_000, Confirmed, "", 1),
            (Unknown, 1_900, Confirmed, "ORD-2", 1),
            (Confirmed, 1_900, Unknown, "ORD-2", 1),
        ] {
            let entries = history(&[
                got(1, [0, 900], &KEPT, old),
                got(2, [ms - 1, ms], &[FIRST], new),
                got(1, [3_000, 3_001], &[SECOND], Confirmed),
            ]);
            assert_eq!(broken(&entries), expected, "{old:?} {ms} {new:?}");
            let totals = OrderTotals {
                successors: 1,
                locks: judged,
                locks_across_leaders: judged,
            };
            assert_eq!(ledger(&entries).totals().queue.as_ref().unwrap().order, Some(totals));
        }
    }
}
