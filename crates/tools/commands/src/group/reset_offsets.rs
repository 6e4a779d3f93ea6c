//! `klamm group reset-offsets`: commits new offsets for a group without members. A share group gets new start
//! offsets, and forgets its records in flight.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::duration::parse_duration;
use admin::error_advice::refusal;
use admin::groups::{
    EARLIEST, FoundOffsets, LATEST, SHARE, TopicPartition, alter_share_offsets, commit_offsets, committed_offsets,
    current_leaders, listed_groups, offsets_at, share_offsets,
};
use admin::output::{Output, or_dash, table};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::{ArgGroup, Args};
use serde::Serialize;

/// The offsets of a group. A share group has partitions without one, until a member fetches from them.
type Offsets = BTreeMap<TopicPartition, Option<i64>>;

/// `klamm group reset-offsets`.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("target").required(true))]
pub struct ResetOffsetsArgs {
    /// The group; it must have no members
    name: String,
    /// A topic or some of its partitions, as in orders or orders:0,3; may be given more than once
    #[arg(
        short,
        long = "topic",
        value_name = "TOPIC[:PARTITIONS]",
        required_unless_present = "all_topics"
    )]
    topics: Vec<String>,
    /// All topics for which the group has committed offsets
    #[arg(long, conflicts_with = "topics")]
    all_topics: bool,
    /// Reset to the oldest record
    #[arg(long, group = "target")]
    to_earliest: bool,
    /// Reset to the end, after the last record
    #[arg(long, group = "target")]
    to_latest: bool,
    /// Reset to this offset, or the nearest existing one
    #[arg(long, group = "target", value_name = "OFFSET")]
    to_offset: Option<i64>,
    /// Move the offsets forward by this many records, or back if negative
    #[arg(long, group = "target", value_name = "RECORDS", allow_negative_numbers = true)]
    shift_by: Option<i64>,
    /// Reset to the first record at or after this time, in milliseconds since 1970
    #[arg(long, group = "target", value_name = "MS")]
    to_timestamp: Option<i64>,
    /// Reset to the first record that is younger than this, as in 90s, 10m, 2h
    #[arg(long, group = "target", value_name = "TIME", value_parser = parse_duration)]
    by_duration: Option<Duration>,
    /// If the group doesn't exist, create it as a share group [default: as a consumer group]
    #[arg(long)]
    share: bool,
    /// Commit the new offsets [default: only show them]
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ResetOffsets {
    group: String,
    executed: bool,
    partitions: Vec<ResetPartition>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ResetPartition {
    topic: String,
    partition: i32,
    before: Option<i64>,
    after: i64,
}

/// The offset that ListOffsets returned for a partition. A failed lookup is an error. If it were treated as "no
/// matching record", the group would be reset to the end offset and skip records.
fn found(offsets: &FoundOffsets, place: &TopicPartition) -> Result<Option<i64>> {
    match offsets.get(place) {
        Some(Ok(offset)) => Ok(*offset),
        Some(Err(code)) => {
            let what = format!("looking up partition {} of topic {}", place.1, place.0);
            Err(refusal(&what, *code, None).unwrap_or_else(|| anyhow!("{what} failed")))
        }
        None => bail!("partition {} of topic {} has no leader now", place.1, place.0),
    }
}

impl ResetOffsetsArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let listed = listed_groups(&mut brokers).await?;
        let listed = listed.iter().find(|group| group.group == self.name);
        let is_share = listed.map_or(self.share, |group| group.kind == SHARE);
        if let Some(group) = listed {
            ensure!(
                is_share || !self.share,
                "group {} is a {} group, not a share group",
                self.name,
                group.kind
            );
            ensure!(
                matches!(group.state.as_str(), "Empty" | "Dead"),
                "group {} has members (state {}): stop them first, or they overwrite the new offsets",
                self.name,
                group.state
            );
        }
        let mut before = Offsets::new();
        if !is_share {
            let committed = committed_offsets(&mut brokers, &self.name).await?;
            before.extend(committed.into_iter().map(|(place, it)| (place, Some(it.offset))));
        } else if listed.is_some() {
            let starts = share_offsets(&mut brokers, &self.name).await?;
            before.extend(starts.into_iter().map(|(place, it)| (place, it.start_offset)));
        }
        let leaders = current_leaders(&mut brokers).await?;
        let wanted = self.wanted(&leaders, &before)?;
        let after = self.targets(&mut brokers, &leaders, &wanted, &before).await?;
        if self.execute && is_share {
            alter_share_offsets(&mut brokers, &self.name, &after).await?;
        } else if self.execute {
            commit_offsets(&mut brokers, &self.name, &after).await?;
        }
        let partitions = after.into_iter().map(|(place, after)| ResetPartition {
            before: before.get(&place).copied().flatten(),
            topic: place.0,
            partition: place.1,
            after,
        });
        let result = ResetOffsets {
            group: self.name.clone(),
            executed: self.execute,
            partitions: partitions.collect(),
        };
        self.output.write(&result, |result| {
            let rows = result.partitions.iter().map(|one| {
                [
                    one.topic.clone(),
                    one.partition.to_string(),
                    or_dash(one.before),
                    one.after.to_string(),
                ]
            });
            let table = table(&["topic", "partition", "before", "after"], rows);
            if result.executed {
                table
            } else {
                format!("{table}\nnothing was changed; add --execute to commit these offsets")
            }
        })
    }

    fn wanted(&self, leaders: &BTreeMap<TopicPartition, i32>, committed: &Offsets) -> Result<BTreeSet<TopicPartition>> {
        if self.all_topics {
            let topics: BTreeSet<&str> = committed.keys().map(|(topic, _)| topic.as_str()).collect();
            let of_topics = leaders.keys().filter(|(topic, _)| topics.contains(topic.as_str()));
            return Ok(of_topics.cloned().collect());
        }
        let mut wanted = BTreeSet::new();
        for text in &self.topics {
            let (topic, partitions) = match text.split_once(':') {
                None => (text.as_str(), None),
                Some((topic, list)) => {
                    let numbers = list.split(',').map(|number| number.trim().parse::<i32>());
                    let numbers: Result<BTreeSet<i32>, _> = numbers.collect();
                    let numbers = numbers.with_context(|| {
                        format!("invalid --topic {text}: expected TOPIC or TOPIC:PARTITIONS, as in orders:0,3")
                    })?;
                    (topic, Some(numbers))
                }
            };
            let present: BTreeSet<i32> = leaders
                .keys()
                .filter(|(name, _)| name == topic)
                .map(|(_, index)| *index)
                .collect();
            ensure!(!present.is_empty(), "no topic {topic}; see `klamm topic list`");
            for index in partitions.as_ref().unwrap_or(&present) {
                ensure!(present.contains(index), "topic {topic} has no partition {index}");
                wanted.insert((topic.to_owned(), *index));
            }
        }
        Ok(wanted)
    }

    /// Computes the new offsets, each clamped to the range between its partition's start and end offsets.
    async fn targets(
        &self,
        brokers: &mut Brokers,
        leaders: &BTreeMap<TopicPartition, i32>,
        wanted: &BTreeSet<TopicPartition>,
        committed: &Offsets,
    ) -> Result<BTreeMap<TopicPartition, i64>> {
        let starts = offsets_at(brokers, leaders, wanted, EARLIEST).await?;
        let ends = offsets_at(brokers, leaders, wanted, LATEST).await?;
        let since = match (self.to_timestamp, self.by_duration) {
            (Some(timestamp), _) => Some(timestamp.max(0)),
            (None, Some(duration)) => {
                let then = SystemTime::now().duration_since(UNIX_EPOCH)?.saturating_sub(duration);
                Some(i64::try_from(then.as_millis())?)
            }
            (None, None) => None,
        };
        let at_time = match since {
            Some(timestamp) => offsets_at(brokers, leaders, wanted, timestamp).await?,
            None => BTreeMap::new(),
        };
        let mut targets = BTreeMap::new();
        for place in wanted {
            let (Some(start), Some(end)) = (found(&starts, place)?, found(&ends, place)?) else {
                bail!(
                    "the start and end offsets of partition {} of topic {} are unknown",
                    place.1,
                    place.0
                );
            };
            let target = if self.to_earliest {
                start
            } else if let Some(offset) = self.to_offset {
                offset
            } else if let Some(records) = self.shift_by {
                let from = committed.get(place).copied().flatten();
                let from = from.with_context(|| {
                    format!(
                        "the group has no committed offset to shift in partition {} of topic {}",
                        place.1, place.0
                    )
                })?;
                from.saturating_add(records)
            } else if since.is_some() {
                // If no record is at or after that time, use the end offset, as Kafka's tool does.
                found(&at_time, place)?.unwrap_or(end)
            } else {
                end
            };
            targets.insert(place.clone(), target.min(end).max(start));
        }
        Ok(targets)
    }
}
