//! The part of a group's description for share groups: the records in flight, and why a queue is stuck.

use std::collections::BTreeMap;

use anyhow::Result;
use serde::Serialize;
use types::{ErrorCode, shell};

use super::listing::ListedGroup;
use super::members::GroupMember;
use super::offsets::{LATEST, TopicPartition, leaders_of, offsets_at, topics_of};
use super::queue_order::{Blocker, QueueOrder};
use super::queue_settings::QueueSettings;
use super::share::{InFlight, share_windows};
use crate::brokers::Brokers;
use crate::error_advice::is_refused_with;
use crate::words::or_dash;

/// The state of a record that a member holds.
pub const ACQUIRED: &str = "acquired";
/// The state of a record that waits for its retry.
pub const DELAYED: &str = "delayed";
/// The state of a record that waits for its dead letter.
pub const ARCHIVING: &str = "archiving";
const AVAILABLE: &str = "available";

/// What only a share group has.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Queue {
    /// The group's effective settings.
    pub settings: QueueSettings,
    /// The partitions for which the group has a state, or which are assigned to a member.
    pub partitions: Vec<QueuePartition>,
    /// What keeps records from being delivered or from becoming dead letters.
    pub problems: Vec<String>,
    /// One text for each partition whose state the coordinator couldn't read.
    #[serde(skip)]
    pub warnings: Vec<String>,
}

/// How far a share group is in one partition.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct QueuePartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// All records below this offset are finished.
    pub start: Option<i64>,
    /// The high watermark.
    pub end: Option<i64>,
    /// The number of unfinished offsets.
    pub lag: Option<i64>,
    /// The number of members to which the partition is assigned.
    pub members: usize,
    /// The window, in ascending order. `None` if the broker doesn't report it, like Apache Kafka.
    pub in_flight: Option<Vec<InFlight>>,
    /// `None` without the order of keys, or while no member reads the partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<QueueOrder>,
}

impl Queue {
    pub(super) async fn of(brokers: &mut Brokers, listed: &ListedGroup, members: &[GroupMember]) -> Result<Self> {
        let group = &listed.group;
        let found = share_windows(brokers, group, true).await?;
        let mut partitions: BTreeMap<TopicPartition, QueuePartition> = BTreeMap::new();
        for (place, (offset, window)) in found.windows {
            let partition = partitions.entry(place).or_default();
            (partition.start, partition.lag) = (offset.start_offset, offset.lag);
            if let Some(window) = window {
                partition.in_flight = Some(window.ranges.into_iter().map(InFlight::from).collect());
                partition.order = window.order.map(QueueOrder::from);
            }
        }
        for place in members.iter().flat_map(GroupMember::places) {
            partitions.entry(place).or_default().members += 1;
        }
        let leaders = leaders_of(brokers, Some(&topics_of(partitions.keys()))).await?;
        let ends = offsets_at(brokers, &leaders, partitions.keys(), LATEST).await?;
        let settings = match QueueSettings::of(brokers, group).await {
            Err(error) if is_refused_with(&error, ErrorCode::GroupAuthorizationFailed) => QueueSettings::default(),
            settings => settings?,
        };
        let mut problems = Vec::from_iter(settings.dead_letter_fault(brokers, listed.coordinator).await);
        problems.extend(settings.caveats.iter().cloned());
        for (place, partition) in &mut partitions {
            (partition.topic, partition.partition) = place.clone();
            partition.end = ends.get(place).and_then(|found| found.ok().flatten());
            if leaders.get(place).is_some_and(|leader| *leader < 0) {
                problems.push(format!(
                    "{} has no leader: see `klamm cluster describe`",
                    partition.name()
                ));
            }
            problems.extend(partition.problems(&settings));
        }
        Ok(Self {
            settings,
            partitions: partitions.into_values().collect(),
            problems,
            warnings: found.warnings,
        })
    }
}

impl QueuePartition {
    fn name(&self) -> String {
        format!("{}-{}", self.topic, self.partition)
    }

    /// The ranges of the window that aren't finished.
    pub fn unfinished(&self) -> impl Iterator<Item = &InFlight> {
        let ranges = self.in_flight.iter().flatten();
        ranges.filter(|range| [ACQUIRED, AVAILABLE, DELAYED, ARCHIVING].contains(&range.state))
    }

    /// The oldest records that hold up later ones of their keys.
    pub fn blockers(&self) -> impl Iterator<Item = &Blocker> {
        self.order.iter().flat_map(|order| &order.blockers)
    }

    /// The number of offsets in this state.
    pub fn count(&self, state: &str) -> Option<i64> {
        let ranges = self.in_flight.as_ref()?.iter().filter(|range| range.state == state);
        Some(ranges.map(|range| range.last_offset - range.first_offset + 1).sum())
    }

    /// The number of offsets in the window. Without the order, finished ones count until the start offset passes them.
    pub fn window(&self) -> Option<i64> {
        if let Some(order) = &self.order {
            return Some(order.unfinished);
        }
        let ranges = self.in_flight.as_ref()?;
        let ends = ranges.first().zip(ranges.last());
        Some(ends.map_or(0, |(first, last)| {
            last.last_offset + 1 - self.start.unwrap_or(first.first_offset)
        }))
    }

    /// What keeps the partition's records from being delivered or from becoming dead letters.
    pub fn problems(&self, settings: &QueueSettings) -> Vec<String> {
        let (name, mut problems) = (self.name(), Vec::new());
        if let Some(lag) = self.lag.filter(|lag| *lag > 0 && self.members == 0) {
            problems.push(format!("{name} has a lag of {lag}, and no member"));
        }
        let is_full = self
            .window()
            .zip(settings.window)
            .is_some_and(|(used, most)| used >= most);
        if let Some(order) = &self.order {
            problems.extend(order.problem(&name, settings));
        } else if let Some(first) = self.unfinished().next().filter(|_| is_full) {
            let cause = match first.state {
                ACQUIRED => format!("member {} holds it", or_dash(first.member.as_ref())),
                DELAYED => "it waits for its retry".to_owned(),
                ARCHIVING => "it waits for its dead letter".to_owned(),
                _ => "it waits for a member".to_owned(),
            };
            problems.push(format!(
                "{name} has a full window: no new record is delivered until offset {} is finished, and {cause}",
                first.first_offset
            ));
        }
        let limit = settings.delivery_limit.filter(|_| settings.retries_without_limit());
        if let Some(failing) = limit.and_then(|limit| self.unfinished().find(|range| range.delivery_count >= limit)) {
            let held_up = if self.order.is_some() { "its key" } else { "the window" };
            problems.push(format!(
                "{name} is at delivery {} of offset {}: without a dead-letter topic, it holds up {held_up} until a \
                 member accepts or rejects it",
                failing.delivery_count, failing.first_offset
            ));
        }
        if let Some(count) = self.count(ARCHIVING).filter(|count| *count > 0) {
            problems.push(format!(
                "{name} has {count} records that wait for their dead letter: if they stay, see `klamm topic describe {}`",
                shell::name(settings.dead_letter_topic.as_deref().unwrap_or("TOPIC"))
            ));
        }
        problems
    }
}
