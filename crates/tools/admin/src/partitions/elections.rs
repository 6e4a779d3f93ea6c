//! ElectLeaders: elects leaders for some or all partitions.

use anyhow::{Error, Result};
use client::by_topic;
use types::ErrorCode;
use wire::messages::ElectLeadersRequest;
use wire::messages::elect_leaders_request::TopicPartitions;

use crate::brokers::Brokers;
use crate::error_advice::{accepted, is_refused_with, refusal};
use crate::groups::TopicPartition;

/// The type of an election.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ElectionType {
    /// Elect the preferred replica, if it is in sync.
    Preferred,
    /// Elect the best running replica if the partition has no leader. Records may be lost.
    Unclean,
}

/// The result of the leader election for one partition.
#[derive(Debug)]
pub enum Election {
    /// The partition has a new leader.
    Elected,
    /// The replica that would be elected is the leader already.
    NotNeeded,
    /// The election failed.
    Failed(Error),
}

/// Elects leaders for the partitions in `places`, or for all partitions if it is `None`. A partition that is missing
/// from the result needed no election.
pub async fn elect_leaders(
    brokers: &mut Brokers,
    kind: ElectionType,
    places: Option<&[TopicPartition]>,
    timeout_ms: i32,
) -> Result<Vec<(TopicPartition, Election)>> {
    let topics = places.map(|places| {
        let by_topic = by_topic(places.iter().map(|place| (place.0.as_str(), place.1)));
        let topics =
            by_topic.map(|(topic, indexes)| TopicPartitions::default().with_topic(topic).with_partitions(indexes));
        topics.collect()
    });
    let request = ElectLeadersRequest::default()
        .with_election_type(match kind {
            ElectionType::Preferred => 0,
            ElectionType::Unclean => 1,
        })
        .with_topic_partitions(topics)
        .with_timeout_ms(timeout_ms);
    let response = brokers.call_any(&request).await?;
    accepted("electing leaders", response.error_code, None)?;
    let mut elections = Vec::new();
    for topic in response.replica_election_results {
        for partition in topic.partition_result {
            let place = (topic.topic.to_string(), partition.partition_id);
            let what = format!("electing the leader of {}-{}", place.0, place.1);
            let election = match refusal(&what, partition.error_code, partition.error_message.as_deref()) {
                None => Election::Elected,
                Some(error) if is_refused_with(&error, ErrorCode::ElectionNotNeeded) => Election::NotNeeded,
                Some(error) => Election::Failed(error),
            };
            elections.push((place, election));
        }
    }
    elections.sort_by(|one, other| one.0.cmp(&other.0));
    Ok(elections)
}
