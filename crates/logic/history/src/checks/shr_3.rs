//! No record is delivered beyond its limit (SHR-3). Its count stays within the limit, and rises after each confirmed
//! release. A new leader may repeat the count of a record that was acquired when the leadership changed.

use crate::queue::{AckType, Delivery, Slot};
use crate::violations::{Property, Violations};

pub(crate) fn on_acquired(delivery: Delivery, limit: u16, violations: &mut Violations) {
    if !(1..=limit).contains(&delivery.delivery_count) {
        violations.add(Property::Shr3, || {
            format!("{}, with a limit of {limit}", words(delivery))
        });
    }
}

/// Checks a delivery of one record.
pub(crate) fn check_count(slot: &Slot, delivery: Delivery, violations: &mut Violations) {
    let released = slot.released_count;
    if released > 0 && delivery.delivery_count <= released && delivery.asked_us > slot.released_us {
        violations.add(Property::Shr3, || {
            format!("{}, after delivery {released} was released", words(delivery))
        });
    }
}

/// Notes a confirmed acknowledgement of one record.
pub(crate) fn on_confirmed(slot: &mut Slot, delivery: Delivery, ack_type: AckType, us: u64) {
    if ack_type == AckType::Release && delivery.delivery_count > slot.released_count {
        (slot.released_count, slot.released_us) = (delivery.delivery_count, us);
    }
}

fn words(delivery: Delivery) -> String {
    format!(
        "offset {} of partition {} came as delivery {}",
        delivery.offset, delivery.partition, delivery.delivery_count
    )
}

#[cfg(test)]
mod tests {
    use crate::AckOutcome::{Confirmed, Unknown};
    use crate::AckType::Release;
    use crate::queue::script::{broken, held};

    #[test]
    fn a_count_stays_within_the_limit() {
        for (count, expected) in [(0, "SHR-3"), (1, ""), (3, ""), (4, "SHR-3")] {
            assert_eq!(broken(&[held([1, 2], count, Release, Unknown)]), expected);
        }
    }

    #[test]
    fn a_count_rises_after_a_confirmed_release() {
        for (first, count, second, expected) in [
            (Confirmed, 3, Confirmed, ""),
            (Confirmed, 2, Confirmed, "SHR-3"),
            (Confirmed, 1, Confirmed, "SHR-3"),
            (Unknown, 2, Confirmed, ""),
            (Confirmed, 1, Unknown, "SHR-3"),
        ] {
            let entries = [held([1, 2], 2, Release, first), held([3, 4], count, Release, second)];
            assert_eq!(broken(&entries), expected, "{first:?} {count} {second:?}");
        }
    }
}
