//! Where a consumer without a group begins to read.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::{Duration, UNIX_EPOCH};

use admin::clients::Quiet;
use admin::duration::parse_duration;
use admin::groups::TopicPartition;
use admin::output::note;
use anyhow::{Context as _, Result};
use chrono::{DateTime, NaiveDateTime};
use rdkafka::consumer::{Consumer as _, StreamConsumer};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};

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

/// Parses `--since` to milliseconds since 1970.
pub(super) fn parse_time(text: &str) -> Result<i64, String> {
    time_at(text.trim(), UNIX_EPOCH.elapsed().map_err(|error| error.to_string())?)
}

fn time_at(text: &str, now: Duration) -> Result<i64, String> {
    let expected = "expected an age as in 10m, a time as in 2026-01-31T12:00:00+01:00, or milliseconds since 1970";
    if let Ok(number) = text.parse::<i64>() {
        return match number {
            ..0 => Err(expected.to_owned()),
            // As milliseconds, these numbers would be in 1970, and all records would be printed.
            1_000_000_000..10_000_000_000 => Err(format!("this looks like seconds: give milliseconds, {number}000")),
            _ => Ok(number),
        };
    }
    if text.ends_with(char::is_alphabetic)
        && let Ok(age) = parse_duration(text.trim_start_matches('-'))
    {
        return i64::try_from(now.saturating_sub(age).as_millis()).map_err(|error| error.to_string());
    }
    let text = text.to_uppercase().replacen(' ', "T", 1);
    let text = if text.contains('T') {
        text
    } else {
        format!("{text}T00:00")
    };
    let time = ["%Y-%m-%dT%H:%M:%S%.f", "%Y-%m-%dT%H:%M"].iter().find_map(|form| {
        let zoned = DateTime::parse_from_str(&text, &format!("{form}%#z")).map(|time| time.timestamp_millis());
        let plain = NaiveDateTime::parse_from_str(&text, form).map(|time| time.and_utc().timestamp_millis());
        zoned.or(plain).ok()
    });
    // Negative times have special meanings in ListOffsets.
    time.map(|time| time.max(0)).ok_or_else(|| expected.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_outside_the_log_becomes_the_nearest_one() {
        let found = [0, 12, 99, -3, -99, i64::MIN].map(|wanted| nearest(wanted, &(10..20)));
        assert_eq!(found, [10, 12, 20, 17, 10, 10]);
    }

    #[test]
    fn a_time_is_an_age_a_date_or_milliseconds() {
        const NOON: i64 = 1_709_208_000_000;
        let time = |text| time_at(text, Duration::from_millis(NOON as u64 + 600_000));
        for text in [
            "10m",
            "-600s",
            "1709208000000",
            "2024-02-29T12:00:00Z",
            "2024-02-29 12:00",
            "2024-02-29T13:00:00.000+01:00",
            "2024-02-29 07:00-05",
        ] {
            assert_eq!(time(text), Ok(NOON), "{text}");
        }
        assert_eq!(time("2024-02-29"), Ok(NOON - 12 * 3_600_000));
        assert_eq!(time("1969-12-31"), Ok(0));
        assert!(time("1709208000").unwrap_err().contains("1709208000000"));
        for text in ["", "-1", "1.5", "yesterday", "2023-02-29", "01/02/2024"] {
            time(text).unwrap_err();
        }
    }
}
