//! How many records a topic got in the past, from the timestamps of its records.
//!
//! Kafka's protocol has no rates. ListOffsets gives the first offset at or after a time, so the difference between two
//! such offsets counts the records in between. Producers set the timestamps, and records that retention has deleted
//! don't count.

use std::collections::BTreeMap;

use anyhow::Result;

use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::groups::{FoundOffsets, LATEST, TopicPartition, offsets_at};

/// The offsets of partitions at one time.
type Offsets = BTreeMap<TopicPartition, i64>;

/// The number of offsets between each two neighbours of `times_ms`, which must ascend. Each time costs one request to
/// each of the `leaders`, except for partitions without newer records.
pub async fn records_between(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    times_ms: &[i64],
) -> Result<Vec<i64>> {
    let ends = known(offsets_at(brokers, leaders, leaders.keys(), LATEST).await?)?;
    let mut found: Vec<Offsets> = Vec::new();
    for time in times_ms {
        let with_newer_records = found.last().unwrap_or(&ends).keys();
        let offsets = offsets_at(brokers, leaders, with_newer_records, *time).await?;
        found.push(known(offsets)?);
    }
    Ok(growth(&found, &ends))
}

/// The partitions with a matching record. One failed partition fails all, because the sum would be too low.
fn known(found: FoundOffsets) -> Result<Offsets> {
    let mut offsets = Offsets::new();
    for (place, answer) in found {
        match answer {
            Ok(offset) => offsets.extend(offset.map(|offset| (place, offset))),
            Err(code) => accepted(&format!("listing the offsets of {}-{}", place.0, place.1), code, None)?,
        }
    }
    Ok(offsets)
}

/// The growth between neighbours. A partition that has no record at or after a time was at its end.
fn growth(found: &[Offsets], ends: &Offsets) -> Vec<i64> {
    let between = |(earlier, later): (&Offsets, &Offsets)| {
        let grown = earlier.iter().map(|(place, start)| {
            let end = later.get(place).or_else(|| ends.get(place)).unwrap_or(start);
            end.saturating_sub(*start).max(0)
        });
        grown.fold(0, i64::saturating_add)
    };
    found.iter().zip(found.iter().skip(1)).map(between).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets(offsets: &[i64]) -> Offsets {
        let places = (0..).map(|index| ("orders".to_owned(), index));
        places.zip(offsets.iter().copied()).collect()
    }

    #[test]
    fn a_partition_without_newer_records_counts_up_to_its_end() {
        let found = [
            offsets(&[0, 100]),
            offsets(&[10, 100]),
            offsets(&[30]),
            offsets(&[]),
            offsets(&[]),
        ];
        assert_eq!(growth(&found, &offsets(&[35, 107])), [10, 27, 5, 0]);
    }

    #[test]
    fn one_failed_partition_fails_the_answer() {
        let place = |index| ("orders".to_owned(), index);
        let mut found = FoundOffsets::from([(place(0), Ok(Some(4))), (place(1), Ok(None))]);
        assert_eq!(known(found.clone()).unwrap(), offsets(&[4]));
        found.insert(place(2), Err(types::ErrorCode::NotLeaderOrFollower.code()));
        assert!(known(found).unwrap_err().to_string().contains("orders-2"));
    }
}
