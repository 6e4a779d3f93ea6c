//! `--reset-offsets` of all three tools: reads the scenario, and prints the new offsets in Kafka's words.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use admin::brokers::Brokers;
use admin::error_advice::{accepted, refusal};
use admin::groups::{LogOffsets, NoNewOffset, ResetTarget, TopicPartition, committed_offsets, leaders_of};
use admin::printable::printable;
use anyhow::{Error, Result, anyhow, bail};
use terminal::output::note;
use types::ErrorCode;

use super::failure::{is_unknown_group, print_error};
use super::listing::GroupType;
use super::reset_plan::{Plan, read_plan, write_plan};
use super::time_text::{parse_datetime, parse_duration};
use crate::toolkit::columns::{padded, width};
use crate::toolkit::options::{Options, UsageError};
use crate::toolkit::report::write_line;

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

/// Whether a reset has no offsets for a group that the command line names. Says so on standard error.
pub(crate) fn is_missed(options: &Options, group: &str, offsets: &Offsets) -> bool {
    let is_missed = offsets.is_empty() && options.has("group");
    if is_missed {
        note(&format!("Group '{}' has no offsets to reset.", printable(group)));
    }
    is_missed
}

/// The committed offsets of a consumer group or a streams group.
pub(crate) async fn committed(brokers: &mut Brokers, group: &str) -> Result<Offsets> {
    let committed = committed_offsets(brokers, group).await?;
    Ok(committed.into_iter().map(|(place, at)| (place, at.offset)).collect())
}

impl<'a> Reset<'a> {
    /// Looks up the leaders. Call it after the group's coordinator has answered.
    pub(crate) async fn new(options: &'a Options, brokers: &'a mut Brokers) -> Result<Self> {
        Self::of_topics(options, brokers, None).await
    }

    /// The same for a reset that stays within these topics. `None` means all topics.
    pub(crate) async fn of_topics(
        options: &'a Options,
        brokers: &'a mut Brokers,
        topics: Option<&[&str]>,
    ) -> Result<Self> {
        let leaders = leaders_of(brokers, topics).await?;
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
        if let Some(target) = target(options)? {
            return self.resolve(places, |_| target, committed).await;
        }
        if let Some(file) = options.value("from-file")? {
            let named: Vec<&str> = options.values("group").collect();
            let mut plan = read_plan(Path::new(file), &named)?;
            let Some(wanted) = plan.remove(group) else {
                print_error(&format!("No reset plan for group {} found", printable(group)))?;
                return Ok(Offsets::new());
            };
            let places = wanted.keys().cloned().collect();
            self.check(&places)?;
            let target = |place: &TopicPartition| ResetTarget::Offset(wanted[place]);
            return self.resolve(&places, target, committed).await;
        }
        // `--to-current` keeps the committed offset. A partition without a committed offset is reset to its end offset.
        let mut offsets: Offsets = committed.clone();
        offsets.retain(|place, _| places.contains(place));
        let others = places
            .iter()
            .filter(|place| !committed.contains_key(place))
            .cloned()
            .collect();
        offsets.extend(self.resolve(&others, |_| ResetTarget::Latest, committed).await?);
        Ok(offsets)
    }

    /// The new offset for each partition's target. Warns where it isn't the one that was asked for.
    async fn resolve(
        &mut self,
        places: &BTreeSet<TopicPartition>,
        target: impl Fn(&TopicPartition) -> ResetTarget,
        committed: &Offsets,
    ) -> Result<Offsets> {
        let timestamp = match places.first().map(&target) {
            Some(ResetTarget::Timestamp(timestamp)) => Some(timestamp),
            _ => None,
        };
        let logs = LogOffsets::look_up(self.brokers, &self.leaders, places, timestamp).await?;
        let mut resolved = Vec::new();
        for place in places {
            let new = logs.resolve(place, target(place), committed.get(place).copied());
            resolved.push(new.map_err(|why| explained(why, place))?);
        }
        let mut offsets = Offsets::new();
        for ((topic, partition), (wanted, offset)) in places.iter().zip(resolved) {
            match wanted {
                None => write_line(&format!(
                    "\nWarn: Partition {partition} from topic {topic} is empty. Falling back to latest known offset."
                ))?,
                Some(wanted) if wanted == offset || timestamp.is_some() => {}
                Some(wanted) => {
                    let which = if wanted > offset {
                        "higher than latest"
                    } else {
                        "lower than earliest"
                    };
                    note(&format!(
                        "New offset ({wanted}) is {which} offset for topic partition {topic}-{partition}. \
                         Value will be set to {offset}"
                    ));
                }
            }
            offsets.insert((topic.clone(), *partition), offset);
        }
        Ok(offsets)
    }
}

/// The target that the options name, if it is the same for all partitions.
fn target(options: &Options) -> Result<Option<ResetTarget>> {
    Ok(Some(if let Some(offset) = options.number::<i64>("to-offset")? {
        ResetTarget::Offset(offset)
    } else if options.has("to-earliest") {
        ResetTarget::Earliest
    } else if options.has("to-latest") {
        ResetTarget::Latest
    } else if let Some(records) = options.number::<i64>("shift-by")? {
        ResetTarget::Shift(records)
    } else if let Some(text) = options.value("to-datetime")? {
        ResetTarget::Timestamp(parse_datetime(text)?)
    } else if let Some(text) = options.value("by-duration")? {
        let now = i64::try_from(SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis())?;
        ResetTarget::Timestamp(now.saturating_sub(parse_duration(text)?))
    } else {
        return Ok(None);
    }))
}

fn explained(why: NoNewOffset, (topic, partition): &TopicPartition) -> Error {
    let place = format!("{topic}-{partition}");
    match why {
        NoNewOffset::NothingToShift => UsageError::of(format!(
            "Cannot shift offset for partition {place} since there is no current committed offset"
        )),
        NoNewOffset::NoLeader => anyhow!("The partitions \"{place}\" have no leader"),
        NoNewOffset::Refused(code) => {
            refusal(&format!("looking up {place}"), code, None).unwrap_or_else(|| anyhow!("looking up {place} failed"))
        }
        NoNewOffset::NoStart => UsageError::of(format!("Error getting starting offset of topic partition: {place}")),
        NoNewOffset::NoEnd => UsageError::of(format!("Error getting ending offset of topic partition: {place}")),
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
