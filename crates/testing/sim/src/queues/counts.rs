//! (SHR-3) A record's deliveries are at most the limit, plus the leader changes that struck while it was acquired.
//!
//! The count is never above the limit, and rises with each delivery of one leader. A later leader may repeat the last
//! count, unless the record's release was confirmed.

use super::course::DELIVERY_LIMIT;
use super::ledger::{AckType, Delivery, Outcome};
use super::story::{Story, Tale};
use crate::invariants::Violation;

pub(super) fn check(story: &Story<'_>) -> Result<(), Violation> {
    let limit = if story.queue.settings.has_limit() {
        DELIVERY_LIMIT
    } else {
        i16::MAX
    };
    for tale in &story.tales {
        for (at, delivery) in tale.deliveries.iter().enumerate() {
            if !(1..=limit).contains(&delivery.count) {
                return Err(story.broken("SHR-3", tale, "was delivered beyond its limit"));
            }
            if let Some(what) = tale.deliveries[..at]
                .iter()
                .find_map(|it| fault(story, tale, it, delivery))
            {
                return Err(story.broken("SHR-3", tale, what));
            }
        }
    }
    Ok(())
}

fn fault(story: &Story<'_>, tale: &Tale<'_>, earlier: &Delivery, later: &Delivery) -> Option<&'static str> {
    if later.count < earlier.count && story.follows(earlier.exchange, later.exchange) {
        return Some("was delivered with a count that had fallen");
    }
    if later.count != earlier.count {
        return None;
    }
    if story.has_one_leader(earlier.exchange, later.exchange) {
        return Some("was delivered twice with one count by one leader");
    }
    let mut releases = story
        .counting(tale)
        .filter(|ack| (ack.ack_type, ack.outcome) == (AckType::Release, Outcome::Confirmed));
    // The release of a deleted record succeeds without a write.
    let was_released = releases.any(|ack| {
        story.precedes_deletion(tale.offset, ack.exchange)
            && story.follows(earlier.exchange, ack.exchange)
            && story.follows(ack.exchange, later.exchange)
    });
    was_released.then_some("was released, and delivered with the same count again")
}
