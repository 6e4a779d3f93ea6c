//! Whether the partitions of a topic can be read and written.

use admin::partitions::Reassignment;
use admin::topics::{PartitionDescription, TopicDescription};
use maud::{Markup, Render, html};

use crate::sampler::Snapshot;
use crate::ui::{self, Tone, format};

/// The state of a partition, the best first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    #[default]
    InSync,
    /// A reassignment adds or removes replicas.
    Moving,
    UnderReplicated,
    /// Writes with `acks=all` fail.
    UnderMinIsr,
    Offline,
}

impl State {
    /// The state of a partition. Brokers cap `min_isr` at the number of replicas.
    pub(crate) fn of(partition: &PartitionDescription, min_isr: Option<usize>, moving: Option<&Reassignment>) -> Self {
        if partition.leader.is_none() {
            Self::Offline
        } else if min_isr.is_some_and(|least| partition.isr.len() < least.min(partition.replicas.len())) {
            Self::UnderMinIsr
        } else if partition.is_under_replicated(moving) {
            Self::UnderReplicated
        } else if moving.is_some() {
            Self::Moving
        } else {
            Self::InSync
        }
    }

    fn look(self) -> (Tone, &'static str) {
        match self {
            Self::InSync => (Tone::Good, "in sync"),
            Self::Moving => (Tone::Accent, "moving"),
            Self::UnderReplicated => (Tone::Warning, "under-replicated"),
            Self::UnderMinIsr => (Tone::Bad, "under min ISR"),
            Self::Offline => (Tone::Bad, "offline"),
        }
    }

    /// An icon with words for a table's cell. A narrow window shows only the icon.
    fn cell(self, words: &str) -> Markup {
        let tone = self.look().0;
        html! { span.health.(tone.class()) title=(words) { (tone.icon()) span { (words) } } }
    }
}

impl Render for State {
    fn render(&self) -> Markup {
        self.cell(self.look().1)
    }
}

/// The worst state among a topic's partitions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Health {
    pub(crate) state: State,
    /// The number of partitions in this state.
    pub(crate) partitions: usize,
}

impl Health {
    /// The health of one of the snapshot's topics.
    pub(crate) fn of(snapshot: &Snapshot, topic: &TopicDescription) -> Self {
        let min_isr = snapshot.min_isr(&topic.topic);
        let state = |one: &PartitionDescription| State::of(one, min_isr, snapshot.moving(&topic.topic, one.partition));
        Self::worst(topic.partitions.iter().map(state))
    }

    fn worst(states: impl Iterator<Item = State>) -> Self {
        let mut worst = Self::default();
        for state in states.filter(|state| *state != State::InSync) {
            if state > worst.state {
                worst = Self { state, partitions: 0 };
            }
            worst.partitions += usize::from(state == worst.state);
        }
        worst
    }

    /// The badge beside a topic's name.
    pub(crate) fn badge(self) -> Markup {
        let (tone, words) = self.state.look();
        match self.state {
            State::InSync => ui::badge(tone, "In sync"),
            _ => ui::badge(
                tone,
                format!("{} {words}", format::plural(self.partitions, "partition")),
            ),
        }
    }
}

impl Render for Health {
    fn render(&self) -> Markup {
        match self.state {
            State::InSync => self.state.render(),
            state => state.cell(&format!("{} {}", format::exact(self.partitions), state.look().1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(leader: Option<i32>, replicas: &[i32], isr: &[i32], min_isr: Option<usize>) -> State {
        let partition = PartitionDescription {
            partition: 0,
            leader,
            leader_epoch: 0,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            elr: None,
            last_known_elr: None,
            offline_replicas: Vec::new(),
        };
        State::of(&partition, min_isr, None)
    }

    #[test]
    fn a_partition_has_its_worst_state() {
        assert_eq!(state(Some(1), &[1, 2, 3], &[1, 2, 3], Some(2)), State::InSync);
        assert_eq!(state(Some(1), &[1, 2, 3], &[1, 2], Some(2)), State::UnderReplicated);
        assert_eq!(state(Some(1), &[1, 2, 3], &[1], Some(2)), State::UnderMinIsr);
        assert_eq!(state(Some(1), &[1, 2, 3], &[1], None), State::UnderReplicated);
        assert_eq!(state(None, &[1, 2, 3], &[], Some(2)), State::Offline);
        assert_eq!(state(Some(1), &[1], &[1], Some(2)), State::InSync);
    }

    #[test]
    fn a_topic_counts_only_the_partitions_in_its_worst_state() {
        let states = [
            State::UnderReplicated,
            State::Offline,
            State::InSync,
            State::Moving,
            State::Offline,
        ];
        let health = Health::worst(states.into_iter());
        assert!(health.badge().0.contains("2 partitions offline"));
        assert!(health.render().0.contains("2 offline"));
        assert_eq!(Health::worst([State::InSync; 3].into_iter()), Health::default());
    }
}
