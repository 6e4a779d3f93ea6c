//! (SHR-3) A record's deliveries are at most the limit, plus the leader changes that struck while it was acquired.
//!
//! The count is never above the limit, and rises with each delivery of one leader. A later leader may repeat the last
//! count, unless the end of that delivery was stored or confirmed.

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
    if was_stored(story, tale, later) {
        return Some("was delivered with a count that was already stored");
    }
    // What remains is a delivery of which no replica has a trace. Only a write before each fetch's response would leave one.
    let mut releases = story
        .counting(tale)
        .filter(|ack| (ack.ack_type, ack.outcome) == (AckType::Release, Outcome::Confirmed));
    // The release of a deleted record succeeds without a write.
    let was_released = releases.any(|ack| {
        story.precedes_deletion(tale.offset, ack.exchange)
            && story.follows(earlier.exchange, ack.exchange)
            && story.precedes(ack.exchange, later.exchange)
    });
    was_released.then_some("was released, and delivered with the same count again")
}

/// Whether the leader of `delivery` must have known a stored count that is at least as high.
fn was_stored(story: &Story<'_>, tale: &Tale<'_>, delivery: &Delivery) -> bool {
    let fetch = delivery.exchange;
    let known = story.stored.iter().filter(|(era, stored)| {
        story.era(fetch) == Some(*era)
            && stored.seen_ms <= fetch.sent_ms
            && stored.leader_epoch <= *story.epochs(fetch).start()
    });
    known
        .flat_map(|(_, stored)| &stored.batches)
        .any(|it| (it.first_offset..=it.last_offset).contains(&tale.offset) && it.delivery_count >= delivery.count)
}
