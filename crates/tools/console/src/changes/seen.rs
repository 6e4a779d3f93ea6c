//! Ties a change to the plan that its dialog has shown (CHANGE-2).
//!
//! The console keeps nothing between a preview and the change. The preview has a hidden field with a hash of the plan's
//! effect, command and premise. The change makes the plan again, and goes on only if that has the same hash. So a new
//! dialog is covered without doing anything, and only what it calls `figures` may differ.
//!
//! Offsets move with every record, so a plan that compared them could never be confirmed. Instead the field carries the
//! offsets that were shown, and the change uses these, as long as the logs still have them.

use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use super::draft::Plan;

/// The name of the hidden field.
pub(super) const SEEN: &str = "seen";

/// The field's value in a preview of this plan.
pub(super) fn stamp(plan: &Plan) -> String {
    stamp_at(plan, &Vec::from_iter(plan.offsets.iter().map(|it| it.planned)))
}

/// The offsets to apply the plan with. `None` unless `seen` is from a preview of the same plan.
pub(super) fn confirmed(plan: &Plan, seen: &str) -> Option<Vec<i64>> {
    let offsets: Vec<i64> = seen
        .split('.')
        .skip(1)
        .map(|it| it.parse().ok())
        .collect::<Option<_>>()?;
    let are_possible = offsets.len() == plan.offsets.len()
        && offsets
            .iter()
            .zip(&plan.offsets)
            .all(|(shown, now)| now.possible.contains(shown));
    (are_possible && stamp_at(plan, &offsets) == seen).then_some(offsets)
}

fn stamp_at(plan: &Plan, offsets: &[i64]) -> String {
    let mut hasher = DefaultHasher::new();
    (&plan.effect.0, &plan.command, plan.premise, offsets).hash(&mut hasher);
    let mut stamp = format!("{:x}", hasher.finish());
    for offset in offsets {
        // Writing to a string can't fail.
        let _ = write!(stamp, ".{offset}");
    }
    stamp
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;
    use crate::changes::draft::{Done, PlannedOffset};

    fn reset_to_end(start: i64, end: i64) -> Plan {
        let offsets = vec![PlannedOffset {
            planned: end,
            possible: start..=end,
        }];
        Plan::at_offsets(html! {}, None, offsets, |_| async { Ok(Done::here("")) }).with_figures(html! { (end) })
    }

    #[test]
    fn a_change_takes_the_shown_offsets_while_the_log_has_them() {
        let seen = stamp(&reset_to_end(0, 10));
        assert_eq!(confirmed(&reset_to_end(0, 25), &seen), Some(vec![10]));
        assert_eq!(confirmed(&reset_to_end(11, 25), &seen), None);
        assert_eq!(confirmed(&reset_to_end(0, 9), &seen), None);
        for damaged in [
            seen.replace(".10", ".9"),
            seen.replace(".10", ""),
            format!("{seen}.x"),
            String::new(),
        ] {
            assert_eq!(confirmed(&reset_to_end(0, 10), &damaged), None, "{damaged}");
        }
    }
}
