//! Builds the Fetch response: groups partitions by topic, and adds their current leaders (KIP-951).

use metadata::{MetadataImage, TopicImage};
use types::{ErrorCode, TopicIdPartition};
use wire::{FetchLeader, FetchPartition, FetchResponse, FetchTopic};

use super::current_leader::NamedLeaders;
use super::fetch_session_cache::FetchTarget;

/// From this version on, the response can include a partition's current leader.
const CURRENT_LEADER_SINCE: i16 = 16;

/// Finds the topic of a requested partition by its name or id.
pub(crate) fn find_topic<'a>(image: &'a MetadataImage, target: &FetchTarget) -> Result<&'a TopicImage, ErrorCode> {
    let (topic, error) = if target.by_id {
        (image.topic_by_id(target.id), ErrorCode::UnknownTopicId)
    } else {
        (image.topic(target.name.as_str()), ErrorCode::UnknownTopicOrPartition)
    };
    topic.map(AsRef::as_ref).ok_or(error)
}

/// Finds the requested partition in its topic.
pub(crate) fn find_partition(topic: &TopicImage, target: &FetchTarget) -> Result<TopicIdPartition, ErrorCode> {
    if topic.partition(target.partition).is_none() {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    Ok(TopicIdPartition {
        topic_id: topic.id,
        partition: target.partition,
    })
}

/// Builds the response. Adjacent partitions of a topic share an entry. The partition `unhinted` gets no current leader.
pub(crate) fn response(
    image: &MetadataImage,
    listener: &str,
    version: i16,
    session_id: i32,
    answers: Vec<(FetchTarget, FetchPartition)>,
    unhinted: Option<&FetchTarget>,
) -> FetchResponse {
    let mut leaders = NamedLeaders::default();
    let mut topics: Vec<FetchTopic> = Vec::new();
    for (target, mut answer) in answers {
        if answer.error == ErrorCode::NotLeaderOrFollower && unhinted != Some(&target) {
            replicas::misdirected::note_misdirected(&target);
        }
        let elsewhere = matches!(
            answer.error,
            ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch
        );
        if version >= CURRENT_LEADER_SINCE && elsewhere && unhinted != Some(&target) {
            let leader = find_topic(image, &target)
                .and_then(|topic| find_partition(topic, &target))
                .ok()
                .and_then(|id| leaders.name(image, id, listener));
            answer.current_leader = leader.map(|(leader_id, leader_epoch)| FetchLeader {
                leader_id,
                leader_epoch,
            });
        }
        match topics
            .last_mut()
            .filter(|topic| topic.name == target.name && topic.id == target.id)
        {
            Some(topic) => topic.partitions.push(answer),
            None => topics.push(FetchTopic {
                name: target.name,
                id: target.id,
                partitions: vec![answer],
            }),
        }
    }
    FetchResponse {
        throttle_time_ms: 0,
        error: ErrorCode::None,
        session_id,
        topics,
        node_endpoints: leaders.endpoints().collect(),
    }
}
