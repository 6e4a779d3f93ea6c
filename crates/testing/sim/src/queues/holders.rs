//! (SHR-2) One member at a time holds a record, and only that member's acknowledgement counts. A finished record has
//! no holder any more.

use super::course::LOCK_MS;
use super::finished::may_finish_ms;
use super::ledger::{AckType, Delivery, Outcome};
use super::story::{Era, Story, Tale};
use crate::invariants::Violation;

pub(super) fn check(story: &Story<'_>) -> Result<(), Violation> {
    for tale in &story.tales {
        for first in &tale.deliveries {
            if tale.deliveries.iter().any(|it| is_still_held(story, tale, first, it)) {
                return Err(story.broken("SHR-2", tale, "was delivered while a member held it"));
            }
        }
        if tale
            .deliveries
            .iter()
            .any(|it| story.follows_deletion(tale.offset, it.exchange))
        {
            return Err(story.broken("DEL-3", tale, "was deleted, and delivered afterwards"));
        }
        // An acknowledgement below the start offset succeeds, whoever sends it. A deletion moves the start offset
        // before it is confirmed, and a new leader may not know of it then.
        let confirmed = tale.acks.iter().filter(|ack| ack.outcome == Outcome::Confirmed);
        for ack in confirmed.filter(|ack| story.precedes_deletion(tale.offset, ack.exchange)) {
            let is_final = matches!(ack.ack_type, AckType::Accept | AckType::Reject);
            if is_final
                && tale
                    .deliveries
                    .iter()
                    .any(|it| story.precedes(ack.exchange, it.exchange))
            {
                return Err(story.broken("SHR-2", tale, "was finished, and delivered again"));
            }
            let was_unfinished = |era: Era| may_finish_ms(story, tale, era) > ack.exchange.ended_ms;
            if story.is_void(tale, ack) && story.era(ack.exchange).is_some_and(was_unfinished) {
                return Err(story.broken("SHR-2", tale, "was acknowledged by a member that didn't hold it"));
            }
        }
    }
    Ok(())
}

/// Whether the member of `first` certainly held the record when the same leader delivered it again.
fn is_still_held(story: &Story<'_>, tale: &Tale<'_>, first: &Delivery, second: &Delivery) -> bool {
    let (mut locked_ms, again_ms) = (first.exchange.sent_ms, second.exchange.ended_ms);
    if second.count <= first.count || !story.has_one_leader(first.exchange, second.exchange) {
        return false;
    }
    let own = tale.acks.iter().filter(|ack| ack.member == first.member);
    for ack in own.filter(|ack| (first.exchange.sent_ms..=again_ms).contains(&ack.exchange.sent_ms)) {
        let is_next = first.count + 1 == second.count && ack.exchange.ended_ms <= second.exchange.sent_ms;
        match (ack.ack_type, ack.outcome) {
            (AckType::Renew, Outcome::Confirmed) if is_next && story.has_one_leader(first.exchange, ack.exchange) => {
                locked_ms = ack.exchange.sent_ms;
            }
            (AckType::Renew, _) | (_, Outcome::Refused) => {}
            _ => return false,
        }
    }
    // Times are whole milliseconds, so a lock may seem to end one early.
    again_ms + 1 < locked_ms + LOCK_MS && again_ms <= story.queue.sessions[first.session]
}
