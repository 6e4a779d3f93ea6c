//! The stage that asks each leader for the start and end offsets of its partitions.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use admin::topics::TopicDescription;
use client::{EARLIEST, Isolation, LATEST, offsets_in, offsets_request};
use http_server::{Purpose, Room};
use tokio::time::Instant;
use wire::messages::{ListOffsetsRequest, ListOffsetsResponse};

use super::fleet::Fleet;
use super::history::History;
use super::stage::{Stage, now_ms};

/// A partition keeps its offsets for this long without an answer, so that a failover doesn't blank them.
const CARRY_MS: i64 = 5_000;
/// Samples that are further apart than their pause plus this time have a gap between them.
const GAP_MS: i64 = 5_000;
/// A poll counts as at least this much work, which gives a pause of half a second.
const WORK_MIN: Duration = Duration::from_millis(25);
/// The estimated memory of an account without samples: its connections and recent answers.
pub(super) const ACCOUNT_BYTES: usize = 128 << 10;
/// What a partition adds in the samples of all stages.
const PARTITION_BYTES: usize = 512;

/// The offsets of all partitions, by topic.
pub(super) type Offsets = HashMap<String, TopicOffsets>;

/// The offsets of one topic.
#[derive(Debug, Clone)]
pub(super) struct TopicOffsets {
    /// Tells a topic from an earlier one of the same name.
    pub(super) id: Option<String>,
    pub(super) is_internal: bool,
    /// By partition number.
    pub(super) partitions: Vec<Bounds>,
}

/// The offsets of one partition.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Bounds {
    pub(super) start: Option<i64>,
    pub(super) end: Option<i64>,
    pub(super) seen_ms: i64,
}

/// Polls the offsets while there is a visitor.
pub(super) async fn run(mut stage: Stage) {
    let mut fleet = Fleet::new();
    loop {
        let snapshot = stage.next().await;
        let requests = requests(snapshot.topics());
        let is_needed = !requests.is_empty();
        let poll = fleet.ask(stage.connection(), snapshot.brokers(), requests).await;
        let (answered, at_ms) = (Instant::now(), now_ms());
        let mut offsets = carried(snapshot.topics(), snapshot.offsets.as_deref(), at_ms);
        let mut is_answered = !is_needed;
        for responses in poll.answers.into_values().flatten() {
            is_answered = true;
            if let [starts, ends] = &responses[..] {
                fill(&mut offsets, starts, |bounds, offset| bounds.start = Some(offset));
                fill(&mut offsets, ends, |bounds, offset| {
                    (bounds.end, bounds.seen_ms) = (Some(offset), at_ms)
                });
            }
        }
        if is_answered {
            let gap_ms = GAP_MS + i64::try_from(stage.pause().as_millis()).unwrap_or(0);
            record(&mut snapshot.history.write(), stage.room(), at_ms, gap_ms, &offsets);
        }
        stage.publish(|snapshot| snapshot.offsets = Some(Arc::new(offsets)));
        stage.worked(WORK_MIN.max(poll.work + answered.elapsed()));
    }
}

/// Adds a sample to the history. Histories get only what leaves half of the memory for samples free, so they shrink
/// before a user has to be signed out.
fn record(history: &mut History, room: &Room, at_ms: i64, gap_ms: i64, offsets: &Offsets) {
    let partitions: usize = offsets.values().map(|topic| topic.partitions.len()).sum();
    let (memory, sample_bytes) = (room.memory(), ACCOUNT_BYTES + partitions * PARTITION_BYTES);
    let taken = memory.used_bytes(Purpose::Kept).saturating_sub(room.bytes()) + sample_bytes;
    history.bytes_max = Some((memory.bytes_max(Purpose::Kept) / 2).saturating_sub(taken));
    room.set(sample_bytes + history.record(at_ms, gap_ms, offsets));
}

/// For each leader, the requests for the start and for the end offsets. The end is asked last, so it is never lower.
fn requests(topics: &[TopicDescription]) -> BTreeMap<i32, Vec<ListOffsetsRequest>> {
    let mut led: BTreeMap<i32, Vec<_>> = BTreeMap::new();
    for topic in topics {
        for partition in &topic.partitions {
            let Some(leader) = partition.leader else { continue };
            let asked = led.entry(leader).or_default();
            asked.push((topic.topic.as_str(), partition.partition, None));
        }
    }
    let requests = led.into_iter().map(|(leader, asked)| {
        let request = |timestamp| offsets_request(asked.iter().copied(), timestamp, Isolation::Uncommitted);
        (leader, vec![request(EARLIEST), request(LATEST)])
    });
    requests.collect()
}

/// An entry for each partition, with its previous offsets if they are recent.
fn carried(topics: &[TopicDescription], previous: Option<&Offsets>, at_ms: i64) -> Offsets {
    let entry = |topic: &TopicDescription| {
        let old = previous.and_then(|offsets| offsets.get(&topic.topic));
        let old = old.filter(|old| old.id == topic.topic_id);
        let bounds = |index: usize| old?.partitions.get(index).filter(|old| at_ms - old.seen_ms <= CARRY_MS);
        let partitions = (0..topic.partitions.len()).map(|index| bounds(index).copied().unwrap_or_default());
        let offsets = TopicOffsets {
            id: topic.topic_id.clone(),
            is_internal: topic.internal,
            partitions: partitions.collect(),
        };
        (topic.topic.clone(), offsets)
    };
    topics.iter().map(entry).collect()
}

fn fill(offsets: &mut Offsets, response: &ListOffsetsResponse, set: impl Fn(&mut Bounds, i64)) {
    for (topic, found) in offsets_in(response).filter(|(_, it)| it.error_code == 0 && it.offset >= 0) {
        let place = offsets.get_mut(topic).zip(usize::try_from(found.partition_index).ok());
        if let Some(bounds) = place.and_then(|(topic, index)| topic.partitions.get_mut(index)) {
            set(bounds, found.offset);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sampler::fixture::{offsets, topic};

    #[test]
    fn each_leader_is_asked_for_its_partitions_only() {
        let topics = [topic(
            "a",
            &[(1, &[1], &[1]), (2, &[2], &[2]), (-1, &[3], &[]), (1, &[1], &[1])],
        )];
        let requests = requests(&topics);
        let asked = |request: &ListOffsetsRequest| -> Vec<(i32, i64)> {
            let partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
            partitions.map(|it| (it.partition_index, it.timestamp)).collect()
        };
        assert_eq!(requests.keys().collect::<Vec<_>>(), [&1, &2]);
        assert_eq!(asked(&requests[&1][0]), [(0, EARLIEST), (3, EARLIEST)]);
        assert_eq!(asked(&requests[&2][1]), [(1, LATEST)]);
    }

    #[test]
    fn offsets_outlast_a_failover_but_not_their_topic() {
        let mut topics = [topic("a", &[(-1, &[1], &[])])];
        let previous = offsets(&[("a", &[7])]);
        let end = |topics: &[TopicDescription], at_ms| carried(topics, Some(&previous), at_ms)["a"].partitions[0].end;
        assert_eq!(end(&topics, 1_000), Some(7));
        assert_eq!(end(&topics, CARRY_MS + 1), None);
        topics[0].topic_id = Some("new".to_owned());
        assert_eq!(end(&topics, 1_000), None);
    }
}
