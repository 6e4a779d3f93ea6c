//! New offsets for a group without members: the plan, and its execution. A share group gets new start offsets, and
//! forgets its records in flight.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Error, Result, anyhow, ensure};
use serde::Serialize;

use super::commit::commit_offsets;
use super::listing::{SHARE, listed_groups};
use super::offsets::{TopicPartition, committed_offsets, current_leaders};
use super::reset_target::{LogOffsets, NoNewOffset, ResetTarget};
use super::share::{alter_share_offsets, share_windows};
use crate::brokers::Brokers;
use crate::error_advice::refusal;

/// The offsets of a group. A share group has partitions without one, until a member fetches from them.
type Offsets = BTreeMap<TopicPartition, Option<i64>>;

/// What to reset, and to where.
#[derive(Debug, Clone)]
pub struct Reset {
    /// The group id.
    pub group: String,
    /// Topics or some of their partitions, as in `orders:0,3`. None means all topics for which the group has offsets.
    pub topics: Vec<String>,
    /// The new position.
    pub target: ResetTarget,
    /// Whether the group must be a share group. A missing group is then created as one.
    pub share: bool,
}

/// The offsets before and after a reset.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ResetPlan {
    /// The group id.
    pub group: String,
    /// Whether the offsets have been committed.
    pub executed: bool,
    /// The partitions, sorted.
    pub partitions: Vec<ResetPartition>,
    /// Whether the group is a share group.
    #[serde(skip)]
    pub is_share: bool,
    /// What the operator might not expect, such as a partition whose state the coordinator couldn't read.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

/// One partition of a [`ResetPlan`].
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ResetPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The group's offset, if it has one.
    pub before: Option<i64>,
    /// The new offset.
    pub after: i64,
    /// The log start offset.
    #[serde(skip)]
    pub start: i64,
    /// The high watermark.
    #[serde(skip)]
    pub end: i64,
}

impl Reset {
    /// Computes the new offsets, and changes nothing. It refuses a group with members.
    pub async fn plan(&self, brokers: &mut Brokers) -> Result<ResetPlan> {
        let name = &self.group;
        let listed = listed_groups(brokers).await?;
        let listed = listed.iter().find(|group| group.group == *name);
        let is_share = listed.map_or(self.share, |group| group.kind == SHARE);
        if let Some(group) = listed {
            let (kind, state) = (&group.kind, &group.state);
            ensure!(
                is_share || !self.share,
                "group {name} is a {kind} group, not a share group"
            );
            ensure!(
                group.is_empty(),
                "group {name} has members (state {state}): stop them first, or they overwrite the new offsets"
            );
        }
        let (mut before, mut warnings) = (Offsets::new(), Vec::new());
        if !is_share {
            let committed = committed_offsets(brokers, name).await?;
            before.extend(committed.into_iter().map(|(place, it)| (place, Some(it.offset))));
        } else if listed.is_some() {
            let found = share_windows(brokers, name, false).await?;
            warnings = found.warnings;
            before.extend(
                found
                    .windows
                    .into_iter()
                    .map(|(place, (it, _))| (place, it.start_offset)),
            );
        }
        let leaders = current_leaders(brokers).await?;
        let wanted = self.wanted(&leaders, &before)?;
        let now_ms = brokers.connection().now_ms()?;
        let timestamp = self.target.timestamp(now_ms);
        if timestamp > Some(now_ms) {
            warnings.push(
                "this time is in the future, so each partition without a later record goes to its end".to_owned(),
            );
        }
        let logs = LogOffsets::look_up(brokers, &leaders, &wanted, timestamp).await?;
        let mut partitions = Vec::new();
        for place in &wanted {
            let before = before.get(place).copied().flatten();
            let resolve = |target| logs.resolve(place, target, before).map_err(|why| explained(why, place));
            let ((_, start), (_, end)) = (resolve(ResetTarget::Earliest)?, resolve(ResetTarget::Latest)?);
            partitions.push(ResetPartition {
                topic: place.0.clone(),
                partition: place.1,
                before,
                after: resolve(self.target)?.1.max(start),
                start,
                end,
            });
        }
        Ok(ResetPlan {
            group: name.clone(),
            executed: false,
            partitions,
            is_share,
            warnings,
        })
    }

    fn wanted(&self, leaders: &BTreeMap<TopicPartition, i32>, committed: &Offsets) -> Result<BTreeSet<TopicPartition>> {
        if self.topics.is_empty() {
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
}

impl ResetTarget {
    fn timestamp(self, now_ms: i64) -> Option<i64> {
        match self {
            Self::Timestamp(timestamp) => Some(timestamp.max(0)),
            Self::Duration(age) => Some(i64::try_from(age.as_millis()).map_or(0, |age| (now_ms - age).max(0))),
            Self::Earliest | Self::Latest | Self::Offset(_) | Self::Shift(_) => None,
        }
    }
}

impl ResetPlan {
    /// The number of partitions in which the group has an offset, and would have none.
    pub fn removed_offsets(&self) -> usize {
        self.partitions
            .iter()
            .filter(|it| it.after < 0 && it.before.is_some())
            .count()
    }

    /// Commits the new offsets. The coordinator refuses them if a member has joined since the plan was made.
    pub async fn execute(&mut self, brokers: &mut Brokers) -> Result<()> {
        let mut offsets = BTreeMap::new();
        for one in &self.partitions {
            offsets.insert((one.topic.clone(), one.partition), one.after);
        }
        if self.is_share {
            alter_share_offsets(brokers, &self.group, &offsets).await?;
        } else {
            commit_offsets(brokers, &self.group, &offsets).await?;
        }
        self.executed = true;
        Ok(())
    }
}

fn explained(why: NoNewOffset, (topic, partition): &TopicPartition) -> Error {
    let place = format!("partition {partition} of topic {topic}");
    match why {
        NoNewOffset::NothingToShift => anyhow!("the group has no committed offset to shift in {place}"),
        NoNewOffset::NoLeader => anyhow!("{place} has no leader now"),
        NoNewOffset::Refused(code) => {
            refusal(&format!("looking up {place}"), code, None).unwrap_or_else(|| anyhow!("looking up {place} failed"))
        }
        NoNewOffset::NoStart | NoNewOffset::NoEnd => anyhow!("the start and end offsets of {place} are unknown"),
    }
}
