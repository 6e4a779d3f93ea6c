//! Skips ids after the newest records of `_schemas` were lost. Running clients still know the lost ids (SCH-1).

use super::definition::to_json;
use super::record::{Key, RETIRED_PREFIX, Record, RetiredId};
use super::state::State;

/// Far more ids than a registry gives between two restore points, or within a mirror's lag.
const GAP_IDS: i32 = 10_000;

/// An event after which `_schemas` may lack acknowledged records.
#[derive(Clone, Copy, Debug)]
pub enum Loss<'a> {
    /// A restore from the bucket.
    Restore {
        /// The restore point's name.
        point: &'a str,
        /// Counts the restores. It widens the gap, because an earlier one may have begun at the same point.
        number: i32,
    },
    /// The forced stop of a mirror.
    ForcedStop {
        /// When the mirror took the topic.
        started_ms: i64,
    },
}

impl State {
    /// The record that leaves the gap for a loss, unless the log has it or no ids are left. It retires only the gap's
    /// last id, so the lost schemas can be imported.
    pub fn gap_after(&self, loss: Loss<'_>) -> Option<Record> {
        let (subject, gaps) = match loss {
            Loss::Restore { point, number } => (format!("{RETIRED_PREFIX}restore_{number}_{point}"), number.max(1)),
            Loss::ForcedStop { started_ms } => (format!("{RETIRED_PREFIX}mirror_{started_ms}"), 1),
        };
        if self.gaps.contains(&subject) {
            return None;
        }
        let id = self.highest_id.checked_add(GAP_IDS.checked_mul(gaps)?)?;
        let fingerprint = String::new();
        Some(Record {
            key: Key::Noop { subject: Some(subject) }.bytes(),
            value: Some(to_json(&RetiredId { id, fingerprint }).into_bytes()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_loss_leaves_one_gap() {
        let mut state = State::default();
        for (loss, highest_id) in [
            (Loss::ForcedStop { started_ms: 5 }, 10_000),
            (Loss::Restore { point: "p", number: 2 }, 30_000),
        ] {
            let gap = state.gap_after(loss).unwrap();
            state.replay(&gap.key, gap.value.as_deref()).unwrap();
            assert_eq!((state.highest_id, state.gap_after(loss)), (highest_id, None));
        }
    }
}
