//! The checks that depend on when a record may be finished.
//!
//! - (SHR-1) No record is lost. It is stored as finished, or the start offset passes it, only for a reason.
//! - (SHR-5) The dead letter of a rejected or exhausted record is committed before that.
//! - (SHR-6) The window from the first unfinished record to the last acquired one keeps its bound. In an ordered queue,
//!   only its unfinished records count.

use types::Offset;

use super::course::{DELIVERY_LIMIT, WINDOW};
use super::ledger::{AckType, Stored};
use super::story::{Content, Era, Story, Tale};
use crate::invariants::Violation;

/// The time of an event that never happened.
pub(super) const NEVER: u64 = u64::MAX;
/// The stored states ACKNOWLEDGED and ARCHIVED.
pub(super) const FINAL_STATES: [i8; 2] = [2, 4];

/// The earliest times at which a leader had a reason to finish a record.
#[derive(Debug, Clone, Copy)]
struct Reasons {
    /// It was accepted, deleted, or never meant for the group.
    without_letter_ms: u64,
    /// It was rejected, or reached the delivery limit.
    with_letter_ms: u64,
}

impl Reasons {
    fn first_ms(self) -> u64 {
        self.without_letter_ms.min(self.with_letter_ms)
    }
}

pub(super) fn check(story: &Story<'_>) -> Result<(), Violation> {
    for era in [Era::First, Era::Altered] {
        let reasons: Vec<Reasons> = story.tales.iter().map(|tale| reasons(story, tale, era)).collect();
        let mut passed = 0;
        for (_, stored) in story.stored.iter().filter(|(of, _)| *of == era) {
            let finals = stored
                .batches
                .iter()
                .filter(|it| FINAL_STATES.contains(&it.delivery_state));
            let finals = finals.flat_map(|it| it.first_offset.0..=it.last_offset.0);
            for offset in (passed..stored.start_offset.0).chain(finals) {
                let at = usize::try_from(offset).ok().filter(|at| *at < reasons.len());
                let at = at.ok_or_else(|| Violation::new("SHR-1", format!("beyond the log's end: {stored:?}")))?;
                check_finished(story, &story.tales[at], reasons[at], stored)?;
            }
            passed = passed.max(stored.start_offset.0);
        }
        check_window(story, &reasons, era)?;
    }
    let has_no_reason = |tale: &&Tale<'_>| !tale.letters.is_empty() && dead_ms(story, tale, 0) == NEVER;
    match story.tales.iter().find(has_no_reason) {
        Some(tale) => Err(story.broken("SHR-5", tale, "has a dead letter without a reason")),
        None => Ok(()),
    }
}

/// The earliest time at which a leader may have finished the record in this era.
pub(super) fn may_finish_ms(story: &Story<'_>, tale: &Tale<'_>, era: Era) -> u64 {
    reasons(story, tale, era).first_ms()
}

fn check_finished(story: &Story<'_>, tale: &Tale<'_>, reasons: Reasons, stored: &Stored) -> Result<(), Violation> {
    if reasons.first_ms() > stored.seen_ms {
        return Err(story.broken("SHR-1", tale, &format!("is lost by {stored:?}")));
    }
    let needs_letter = story.queue.settings.has_letters && reasons.without_letter_ms > stored.seen_ms;
    if needs_letter && !tale.letters.iter().any(|letter| letter.offset < stored.letters_end) {
        return Err(story.broken("SHR-5", tale, &format!("has no dead letter at {stored:?}")));
    }
    Ok(())
}

fn check_window(story: &Story<'_>, reasons: &[Reasons], era: Era) -> Result<(), Violation> {
    let mut passed_ms = 0;
    for (left, tale) in reasons
        .iter()
        .zip(story.tales.iter().skip(WINDOW + story.batch_records_max))
    {
        passed_ms = left.first_ms().max(passed_ms);
        let mut exchanges = tale.deliveries.iter().map(|it| it.exchange);
        let is_full = |at_ms: u64| {
            let earlier = (0..tale.offset.0).zip(reasons);
            !story.queue.settings.is_ordered || earlier.filter(|(_, it)| it.first_ms() > at_ms).count() >= WINDOW
        };
        if exchanges.any(|it| it.ended_ms < passed_ms && story.era(it) == Some(era) && is_full(it.ended_ms)) {
            return Err(story.broken("SHR-6", tale, "was acquired beyond the window"));
        }
    }
    Ok(())
}

fn reasons(story: &Story<'_>, tale: &Tale<'_>, era: Era) -> Reasons {
    let (since_ms, start) = match (era, story.alteration()) {
        (Era::Altered, Some((alteration, start))) => (alteration.sent_ms, start),
        _ => (0, first_start_offset(story)),
    };
    let is_due = tale.offset >= start && matches!(tale.content, Content::Record(_));
    let deleted_ms = story.deleted_ms(tale.offset).unwrap_or(NEVER);
    let accepted_ms = ack_ms(story, tale, AckType::Accept, since_ms);
    Reasons {
        without_letter_ms: if is_due { accepted_ms.min(deleted_ms) } else { 0 },
        with_letter_ms: dead_ms(story, tale, since_ms),
    }
}

/// The offset at which the group began. A leader that resolves `latest` must not skip what another has delivered.
fn first_start_offset(story: &Story<'_>) -> Offset {
    if !story.queue.settings.starts_at_latest {
        return story
            .queue
            .moved_at
            .get(&story.id.partition.0)
            .copied()
            .unwrap_or_default();
    }
    let stored = story.stored.iter().map(|(_, it)| it.start_offset).find(|it| it.0 >= 0);
    let is_first = |it: &&super::ledger::Delivery| story.era(it.exchange) == Some(Era::First);
    let delivered = story.tales.iter().find(|tale| tale.deliveries.iter().any(is_first));
    let offsets = stored.into_iter().chain(delivered.map(|tale| tale.offset));
    offsets.min().unwrap_or_default()
}

/// When the first acknowledgement of this type was sent that may have counted.
fn ack_ms(story: &Story<'_>, tale: &Tale<'_>, ack_type: AckType, since_ms: u64) -> u64 {
    let acks = story.counting(tale).filter(|ack| ack.ack_type == ack_type);
    let times = acks.map(|ack| ack.exchange.sent_ms).filter(|it| *it >= since_ms);
    times.min().unwrap_or(NEVER)
}

/// When the record may first have been rejected, or delivered for the last time.
fn dead_ms(story: &Story<'_>, tale: &Tale<'_>, since_ms: u64) -> u64 {
    let rejected_ms = ack_ms(story, tale, AckType::Reject, since_ms);
    if !story.queue.settings.has_limit() {
        return rejected_ms;
    }
    let last = tale.deliveries.iter().filter(|it| it.count == DELIVERY_LIMIT);
    let seen_ms = last
        .filter(|it| it.exchange.ended_ms >= since_ms)
        .map(|it| it.exchange.sent_ms);
    // The response with the last delivery may be lost. The count before it must be stored all the same.
    let mut batches = story.stored.iter().flat_map(|(_, it)| &it.batches);
    let was_close = batches.any(|it| {
        (it.delivery_state, it.delivery_count) == (0, DELIVERY_LIMIT - 1)
            && (it.first_offset..=it.last_offset).contains(&tale.offset)
    });
    let unseen_ms = story
        .queue
        .blind_fetches
        .iter()
        .filter(|_| was_close)
        .map(|it| it.sent_ms);
    seen_ms.chain(unseen_ms).fold(rejected_ms, u64::min)
}
