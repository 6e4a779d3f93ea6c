//! (SHR-4) The start offset goes back only when the administrator alters it, and a confirmed alteration is stored.
//!
//! The stored leader epoch never falls either. Otherwise a deposed leader has written the state (SHR-2).

use super::ledger::Described;
use super::story::{Era, Story};
use crate::invariants::Violation;

pub(super) fn check(story: &Story<'_>) -> Result<(), Violation> {
    let mut state_epoch = None;
    for ((_, before), (_, stored)) in story.stored.iter().zip(story.stored.iter().skip(1)) {
        let broken = |promise, what| Err(Violation::new(promise, format!("{what}: {before:?}, then {stored:?}")));
        state_epoch = state_epoch.max(before.state_epoch);
        if stored.state_epoch > state_epoch && story.is_alteration(stored) {
            continue;
        }
        if stored.state_epoch.is_some() && stored.state_epoch < state_epoch {
            return broken("SHR-4", "the state epoch went back");
        }
        if stored.start_offset < before.start_offset {
            return broken("SHR-4", "the start offset went back");
        }
        if stored.leader_epoch < before.leader_epoch {
            return broken("SHR-2", "a deposed leader has written the state");
        }
    }
    let is_stored = story.stored.iter().any(|(era, _)| *era == Era::Altered);
    if let Some((alteration, _)) = story.alteration().filter(|(it, _)| it.is_confirmed && !is_stored) {
        let snapshots = story.stored.iter().filter(|(_, it)| it.state_epoch.is_some());
        let why = format!("{alteration:?} isn't in {:?}", snapshots.collect::<Vec<_>>());
        return Err(Violation::new("SHR-4", why));
    }
    check_descriptions(story)
}

/// Checks that every described start offset was stored, or is the end of a deletion.
fn check_descriptions(story: &Story<'_>) -> Result<(), Violation> {
    let is_stored = |it: &Described| {
        story
            .stored
            .iter()
            .any(|(_, stored)| story.may_stand_for(stored, it.position.1))
    };
    let is_deletion = |it: &Described| {
        story
            .queue
            .deletions
            .iter()
            .any(|(position, _)| *position == it.position)
    };
    let mut described = story
        .queue
        .described
        .iter()
        .filter(|it| it.position.0 == story.id.partition.0);
    match described.find(|it| !is_stored(it) && !is_deletion(it)) {
        Some(it) => Err(Violation::new("SHR-4", format!("{it:?} was never stored"))),
        None => Ok(()),
    }
}
