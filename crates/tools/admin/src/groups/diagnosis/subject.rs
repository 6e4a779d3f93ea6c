//! What the caller knows of a group before its diagnosis.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::brokers::Brokers;
use crate::groups::offsets::{LATEST, leaders_of, offsets_at, topics_of};
use crate::groups::{GroupDescription, GroupMember, Progress, TopicPartition};

/// How long an offset may stand while records wait. The other times of a diagnosis are shares of it.
#[derive(Debug, Clone, Copy)]
pub struct Patience(pub Duration);

impl Default for Patience {
    /// Kafka Streams commits every 30 s.
    fn default() -> Self {
        Self(Duration::from_secs(40))
    }
}

impl Patience {
    pub(super) fn stuck_ms(self) -> i64 {
        i64::try_from(self.0.as_millis()).unwrap_or(i64::MAX)
    }

    /// A younger record only waits for the next commit. Consumers commit every 5 s.
    pub(super) fn fresh_ms(self) -> i64 {
        self.stuck_ms() / 4
    }

    /// A pace needs commits that are this far apart.
    pub(super) fn pace_ms(self) -> i64 {
        (self.stuck_ms() / 5).max(1)
    }

    /// Rebalances within this time count as one. Members that start together cause one each.
    pub(super) fn burst_ms(self) -> i64 {
        self.stuck_ms() / 20
    }
}

/// A group that commits offsets.
#[derive(Debug, Clone, Default)]
pub struct Subject {
    /// The group id.
    pub group: String,
    /// Kafka's name for the group's state.
    pub state: String,
    /// The id of the broker that coordinates the group.
    pub coordinator: i32,
    /// `None` if the coordinator didn't describe the group.
    pub members: Option<Vec<GroupMember>>,
    /// The partitions that have a committed offset or are assigned.
    pub partitions: BTreeMap<TopicPartition, SubjectPartition>,
}

/// How far a group is in one partition.
#[derive(Debug, Clone, Copy, Default)]
pub struct SubjectPartition {
    /// The id of the partition's leader.
    pub leader: Option<i32>,
    /// The committed offset.
    pub committed: Option<i64>,
    /// The high watermark. It may be older than the committed offset.
    pub end: Option<i64>,
    /// The number of unread records, or 0 if it is unknown.
    pub lag: u64,
    /// The age of the next unread record.
    pub age_ms: Option<i64>,
    /// For how long the committed offset is known not to have changed.
    pub standing_ms: Option<i64>,
}

impl Subject {
    /// The subject for a description with ages. `None` for a share group.
    pub fn of(group: &GroupDescription) -> Option<Self> {
        let Progress::Committed { partitions, .. } = &group.progress else {
            return None;
        };
        let partitions = partitions.iter().map(|one| {
            let partition = SubjectPartition {
                leader: one.leader,
                committed: one.committed,
                end: one.end,
                lag: one.lag.map_or(0, i64::unsigned_abs),
                age_ms: one.lag_ms.and_then(|ms| i64::try_from(ms).ok()),
                standing_ms: None,
            };
            ((one.topic.clone(), one.partition), partition)
        });
        Some(Self {
            group: group.group.clone(),
            state: group.state.clone(),
            coordinator: group.coordinator,
            members: Some(group.members.clone()),
            partitions: partitions.collect(),
        })
    }

    /// Adds the other partitions of a stopped group's topics. No assignment names them, but records may wait there.
    pub async fn add_uncommitted(&mut self, brokers: &mut Brokers) -> anyhow::Result<()> {
        if !self.is_empty() || self.partitions.is_empty() {
            return Ok(());
        }
        let mut leaders = leaders_of(brokers, Some(&topics_of(self.partitions.keys()))).await?;
        leaders.retain(|place, _| !self.partitions.contains_key(place));
        // The diagnosis names the partitions whose end is unknown.
        let ends = offsets_at(brokers, &leaders, leaders.keys(), LATEST)
            .await
            .unwrap_or_default();
        for (place, leader) in leaders {
            let partition = SubjectPartition {
                leader: (leader >= 0).then_some(leader),
                end: ends.get(&place).and_then(|found| found.ok().flatten()),
                ..SubjectPartition::default()
            };
            self.partitions.insert(place, partition);
        }
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.members.as_ref().is_some_and(Vec::is_empty)
    }

    /// The member of each assigned partition.
    pub(super) fn owners(&self) -> BTreeMap<TopicPartition, &GroupMember> {
        let members = self.members.iter().flatten();
        members
            .flat_map(|member| member.places().map(move |place| (place, member)))
            .collect()
    }
}

impl SubjectPartition {
    /// Whether records wait, and aren't known to be fresh.
    pub(super) fn waits(&self, patience: Patience) -> bool {
        self.lag > 0 && self.age_ms.is_none_or(|age_ms| age_ms >= patience.fresh_ms())
    }

    /// Whether the partition is worth more requests.
    pub(super) fn is_suspect(&self, patience: Patience) -> bool {
        match (self.committed, self.end) {
            (_, None) => false,
            (None, Some(end)) => end > 0,
            (Some(committed), Some(end)) => committed > end || self.waits(patience),
        }
    }
}

/// The topics of `places` that a stable group has assigned to none of its members.
pub fn unread_topics<'a>(
    state: &str,
    members: &[GroupMember],
    places: impl Iterator<Item = &'a TopicPartition>,
) -> BTreeSet<&'a str> {
    let assigned = members.iter().flat_map(|member| member.partitions.keys());
    let assigned: BTreeSet<&str> = assigned.map(String::as_str).collect();
    // Without any assignment, the members may use a protocol that can't be read here.
    if state != "Stable" || assigned.is_empty() {
        return BTreeSet::new();
    }
    let topics = places.map(|place| place.0.as_str());
    topics.filter(|topic| !assigned.contains(topic)).collect()
}
