//! The checks of a group with `klamm.share.order=key`.
//!
//! - (ORD-1) A record is delivered only after the end of each earlier record of its key is stored.
//! - (ORD-2) No two members hold a key at one time.
//! - (ORD-4) A member gets the log's record with its timestamp, key and headers. `session` checks a response's form.
//!
//! A deleted record counts as finished for ORD-1. Its lock still counts for ORD-2.

use std::collections::BTreeMap;

use types::Offset;

use super::finished::{FINAL_STATES, NEVER, may_finish_ms};
use super::ledger::{AckType, Delivery, Outcome, Stored};
use super::story::{Content, Era, Story, Tale};
use crate::invariants::Violation;

/// The name in the run's statistics for a delivery after an earlier record of its key.
pub(super) const SUCCESSOR: &str = "judged successor";
/// The same for a key that goes to another member under another leader, with a record from before the change.
pub(super) const HANDOVER: &str = "judged delivery after a handover";
/// The same within the time of one lock, which only a planned change of the leader allows.
pub(super) const QUICK_HANDOVER: &str = "judged delivery after a quick handover";

/// A member certainly had a lock, from the end of the delivery until `until_ms`.
struct Hold<'a> {
    tale: &'a Tale<'a>,
    delivery: &'a Delivery,
    until_ms: u64,
}

pub(super) fn check(story: &Story<'_>, count: &dyn Fn(&'static str)) -> Result<(), Violation> {
    let mut keys: BTreeMap<&[u8], Vec<&Tale<'_>>> = BTreeMap::new();
    for tale in &story.tales {
        if tale.deliveries.iter().any(|it| it.record != tale.record) {
            return Err(story.broken("ORD-4", tale, &format!("wasn't delivered as {:?}", tale.record)));
        }
        if let (Content::Record(_), Some(key)) = (&tale.content, tale.record.as_ref().and_then(|it| it.key.as_deref()))
        {
            keys.entry(key).or_default().push(tale);
        }
    }
    for tales in keys.values() {
        check_sequence(story, tales, Era::First, count)?;
        check_sequence(story, tales, Era::Altered, count)?;
        check_locks(story, tales, count)?;
    }
    Ok(())
}

fn check_sequence(
    story: &Story<'_>,
    tales: &[&Tale<'_>],
    era: Era,
    count: &dyn Fn(&'static str),
) -> Result<(), Violation> {
    // The earlier record that has held the key for the longest, and until when.
    let mut last: Option<(&Tale<'_>, u64)> = None;
    for &tale in tales {
        for delivery in tale.deliveries.iter().filter(|it| story.era(it.exchange) == Some(era)) {
            let Some((earlier, free_ms)) = last else { break };
            count(SUCCESSOR);
            if delivery.exchange.ended_ms < free_ms {
                let what = format!("held its key until {free_ms}, and was overtaken by {delivery:?}");
                return Err(story.broken("ORD-1", earlier, &what));
            }
        }
        let finished_ms = may_finish_ms(story, tale, era).max(may_be_stored_ms(story, tale.offset, era));
        let free_ms = finished_ms.min(story.deleted_ms(tale.offset).unwrap_or(NEVER));
        last = last.filter(|(_, ms)| *ms > free_ms).or(Some((tale, free_ms)));
    }
    Ok(())
}

/// The earliest time at which the end of a record may have been committed.
fn may_be_stored_ms(story: &Story<'_>, offset: Offset, era: Era) -> u64 {
    if story.queue.has_missed_states {
        return 0;
    }
    let ends_it = |stored: &Stored| {
        let mut finals = stored
            .batches
            .iter()
            .filter(|it| FINAL_STATES.contains(&it.delivery_state));
        offset < stored.start_offset || finals.any(|it| (it.first_offset..=it.last_offset).contains(&offset))
    };
    let first = story.stored.iter().find(|(of, stored)| *of == era && ends_it(stored));
    first.map_or(NEVER, |(_, stored)| stored.uncommitted_ms)
}

fn check_locks(story: &Story<'_>, tales: &[&Tale<'_>], count: &dyn Fn(&'static str)) -> Result<(), Violation> {
    let mut holds = Vec::new();
    for &tale in tales {
        for &delivery in &tale.deliveries {
            let (exchange, until_ms) = (delivery.exchange, held_until_ms(story, tale, delivery));
            if exchange.ended_ms <= until_ms && story.era(exchange).is_some() {
                holds.push(Hold {
                    tale,
                    delivery,
                    until_ms,
                });
            }
        }
    }
    holds.sort_by_key(|it| it.delivery.exchange.ended_ms);
    for (at, hold) in holds.iter().enumerate() {
        let Some(next) = holds[at..].iter().find(|it| it.delivery.member != hold.delivery.member) else {
            continue;
        };
        let (first, second) = (hold.delivery.exchange, next.delivery.exchange);
        if story.era(first) != story.era(second) {
            continue;
        }
        if second.ended_ms < hold.until_ms {
            let what = format!(
                "was held until {}, and its key went to {:?}",
                hold.until_ms, next.delivery
            );
            return Err(story.broken("ORD-2", hold.tale, &what));
        }
        let later = story.tales.iter().skip_while(|it| it.offset < next.tale.offset);
        let mut fetches = later.flat_map(|it| &it.deliveries).map(|it| it.exchange);
        if first.node != second.node && fetches.any(|it| it.node == first.node && it.ended_ms < second.sent_ms) {
            count(if second.ended_ms < first.sent_ms + story.queue.settings.lock_ms {
                QUICK_HANDOVER
            } else {
                HANDOVER
            });
        }
    }
    Ok(())
}

/// The time until which the lock of a delivery has certainly run.
fn held_until_ms(story: &Story<'_>, tale: &Tale<'_>, delivery: &Delivery) -> u64 {
    let fetch = delivery.exchange;
    // Times are whole milliseconds, so a lock may seem to end one early.
    let mut until_ms = fetch.sent_ms + story.queue.settings.lock_ms - 1;
    for ack in tale
        .acks
        .iter()
        .filter(|it| it.member == delivery.member && it.exchange.node == fetch.node)
    {
        let exchange = ack.exchange;
        let is_later = exchange.sent_ms >= fetch.ended_ms;
        match (ack.ack_type, ack.outcome) {
            (AckType::Renew, Outcome::Confirmed)
                if is_later && exchange.ended_ms < until_ms && story.has_one_leader(fetch, exchange) =>
            {
                until_ms = exchange.sent_ms + story.queue.settings.lock_ms - 1;
            }
            (AckType::Renew, _) | (_, Outcome::Refused) => {}
            (_, Outcome::Confirmed) if !is_later => {}
            // An earlier request without a response may still arrive.
            _ => until_ms = until_ms.min(exchange.sent_ms),
        }
    }
    let closed_ms = story.queue.closed_ms.get(&delivery.member).copied();
    closed_ms.map_or(until_ms, |closed_ms| closed_ms.min(until_ms))
}
