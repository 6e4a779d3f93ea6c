//! What has happened in the cluster: the differences between two Metadata responses.
//!
//! They mark new leaders in the picture, and stand in for the events of a cluster that keeps none.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use admin::topics::PartitionDescription;

use super::topology::Topology;

/// How many events are kept.
const EVENTS_MAX: usize = 50;
/// Equal changes within this time are one event. A broker's replicas rejoin their ISRs over several polls.
const MERGE_MS: i64 = 10_000;
/// How long a leader counts as new.
const NEW_LEADER_MS: i64 = 2_000;
/// How many topics one poll reports by name.
const NAMED_MAX: usize = 5;

/// A change, and how often it happened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Event {
    /// When the change was first seen.
    pub(crate) at_ms: i64,
    /// False if the change happened at some time before `at_ms`, while the console didn't poll.
    pub(crate) was_watched: bool,
    /// What has changed.
    pub(crate) change: Change,
    /// The number of partitions, replicas or topics.
    pub(crate) count: usize,
}

/// The kinds of events. Within one poll, causes come before their effects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    /// A broker has started.
    BrokerJoined(i32),
    /// A broker has stopped. The count is that of its leaders that have moved.
    BrokerLeft(i32),
    /// Leaders have moved away from a running broker.
    LeadersMoved(i32),
    /// Partitions have a new leader epoch, but the same leader. A failover may have fallen between two polls.
    EpochsRaised,
    /// Partitions have lost their leader.
    Offline,
    /// Partitions have a leader again.
    Online,
    /// Replicas of a running broker have left their ISR.
    LeftIsr(i32),
    /// Replicas of a broker have joined their ISR.
    JoinedIsr(i32),
    /// Partitions have lost replicas, because their reassignments are done or cancelled.
    Reassigned,
    /// A topic was deleted, or an ACL hides it now. `None` stands for the topics beyond the named ones.
    TopicDeleted(Option<String>),
    /// A topic was created, or an ACL shows it now. `None` stands for the topics beyond the named ones.
    TopicCreated(Option<String>),
    /// A topic has more partitions. `None` stands for the topics beyond the named ones.
    PartitionsAdded(Option<String>),
}

/// The leaders that Metadata leaves out although their epoch still holds, by topic and partition. Klamm does that
/// with a dead leader until its successor is elected, which is one failover and no outage.
type Withheld = BTreeMap<String, BTreeMap<i32, i32>>;

/// The recent events.
#[derive(Debug, Clone, Default)]
pub(super) struct Events {
    /// The newest first.
    pub(super) list: VecDeque<Event>,
    /// The partitions that got a new leader, by the time of the poll and by topic.
    elections: Vec<(i64, BTreeMap<String, BTreeSet<i32>>)>,
    withheld: Withheld,
}

impl Events {
    /// Adds the differences between two responses.
    pub(super) fn add(&mut self, before: &Topology, after: &Topology, at_ms: i64, was_watched: bool) {
        let differences = Differences::between(before, after, std::mem::take(&mut self.withheld));
        self.withheld = differences.withheld;
        self.elections
            .retain(|(elected_ms, _)| at_ms - elected_ms < NEW_LEADER_MS);
        self.elections.push((at_ms, differences.elected));
        for (change, count) in differences.counts {
            self.merge(Event {
                at_ms,
                was_watched,
                change,
                count,
            });
        }
        self.list.truncate(EVENTS_MAX);
    }

    /// Whether the partition got its leader a moment before `now_ms`.
    pub(super) fn has_new_leader(&self, topic: &str, partition: i32, now_ms: i64) -> bool {
        let mut recent = self
            .elections
            .iter()
            .filter(|(at_ms, _)| now_ms - at_ms < NEW_LEADER_MS);
        recent.any(|(_, elected)| elected.get(topic).is_some_and(|it| it.contains(&partition)))
    }

    fn merge(&mut self, mut event: Event) {
        let is_recent = |old: &Event| event.at_ms - old.at_ms <= MERGE_MS;
        if let Change::BrokerLeft(id) = event.change {
            // A broker hands its leaders over and leaves the ISRs before it stops.
            let is_part = |old: &Event| [Change::LeadersMoved(id), Change::LeftIsr(id)].contains(&old.change);
            let moved = |old: &&Event| is_recent(old) && old.change == Change::LeadersMoved(id);
            event.count += self.list.iter().filter(moved).map(|old| old.count).sum::<usize>();
            self.list.retain(|old| !(is_recent(old) && is_part(old)));
        }
        // An event isn't merged across its opposite, which would hide the order.
        let opposite = event.change.opposite();
        let earlier = self.list.iter_mut();
        let mut earlier = earlier.take_while(|old| is_recent(old) && Some(&old.change) != opposite.as_ref());
        match earlier.find(|old| old.change == event.change) {
            Some(old) => old.count += event.count,
            None => self.list.push_front(event),
        }
    }
}

impl Change {
    fn opposite(&self) -> Option<Self> {
        Some(match self {
            Self::BrokerJoined(id) => Self::BrokerLeft(*id),
            Self::BrokerLeft(id) => Self::BrokerJoined(*id),
            Self::Offline => Self::Online,
            Self::Online => Self::Offline,
            Self::LeftIsr(id) => Self::JoinedIsr(*id),
            Self::JoinedIsr(id) => Self::LeftIsr(*id),
            Self::TopicCreated(name) => Self::TopicDeleted(name.clone()),
            Self::TopicDeleted(name) => Self::TopicCreated(name.clone()),
            Self::LeadersMoved(_) | Self::EpochsRaised | Self::Reassigned | Self::PartitionsAdded(_) => return None,
        })
    }
}

#[derive(Default)]
struct Differences {
    counts: BTreeMap<Change, usize>,
    elected: BTreeMap<String, BTreeSet<i32>>,
    withheld: Withheld,
    named: usize,
}

impl Differences {
    fn between(before: &Topology, after: &Topology, withheld: Withheld) -> Self {
        let mut found = Self {
            withheld,
            ..Self::default()
        };
        for broker in after.brokers.iter().filter(|broker| !before.has_broker(broker.id)) {
            found.count(Change::BrokerJoined(broker.id), 0);
        }
        for broker in before.brokers.iter().filter(|broker| !after.has_broker(broker.id)) {
            found.count(Change::BrokerLeft(broker.id), 0);
        }
        for old in &before.topics {
            if after.topic(&old.topic).is_none_or(|new| new.topic_id != old.topic_id) {
                let name = found.name(&old.topic);
                found.count(Change::TopicDeleted(name), 1);
                found.withheld.remove(&old.topic);
            }
        }
        for new in &after.topics {
            let Some(old) = before.topic(&new.topic).filter(|old| old.topic_id == new.topic_id) else {
                let name = found.name(&new.topic);
                found.count(Change::TopicCreated(name), 1);
                continue;
            };
            if new.partitions.len() > old.partitions.len() {
                let name = found.name(&new.topic);
                found.count(
                    Change::PartitionsAdded(name),
                    new.partitions.len() - old.partitions.len(),
                );
            }
            for (was, is) in old.partitions.iter().zip(&new.partitions) {
                // A lower epoch comes from a broker that is behind the one that answered before.
                if was != is && is.leader_epoch >= was.leader_epoch {
                    found.compare(&new.topic, was, is, after);
                }
            }
        }
        found
    }

    fn compare(&mut self, topic: &str, was: &PartitionDescription, is: &PartitionDescription, after: &Topology) {
        let old_leader = was
            .leader
            .or_else(|| self.withheld.get_mut(topic)?.remove(&is.partition));
        let change = match (old_leader, is.leader) {
            (Some(old), None) if is.leader_epoch == was.leader_epoch => {
                self.withheld
                    .entry(topic.to_owned())
                    .or_default()
                    .insert(is.partition, old);
                None
            }
            (Some(_), None) => Some(Change::Offline),
            (None, Some(_)) => Some(Change::Online),
            (Some(old), Some(new)) if old != new && after.has_broker(old) => Some(Change::LeadersMoved(old)),
            (Some(old), Some(new)) if old != new => Some(Change::BrokerLeft(old)),
            // A change of the ISR or of the replicas can raise the epoch too, and has its own event.
            _ if is.leader_epoch > was.leader_epoch && was.isr.len() == is.isr.len() && was.replicas == is.replicas => {
                Some(Change::EpochsRaised)
            }
            _ => None,
        };
        if let Some(change) = change {
            self.count(change, 1);
        }
        if is.leader.is_some() && is.leader != old_leader {
            self.elected.entry(topic.to_owned()).or_default().insert(is.partition);
        }
        if was.replicas.iter().any(|id| !is.replicas.contains(id)) {
            self.count(Change::Reassigned, 1);
        }
        for id in is.replicas.iter().filter(|id| after.has_broker(**id)) {
            match (was.isr.contains(id), is.isr.contains(id)) {
                (true, false) => self.count(Change::LeftIsr(*id), 1),
                (false, true) => self.count(Change::JoinedIsr(*id), 1),
                _ => {}
            }
        }
    }

    fn count(&mut self, change: Change, count: usize) {
        *self.counts.entry(change).or_default() += count;
    }

    fn name(&mut self, topic: &str) -> Option<String> {
        self.named += 1;
        (self.named <= NAMED_MAX).then(|| topic.to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{topic, topology};

    /// The events of polls that are one second apart, the oldest first.
    fn events(polls: &[Topology]) -> Vec<(Change, usize)> {
        let mut events = Events::default();
        for (second, pair) in (0..).zip(polls.windows(2)) {
            events.add(&pair[0], &pair[1], second * 1_000, true);
        }
        events.list.into_iter().rev().map(|it| (it.change, it.count)).collect()
    }

    fn whole() -> Topology {
        topology(
            &[1, 2],
            vec![topic("t", &[(1, &[1, 2], &[1, 2]), (2, &[2, 1], &[2, 1])])],
        )
    }

    fn led_by_one(brokers: &[i32], isr: &[i32]) -> Topology {
        topology(brokers, vec![topic("t", &[(1, &[1, 2], isr), (1, &[2, 1], isr)])])
    }

    #[test]
    fn a_failover_is_one_event_whether_or_not_the_leaders_move_first() {
        let left = [(Change::BrokerLeft(2), 1)];
        assert_eq!(events(&[whole(), led_by_one(&[1], &[1])]), left);
        assert_eq!(
            events(&[whole(), led_by_one(&[1, 2], &[1]), led_by_one(&[1], &[1])]),
            left
        );
    }

    #[test]
    fn a_partition_is_offline_only_with_a_new_epoch() {
        let without_leader = |epoch| {
            let mut topology = whole();
            (
                topology.topics[0].partitions[1].leader,
                topology.topics[0].partitions[1].leader_epoch,
            ) = (None, epoch);
            topology
        };
        assert_eq!(events(&[whole(), without_leader(0), whole()]), []);
        assert_eq!(
            events(&[whole(), without_leader(0), led_by_one(&[1], &[1])]),
            [(Change::BrokerLeft(2), 1)]
        );
        assert_eq!(
            events(&[whole(), without_leader(0), without_leader(1)]),
            [(Change::Offline, 1)]
        );
    }

    #[test]
    fn a_broker_that_comes_and_goes_keeps_its_order() {
        let (down, up) = (|| led_by_one(&[1], &[1]), || led_by_one(&[1, 2], &[1]));
        let expected = [
            (Change::BrokerJoined(2), 0),
            (Change::BrokerLeft(2), 0),
            (Change::BrokerJoined(2), 0),
            (Change::JoinedIsr(2), 2),
        ];
        assert_eq!(
            events(&[down(), up(), down(), up(), led_by_one(&[1, 2], &[1, 2])]),
            expected
        );
    }

    #[test]
    fn a_higher_epoch_is_an_event_and_a_lower_one_is_not() {
        let mut later = whole();
        later.topics[0].partitions[0].leader_epoch = 2;
        assert_eq!(events(&[whole(), later, whole()]), [(Change::EpochsRaised, 1)]);
    }

    #[test]
    fn a_new_leader_is_new_for_a_moment() {
        let mut events = Events::default();
        events.add(&whole(), &led_by_one(&[1], &[1]), 0, true);
        assert!(events.has_new_leader("t", 1, 500) && !events.has_new_leader("t", 0, 500));
        assert!(!events.has_new_leader("t", 1, NEW_LEADER_MS));
    }

    #[test]
    fn many_new_topics_are_a_few_events() {
        let topics = (100..300).map(|number| topic(&format!("t{number}"), &[])).collect();
        let found = events(&[topology(&[1], Vec::new()), topology(&[1], topics)]);
        assert_eq!(found.len(), NAMED_MAX + 1);
        assert!(found.contains(&(Change::TopicCreated(None), 200 - NAMED_MAX)));
    }
}
