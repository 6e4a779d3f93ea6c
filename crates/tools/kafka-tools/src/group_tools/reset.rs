//! `--reset-offsets` of all three tools: computes the new offsets, and prints them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use admin::brokers::Brokers;
use admin::error_advice::accepted;
use admin::groups::{EARLIEST, FoundOffsets, LATEST, TopicPartition, committed_offsets, current_leaders, offsets_at};
use admin::output::{note, write_line};
use admin::printable::printable;
use anyhow::{Result, bail};
use types::ErrorCode;

use super::failure::{is_unknown_group, print_error};
use super::listing::GroupType;
use super::reset_plan::{Plan, read_plan, write_plan};
use super::time_text::{parse_datetime, parse_duration};
use crate::toolkit::columns::{padded, width};
use crate::toolkit::options::{Options, UsageError};

pub(crate) type Offsets = BTreeMap<TopicPartition, i64>;

/// The inputs of an offset reset: the command line's options, the brokers, and each partition's leader.
pub(crate) struct Reset<'a> {
    options: &'a Options,
    brokers: &'a mut Brokers,
    leaders: BTreeMap<TopicPartition, i32>,
}

/// Whether a group in this state, or one that doesn't exist, may be reset. Prints an error if it may not.
pub(crate) fn is_inactive(group: &str, state: Result<String>) -> Result<bool> {
    let state = match state {
        Err(error) if is_unknown_group(&error) => return Ok(true),
        state => state?,
    };
    let is_inactive = matches!(state.as_str(), "Empty" | "Dead");
    if !is_inactive {
        print_error(&format!(
            "Assignments can only be reset if the group '{}' is inactive, but the current state is {state}.",
            printable(group)
        ))?;
    }
    Ok(is_inactive)
}

/// The committed offsets of a consumer group or a streams group.
pub(crate) async fn committed(brokers: &mut Brokers, group: &str) -> Result<Offsets> {
    let committed = committed_offsets(brokers, group).await?;
    Ok(committed.into_iter().map(|(place, at)| (place, at.offset)).collect())
}

impl<'a> Reset<'a> {
    /// Looks up the leaders. Call it after the group's coordinator has answered.
    pub(crate) async fn new(options: &'a Options, brokers: &'a mut Brokers) -> Result<Self> {
        let leaders = current_leaders(brokers).await?;
        Ok(Self {
            options,
            brokers,
            leaders,
        })
    }

    /// The partitions of `all`, or else those that the values of the option `topics` name.
    pub(crate) fn places<T>(
        &self,
        topics: &str,
        all: Option<&BTreeMap<TopicPartition, T>>,
    ) -> Result<BTreeSet<TopicPartition>> {
        let mut places: BTreeSet<TopicPartition> = all.into_iter().flat_map(BTreeMap::keys).cloned().collect();
        for text in self.options.values(topics).filter(|_| all.is_none()) {
            places.extend(topic_partitions(text, &self.leaders)?);
        }
        self.check(&places)?;
        Ok(places)
    }

    /// Refuses partitions that don't exist or have no leader.
    fn check(&self, places: &BTreeSet<TopicPartition>) -> Result<()> {
        let named = |places: Vec<&TopicPartition>| {
            let names = places.iter().map(|(topic, partition)| format!("{topic}-{partition}"));
            names.collect::<Vec<_>>().join(",")
        };
        let missing: Vec<&TopicPartition> = places
            .iter()
            .filter(|place| !self.leaders.contains_key(place))
            .collect();
        if !missing.is_empty() {
            bail!("The partitions \"{}\" do not exist", named(missing));
        }
        let leads = |place: &TopicPartition| self.leaders.get(place).is_some_and(|leader| *leader >= 0);
        let leaderless: Vec<&TopicPartition> = places.iter().filter(|place| !leads(place)).collect();
        if !leaderless.is_empty() {
            bail!("The partitions \"{}\" have no leader", named(leaderless));
        }
        Ok(())
    }

    /// The new offsets of the scenario that the options name.
    pub(crate) async fn offsets(
        &mut self,
        group: &str,
        places: &BTreeSet<TopicPartition>,
        committed: &Offsets,
    ) -> Result<Offsets> {
        let options = self.options;
        if let Some(offset) = options.number::<i64>("to-offset")? {
            return self
                .within(places.iter().map(|place| (place.clone(), offset)).collect())
                .await;
        }
        if options.has("to-earliest") {
            return self.at(places, EARLIEST, "starting offset").await;
        }
        if options.has("to-latest") {
            return self.at(places, LATEST, "ending offset").await;
        }
        if let Some(records) = options.number::<i64>("shift-by")? {
            let mut wanted = Offsets::new();
            for place in places {
                let Some(offset) = committed.get(place) else {
                    return Err(UsageError::of(format!(
                        "Cannot shift offset for partition {}-{} since there is no current committed offset",
                        place.0, place.1
                    )));
                };
                wanted.insert(place.clone(), offset.saturating_add(records));
            }
            return self.within(wanted).await;
        }
        if let Some(text) = options.value("to-datetime")? {
            return self.at_time(places, parse_datetime(text)?).await;
        }
        if let Some(text) = options.value("by-duration")? {
            let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?;
            return self.at_time(places, now.saturating_sub(parse_duration(text)?)).await;
        }
        if let Some(file) = options.value("from-file")? {
            let named: Vec<&str> = options.values("group").collect();
            let mut plan = read_plan(Path::new(file), &named)?;
            let Some(wanted) = plan.remove(group) else {
                print_error(&format!("No reset plan for group {} found", printable(group)))?;
                return Ok(Offsets::new());
            };
            return self.within(wanted).await;
        }
        // `--to-current` keeps the committed offset. A partition without a committed offset is reset to its end offset.
        let mut offsets: Offsets = committed.clone();
        offsets.retain(|place, _| places.contains(place));
        let others = places
            .iter()
            .filter(|place| !committed.contains_key(place))
            .cloned()
            .collect();
        offsets.extend(self.at(&others, LATEST, "ending offset").await?);
        Ok(offsets)
    }

    async fn at(&mut self, places: &BTreeSet<TopicPartition>, timestamp: i64, what: &str) -> Result<Offsets> {
        let found = offsets_at(self.brokers, &self.leaders, places, timestamp).await?;
        let mut offsets = Offsets::new();
        for place in places {
            let Some(offset) = found_at(&found, place)? else {
                return Err(UsageError::of(format!(
                    "Error getting {what} of topic partition: {}-{}",
                    place.0, place.1
                )));
            };
            offsets.insert(place.clone(), offset);
        }
        Ok(offsets)
    }

    async fn at_time(&mut self, places: &BTreeSet<TopicPartition>, timestamp: i64) -> Result<Offsets> {
        let found = offsets_at(self.brokers, &self.leaders, places, timestamp).await?;
        let mut offsets = Offsets::new();
        let mut empty = BTreeSet::new();
        for place in places {
            match found_at(&found, place)? {
                Some(offset) => {
                    offsets.insert(place.clone(), offset);
                }
                None => {
                    write_line(&format!(
                        "\nWarn: Partition {} from topic {} is empty. Falling back to latest known offset.",
                        place.1, place.0
                    ))?;
                    empty.insert(place.clone());
                }
            }
        }
        offsets.extend(self.at(&empty, LATEST, "offset by timestamp").await?);
        Ok(offsets)
    }

    /// Clamps each offset to the range between its partition's start and end offsets.
    async fn within(&mut self, wanted: Offsets) -> Result<Offsets> {
        let places: BTreeSet<TopicPartition> = wanted.keys().cloned().collect();
        self.check(&places)?;
        let starts = self.at(&places, EARLIEST, "starting offset").await?;
        let ends = self.at(&places, LATEST, "ending offset").await?;
        let bounded = wanted.into_iter().map(|(place, offset)| {
            let start = starts.get(&place).copied().unwrap_or(offset);
            let end = ends.get(&place).copied().unwrap_or(offset);
            let (bound, which) = if offset > end {
                (end, "higher than latest")
            } else if offset < start {
                (start, "lower than earliest")
            } else {
                return (place, offset);
            };
            note(&format!(
                "New offset ({offset}) is {which} offset for topic partition {}-{}. Value will be set to {bound}",
                place.0, place.1
            ));
            (place, bound)
        });
        Ok(bounded.collect())
    }
}

fn found_at(found: &FoundOffsets, place: &TopicPartition) -> Result<Option<i64>> {
    match found.get(place) {
        Some(Ok(offset)) => Ok(*offset),
        Some(Err(code)) => accepted(&format!("looking up {}-{}", place.0, place.1), *code, None).map(|()| None),
        None => Ok(None),
    }
}

/// Parses `topic` or `topic:0,1` into partitions.
pub(super) fn topic_partitions(
    text: &str,
    leaders: &BTreeMap<TopicPartition, i32>,
) -> Result<BTreeSet<TopicPartition>> {
    let Some((topic, list)) = text.split_once(':') else {
        let all = leaders.keys().filter(|(topic, _)| topic == text);
        let all: BTreeSet<TopicPartition> = all.cloned().collect();
        if all.is_empty() {
            let what = format!("looking for topic {text}");
            accepted(&what, ErrorCode::UnknownTopicOrPartition.code(), None)?;
        }
        return Ok(all);
    };
    if list.is_empty() || list.contains(':') {
        return Err(UsageError::of(format!(
            "Invalid topic arg '{text}', expected topic name and partitions"
        )));
    }
    let numbers = list.split(',').map(|number| {
        let parsed = number.parse().map(|number| (topic.to_owned(), number));
        parsed.map_err(|_| UsageError::of(format!("Invalid partition '{number}' specified in topic arg '{text}''")))
    });
    numbers.collect()
}

/// The new offsets as CSV, if `--export` is given.
pub(crate) fn export(options: &Options, plan: &Plan) -> Option<String> {
    let with_group = options.values("group").count() != 1;
    options.has("export").then(|| write_plan(plan, with_group))
}

/// The new offsets as a table. Only the tool for streams groups has columns of a fixed width.
pub(crate) fn table(plan: &Plan, kind: GroupType) -> String {
    let group_width = width(15, plan.keys().map(String::as_str));
    let topics = plan.values().flat_map(BTreeMap::keys);
    let topic_width = width(15, topics.map(|(topic, _)| topic.as_str()));
    let widths = match kind {
        GroupType::Streams => [30, 30, 10, 15],
        GroupType::Consumer | GroupType::Share => [group_width, topic_width, 10, 0],
    };
    let line = |group: &str, topic: &str, partition: &str, offset: &str| {
        format!(
            "\n{}",
            padded([group, topic, partition, offset].into_iter().zip(widths))
        )
    };
    let mut text = String::new();
    if !plan.is_empty() {
        text = line("GROUP", "TOPIC", "PARTITION", "NEW-OFFSET");
    }
    for (group, offsets) in plan {
        for ((topic, partition), offset) in offsets {
            text.push_str(&line(group, topic, &partition.to_string(), &offset.to_string()));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_new_offsets_are_a_table_of_four_columns() {
        let plan = Plan::from([("g".to_owned(), Offsets::from([(("orders".to_owned(), 1), 42)]))]);
        assert_eq!(
            table(&plan, GroupType::Consumer),
            "\nGROUP           TOPIC           PARTITION  NEW-OFFSET\ng               orders          1          42"
        );
        assert_eq!(table(&Plan::new(), GroupType::Consumer), "");
    }

    #[test]
    fn a_topic_selects_all_or_only_the_named_partitions() {
        let leaders = BTreeMap::from([
            (("t".to_owned(), 0), 1),
            (("t".to_owned(), 1), 1),
            (("u".to_owned(), 0), 1),
        ]);
        let read = |text| topic_partitions(text, &leaders);
        assert_eq!(read("t").unwrap().len(), 2);
        assert_eq!(read("t:5").unwrap(), BTreeSet::from([("t".to_owned(), 5)]));
        for bad in ["t:", "t:a", "t:1:2", "x"] {
            read(bad).unwrap_err();
        }
    }
}
