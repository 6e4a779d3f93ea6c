//! One member at a time holds a record, and a finished record isn't delivered again (SHR-2).
//!
//! A deposed leader hands out records until it learns of its successor, but it can't confirm an acknowledgement. So only
//! confirmed deliveries count. A member whose lock has ended gets a confirmation, too, once the start offset has passed
//! the record.

use crate::queue::{AckType, Delivery, Finish, Slot};
use crate::violations::{Property, Violations};

/// Within this time no lock ends, and no leader is replaced and elected again.
pub(super) const BRIEF_US: u64 = 1_000_000;

/// Checks a confirmed acknowledgement of one record.
pub(crate) fn on_confirmed(
    slot: &mut Slot,
    delivery: Delivery,
    ack_type: AckType,
    us: u64,
    violations: &mut Violations,
) {
    let Delivery {
        member,
        partition,
        offset,
        asked_us,
        ..
    } = delivery;
    let is_final = ack_type != AckType::Release;
    let Some(first) = slot.finish else {
        slot.finish = is_final.then_some(Finish {
            member,
            asked_us,
            confirmed_us: us,
        });
        return;
    };
    let what = if asked_us > first.confirmed_us {
        "after it was finished by"
    } else if is_final && us.saturating_sub(asked_us.min(first.asked_us)) < BRIEF_US {
        "at the same time as"
    } else {
        return;
    };
    violations.add(Property::Shr2, || {
        format!(
            "member {member} held offset {offset} of partition {partition} {what} member {}",
            first.member
        )
    });
}

#[cfg(test)]
mod tests {
    use crate::AckOutcome::{Confirmed, Refused};
    use crate::AckType::{Accept, Reject, Release};
    use crate::queue::script::{broken, held};

    #[test]
    fn only_a_deposed_leader_delivers_a_finished_record() {
        for finish in [Accept, Reject] {
            let again = |outcome| {
                [
                    held([1, 2], 1, finish, Confirmed),
                    held([5_000, 5_001], 2, Release, outcome),
                ]
            };
            assert_eq!(broken(&again(Confirmed)), "SHR-2");
            assert_eq!(broken(&again(Refused)), "");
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
