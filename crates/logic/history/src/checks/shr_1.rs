//! A share group loses no record (SHR-1). Each record below its start offset was accepted, or has a dead letter.

use crate::queue::Queue;
use crate::violations::{Property, Violations};

pub(crate) fn check(queue: &Queue, violations: &mut Violations) {
    for (number, partition) in queue.partitions.iter().enumerate() {
        let passed = (0..partition.passed).zip(&partition.slots);
        for (offset, _) in passed.filter(|(_, slot)| !slot.is_accounted_for) {
            violations.add(Property::Shr1, || {
                format!("the group has passed offset {offset} of partition {number} without an accept or a dead letter")
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::AckOutcome::{Confirmed, Refused, Unknown};
    use crate::AckType::{Accept, Reject, Release};
    use crate::QueueEvent;
    use crate::queue::script::{broken, entry, held};

    #[test]
    fn only_an_accept_that_may_have_counted_or_a_dead_letter_accounts_for_a_record() {
        let passed = |offset| vec![entry(9, QueueEvent::Passed { partition: 0, offset })];
        let letter = vec![entry(
            9,
            QueueEvent::DeadLetter {
                partition: 0,
                offset: 0,
            },
        )];
        assert_eq!(broken(&[passed(0)]), "");
        assert_eq!(broken(&[passed(1)]), "SHR-1");
        for (ack_type, outcome, expected) in [
            (Accept, Confirmed, ""),
            (Accept, Unknown, ""),
            (Accept, Refused, "SHR-1"),
            (Release, Confirmed, "SHR-1"),
            (Reject, Confirmed, "SHR-1"),
        ] {
            let ack = held([1, 2], 1, ack_type, outcome);
            assert_eq!(broken(&[ack.clone(), passed(1)]), expected, "{ack_type:?} {outcome:?}");
            assert_eq!(broken(&[ack.clone(), letter.clone(), passed(1)]), "");
            assert_eq!(broken(&[ack, letter.clone(), passed(2)]), "SHR-1");
        }
    }
}
