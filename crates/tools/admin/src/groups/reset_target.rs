//! Finds a partition's new offset, for every tool that resets offsets. Each tool words the outcome itself.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{EARLIEST, FoundOffsets, LATEST, TopicPartition, offsets_at};
use crate::brokers::Brokers;

/// Where a reset puts the offsets. Each is clamped to the range between its partition's start and end offsets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResetTarget {
    /// The oldest record.
    Earliest,
    /// The end, after the last record.
    Latest,
    /// This offset.
    Offset(i64),
    /// This many records forward, or back if negative.
    Shift(i64),
    /// The first record at or after this time, in milliseconds since 1970.
    Timestamp(i64),
    /// The first record that is younger than this.
    Duration(Duration),
}

/// Why a partition gets no new offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoNewOffset {
    /// The group has no offset to shift.
    NothingToShift,
    /// No leader has answered for the partition.
    NoLeader,
    /// The leader has answered with this error code.
    Refused(i16),
    /// The leader doesn't know the start offset.
    NoStart,
    /// The leader doesn't know the end offset.
    NoEnd,
}

/// The offsets of the logs that a reset depends on.
#[derive(Debug)]
pub struct LogOffsets {
    starts: FoundOffsets,
    ends: FoundOffsets,
    at_time: FoundOffsets,
}

impl LogOffsets {
    /// Asks the leaders. A reset to a time needs its `timestamp`.
    pub async fn look_up(
        brokers: &mut Brokers,
        leaders: &BTreeMap<TopicPartition, i32>,
        places: &BTreeSet<TopicPartition>,
        timestamp: Option<i64>,
    ) -> anyhow::Result<Self> {
        let starts = offsets_at(brokers, leaders, places, EARLIEST).await?;
        let ends = offsets_at(brokers, leaders, places, LATEST).await?;
        let at_time = match timestamp {
            Some(timestamp) => offsets_at(brokers, leaders, places, timestamp).await?,
            None => FoundOffsets::new(),
        };
        Ok(Self { starts, ends, at_time })
    }

    /// The offset that the target asks for, and the new offset. `before` is the group's offset. If no record is at or
    /// after the target's time, it asks for none, and gets the end offset, as with Kafka's tool.
    pub fn resolve(
        &self,
        place: &TopicPartition,
        target: ResetTarget,
        before: Option<i64>,
    ) -> Result<(Option<i64>, i64), NoNewOffset> {
        let start = found(&self.starts, place).and_then(|start| start.ok_or(NoNewOffset::NoStart));
        let end = found(&self.ends, place).and_then(|end| end.ok_or(NoNewOffset::NoEnd));
        let wanted = match target {
            ResetTarget::Earliest => return start.map(|start| (Some(start), start)),
            ResetTarget::Latest => return end.map(|end| (Some(end), end)),
            ResetTarget::Offset(offset) => Some(offset),
            ResetTarget::Shift(records) => Some(before.ok_or(NoNewOffset::NothingToShift)?.saturating_add(records)),
            ResetTarget::Timestamp(_) | ResetTarget::Duration(_) => found(&self.at_time, place)?,
        };
        let (start, end) = (start?, end?);
        Ok((wanted, wanted.unwrap_or(end).min(end).max(start)))
    }
}

/// The offset that ListOffsets returned for a partition. A failed lookup is an error. If it were treated as "no
/// matching record", the group would be reset to the end offset and skip records.
fn found(offsets: &FoundOffsets, place: &TopicPartition) -> Result<Option<i64>, NoNewOffset> {
    let answer = offsets.get(place).ok_or(NoNewOffset::NoLeader)?;
    answer.map_err(NoNewOffset::Refused)
}

#[cfg(test)]
mod tests {
    use super::ResetTarget::{Earliest, Latest, Offset, Shift, Timestamp};
    use super::*;

    #[test]
    fn a_target_stays_inside_the_log_and_a_failed_lookup_is_not_its_end() {
        let place = ("t".to_owned(), 0);
        let one = |answer| FoundOffsets::from([(place.clone(), answer)]);
        let none = FoundOffsets::new;
        for (target, before, at_time, expected) in [
            (Earliest, None, none(), Ok((Some(10), 10))),
            (Latest, None, none(), Ok((Some(20), 20))),
            (Offset(3), None, none(), Ok((Some(3), 10))),
            (Shift(-2), Some(15), none(), Ok((Some(13), 13))),
            (Shift(i64::MAX), Some(15), none(), Ok((Some(i64::MAX), 20))),
            (Shift(1), None, none(), Err(NoNewOffset::NothingToShift)),
            (Timestamp(1), None, one(Ok(Some(12))), Ok((Some(12), 12))),
            (Timestamp(1), None, one(Ok(None)), Ok((None, 20))),
            (Timestamp(1), None, one(Err(6)), Err(NoNewOffset::Refused(6))),
            (Timestamp(1), None, none(), Err(NoNewOffset::NoLeader)),
        ] {
            let (starts, ends) = (one(Ok(Some(10))), one(Ok(Some(20))));
            let logs = LogOffsets { starts, ends, at_time };
            assert_eq!(logs.resolve(&place, target, before), expected, "{target:?}");
        }
    }
}
