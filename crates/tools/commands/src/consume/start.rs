//! Where a consumer without a group begins to read.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use admin::groups::TopicPartition;
use anyhow::{Context as _, Result};
use rdkafka::consumer::{Consumer as _, StreamConsumer};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use terminal::clients::Quiet;
use terminal::output::note;

/// The first record to read in each partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Start {
    Beginning,
    End,
    /// This offset. A negative one counts back from the end.
    Offset(i64),
    /// The first record at or after this time, in milliseconds since 1970.
    Time(i64),
}

impl Start {
    /// Assigns the partitions to the consumer.
    pub(super) fn assign(
        self,
        consumer: &StreamConsumer<Quiet>,
        places: &[TopicPartition],
        timeout: Duration,
    ) -> Result<()> {
        let offsets: BTreeMap<TopicPartition, Offset> = match self {
            Self::Beginning => places.iter().map(|it| (it.clone(), Offset::Beginning)).collect(),
            Self::End => places.iter().map(|it| (it.clone(), Offset::End)).collect(),
            Self::Offset(wanted) => {
                let start = |((topic, index), held): (TopicPartition, Range<i64>)| {
                    let offset = nearest(wanted, &held);
                    if wanted >= 0 && offset != wanted {
                        note(&format!("{topic}-{index} has no offset {wanted}: starting at {offset}"));
                    }
                    ((topic, index), Offset::Offset(offset))
                };
                readable(consumer, places, timeout)?.into_iter().map(start).collect()
            }
            Self::Time(time) => {
                // The ends are read first. So a record that arrives between the two requests isn't skipped.
                let mut offsets = look_up(consumer, places, Offset::End, timeout)?;
                offsets.extend(look_up(consumer, places, Offset::Offset(time), timeout)?);
                let start = |place: &TopicPartition| offsets.get(place).copied().map_or(Offset::End, Offset::Offset);
                places.iter().map(|place| (place.clone(), start(place))).collect()
            }
        };
        assign(consumer, offsets)
    }
}

pub(crate) fn assign(
    consumer: &StreamConsumer<Quiet>,
    offsets: impl IntoIterator<Item = (TopicPartition, Offset)>,
) -> Result<()> {
    consumer
        .assign(&list_of(offsets)?)
        .context("assigning partitions failed")
}

/// The offsets that the consumer can read now. With `read_committed`, they end at the last stable offset.
pub(crate) fn readable(
    consumer: &StreamConsumer<Quiet>,
    places: &[TopicPartition],
    timeout: Duration,
) -> Result<BTreeMap<TopicPartition, Range<i64>>> {
    let starts = look_up(consumer, places, Offset::Beginning, timeout)?;
    let ends = look_up(consumer, places, Offset::End, timeout)?;
    let range = |place: &TopicPartition| -> Result<_> {
        let found = starts.get(place).zip(ends.get(place));
        let (start, end) = found.with_context(|| format!("the offsets of {}-{} are unknown", place.0, place.1))?;
        Ok((place.clone(), *start..*end))
    };
    places.iter().map(range).collect()
}

/// Sends ListOffsets with the consumer's isolation level. Partitions without such an offset are left out.
fn look_up(
    consumer: &StreamConsumer<Quiet>,
    places: &[TopicPartition],
    time: Offset,
    timeout: Duration,
) -> Result<BTreeMap<TopicPartition, i64>> {
    let asked = list_of(places.iter().map(|place| (place.clone(), time)))?;
    let found = consumer
        .offsets_for_times(asked, timeout)
        .context("looking up offsets failed")?;
    let mut offsets = BTreeMap::new();
    for one in found.elements() {
        let (topic, index) = (one.topic(), one.partition());
        one.error()
            .with_context(|| format!("looking up an offset of {topic}-{index} failed"))?;
        if let Offset::Offset(offset) = one.offset() {
            offsets.insert((topic.to_owned(), index), offset);
        }
    }
    Ok(offsets)
}

pub(crate) fn list_of(offsets: impl IntoIterator<Item = (TopicPartition, Offset)>) -> Result<TopicPartitionList> {
    let mut list = TopicPartitionList::new();
    for ((topic, index), offset) in offsets {
        // `add_partition_offset` would search the whole list for each partition.
        list.add_partition(&topic, index).set_offset(offset)?;
    }
    Ok(list)
}

fn nearest(wanted: i64, held: &Range<i64>) -> i64 {
    let offset = if wanted < 0 {
        held.end.saturating_add(wanted)
    } else {
        wanted
    };
    offset.min(held.end).max(held.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_outside_the_log_becomes_the_nearest_one() {
        let found = [0, 12, 99, -3, -99, i64::MIN].map(|wanted| nearest(wanted, &(10..20)));
        assert_eq!(found, [10, 12, 20, 17, 10, 10]);
    }
}
