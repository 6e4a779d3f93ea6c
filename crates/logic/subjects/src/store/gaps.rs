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
    /// Any loss of records, if the log no longer reaches an id.
    Records {
        /// The highest id that the log is known to have had.
        highest_id: i32,
    },
    /// An event that leaves the highest id unknown, such as the forced stop of a mirror.
    Unknown {
        /// Tells the events apart.
        time_ms: i64,
    },
}

impl State {
    /// The record that leaves the gap for a loss, unless the log needs none. The lost schemas can be imported into the
    /// gap. Near the end of the ids, only the known ones are skipped.
    pub fn gap_after(&self, loss: Loss<'_>) -> Option<Record> {
        let above = |id: i32, gaps: i32| id.checked_add(GAP_IDS.checked_mul(gaps)?);
        let (name, id) = match loss {
            Loss::Restore { point, number } => (
                format!("restore_{number}_{point}"),
                above(self.highest_id, number.max(1))?,
            ),
            Loss::Records { highest_id } if highest_id <= self.highest_id => return None,
            Loss::Records { highest_id } => (format!("lost_{highest_id}"), above(highest_id, 1).unwrap_or(highest_id)),
            // Release 0.4 has written this name.
            Loss::Unknown { time_ms } => (format!("mirror_{time_ms}"), above(self.highest_id, 1)?),
        };
        let subject = format!("{RETIRED_PREFIX}{name}");
        if self.gaps.contains(&subject) {
            return None;
        }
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
            (Loss::Unknown { time_ms: 5 }, 10_000),
            (Loss::Restore { point: "p", number: 2 }, 30_000),
            (Loss::Records { highest_id: 100_001 }, 110_001),
        ] {
            let gap = state.gap_after(loss).unwrap();
            state.replay(&gap.key, gap.value.as_deref()).unwrap();
            assert_eq!((state.highest_id, state.gap_after(loss)), (highest_id, None));
        }
    }
}
