//! One member at a time holds a record, and a finished record isn't delivered again (SHR-2).
//!
//! A member whose lock has ended gets a confirmation, too, once the start offset has passed the record.

use crate::queue::{AckType, Delivery, Finish, Slot};
use crate::violations::{Property, Violations};

/// Within this time no lock ends, and no leader is replaced and elected again.
const BRIEF_US: u64 = 1_000_000;

/// Checks a delivery of one record.
pub(crate) fn on_acquired(slot: &Slot, delivery: Delivery, violations: &mut Violations) {
    if let Some(first) = slot.finish.filter(|first| delivery.asked_us > first.confirmed_us) {
        violations.add(Property::Shr2, || words(delivery, "after it was finished by", first));
    }
}

/// Checks a confirmed acknowledgement of one record.
pub(crate) fn on_confirmed(
    slot: &mut Slot,
    delivery: Delivery,
    ack_type: AckType,
    us: u64,
    violations: &mut Violations,
) {
    let Delivery { member, asked_us, .. } = delivery;
    let is_final = ack_type != AckType::Release;
    let Some(first) = slot.finish else {
        slot.finish = is_final.then_some(Finish {
            member,
            asked_us,
            confirmed_us: us,
        });
        return;
    };
    if is_final && asked_us <= first.confirmed_us && us.saturating_sub(asked_us.min(first.asked_us)) < BRIEF_US {
        violations.add(Property::Shr2, || words(delivery, "at the same time as", first));
    }
}

fn words(delivery: Delivery, when: &str, first: Finish) -> String {
    format!(
        "member {} held offset {} of partition {} {when} member {}",
        delivery.member, delivery.offset, delivery.partition, first.member
    )
}

#[cfg(test)]
mod tests {
    use crate::AckOutcome::{Confirmed, Refused};
    use crate::AckType::{Accept, Reject, Release};
    use crate::queue::script::{broken, held};

    #[test]
    fn no_leader_delivers_a_finished_record() {
        for finish in [Accept, Reject] {
            let again = |outcome| {
                [
                    held([1, 2], 1, finish, Confirmed),
                    held([5_000, 5_001], 2, Release, outcome),
                ]
            };
            assert_eq!(broken(&again(Confirmed)), "SHR-2");
            assert_eq!(broken(&again(Refused)), "SHR-2");
        }
    }

    #[test]
    fn two_members_finish_a_record_only_if_a_lock_may_have_ended() {
        let both = |ms| {
            [
                held([ms, ms + 5], 2, Accept, Confirmed),
                held([1, ms + 6], 1, Accept, Confirmed),
            ]
        };
        assert_eq!(broken(&both(2)), "SHR-2");
        assert_eq!(broken(&both(30_000)), "");
        let passed_on = [held([2, 5], 2, Accept, Confirmed), held([1, 6], 1, Release, Confirmed)];
        assert_eq!(broken(&passed_on), "");
    }
}
