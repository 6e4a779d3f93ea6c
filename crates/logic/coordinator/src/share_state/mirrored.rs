//! Decides which start offset a mirror gives to a share-partition. As for a consumer group, a copy is never above the
//! source's offset or the replicated records, and never replaces what a client has done here (MIR-5).

use types::{LeaderEpoch, Offset};

use super::state::{NO_START_OFFSET, ShareState};
use crate::{ComparedLog, CopyOutcome, MirroredTopic, OffsetToCopy};

/// The start offset to set, if any, and the outcome once it is set. `topic` is `None` after its stop.
#[must_use]
pub fn copy_start(
    source: &OffsetToCopy,
    held: Option<&ShareState>,
    topic: Option<MirroredTopic>,
    has_members: bool,
) -> (Option<Offset>, CopyOutcome) {
    let start = held.map_or(NO_START_OFFSET, |held| held.start_offset);
    let Some(topic) = topic else {
        return (None, CopyOutcome::after_stop(Some(start), source.offset));
    };
    if start != NO_START_OFFSET && held.is_some_and(|held| is_changed_here(held, topic)) {
        return (None, CopyOutcome::of_own(start, source.offset, has_members));
    }
    if held.is_some() && (source.offset == start || source.offset == NO_START_OFFSET) {
        return (None, CopyOutcome::Complete);
    }
    if has_members {
        // Without a state, the members would later skip the topic's backlog.
        return (
            None,
            if held.is_some() {
                CopyOutcome::InUse
            } else {
                CopyOutcome::Lagging
            },
        );
    }
    let is_current = |log: &ComparedLog| topic.is_running && (log.topic_id, log.start) == (topic.id, topic.start);
    let Some(log) = source.log.filter(is_current) else {
        return (None, CopyOutcome::Lagging);
    };
    let offset = source.offset.min(log.replicated);
    let outcome = if offset == source.offset {
        CopyOutcome::Complete
    } else {
        CopyOutcome::Lagging
    };
    ((held.is_none() || offset != start).then_some(offset), outcome)
}

/// Whether a client has changed the state since the mirror's start.
#[must_use]
pub fn is_changed_here(state: &ShareState, topic: MirroredTopic) -> bool {
    // Below level 4, leaders have left no marks.
    let is_unmarked =
        state.marks.log_epoch.is_none() && state.leader_epoch != LeaderEpoch::NONE && state.start_offset > Offset::ZERO;
    state.marks.changed_in_mirror == Some(topic.start) || (is_unmarked && !topic.is_adopted)
}

#[cfg(test)]
mod tests {
    use types::{PartitionIndex, TimestampMs, TopicId, TopicName, TopicPartition};

    use super::*;
    use crate::CopyOutcome::{CommittedHigher, CommittedLower, Complete, InUse, Lagging, Moved};

    #[test]
    fn a_copy_follows_the_source_within_the_log_until_a_client_changes_it() {
        let (id, start) = (TopicId::ZERO, TimestampMs(7));
        let topic = MirroredTopic {
            id,
            start,
            is_adopted: false,
            is_running: true,
        };
        let copy = |offset, held: Option<(i64, Option<i64>)>, has_members| {
            let source = OffsetToCopy {
                group_id: "g".into(),
                partition: TopicPartition {
                    topic: TopicName::new("t"),
                    partition: PartitionIndex(0),
                },
                offset: Offset(offset),
                metadata: String::new(),
                log: Some(ComparedLog {
                    topic_id: id,
                    start,
                    replicated: Offset(10),
                    end: Offset(20),
                }),
            };
            let held = held.map(|(offset, mirror)| {
                let mut state = ShareState::fresh(1, Offset(offset));
                state.marks.changed_in_mirror = mirror.map(TimestampMs);
                state
            });
            let (offset, outcome) = copy_start(&source, held.as_ref(), Some(topic), has_members);
            (offset.map(|offset| offset.0), outcome)
        };
        assert_eq!(copy(4, None, false), (Some(4), Complete));
        assert_eq!(copy(-1, None, false), (Some(-1), Complete));
        assert_eq!(copy(-1, Some((4, None)), false), (None, Complete));
        assert_eq!(copy(15, Some((4, None)), false), (Some(10), Lagging));
        assert_eq!(copy(15, Some((10, None)), false), (None, Lagging));
        assert_eq!(copy(5, Some((4, None)), true), (None, InUse));
        assert_eq!(copy(2, Some((4, Some(6))), false), (Some(2), Complete));
        assert_eq!(copy(2, Some((4, Some(7))), false), (None, CommittedHigher));
        assert_eq!(copy(-1, Some((4, Some(7))), false), (None, CommittedHigher));
        assert_eq!(copy(5, Some((4, Some(7))), false), (None, CommittedLower));
        assert_eq!(copy(2, Some((4, Some(7))), true), (None, Moved));
    }
}
