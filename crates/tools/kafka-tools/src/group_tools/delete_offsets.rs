//! `--delete-offsets` of consumer groups and streams groups.

use std::collections::{BTreeMap, BTreeSet};

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::groups::{TopicPartition, at_coordinator, ensure_coordinator_ready};
use admin::message_fields::group_id;
use admin::partitions::leaders;
use admin::words::or_dash;
use anyhow::Result;
use client::by_topic;
use types::ErrorCode;
use wire::messages::OffsetDeleteRequest;
use wire::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};

use super::failure::{ensure_complete, print_error};
use super::reset::topic_partitions;
use crate::toolkit::columns::{padded, width};
use crate::toolkit::kafka_words::{exception, message};
use crate::toolkit::report::write_line;

/// The errors that concern the whole group.
pub(crate) const OF_GROUP: [ErrorCode; 4] = [
    ErrorCode::InvalidGroupId,
    ErrorCode::GroupIdNotFound,
    ErrorCode::GroupAuthorizationFailed,
    ErrorCode::NonEmptyGroup,
];
/// The errors that the table of results explains.
pub(crate) const OF_PARTITION: [ErrorCode; 3] = [
    ErrorCode::GroupSubscribedToTopic,
    ErrorCode::TopicAuthorizationFailed,
    ErrorCode::UnknownTopicOrPartition,
];

/// Deletes the offsets of the topics in `selected`, each with its partitions as in `topic:0,1`, or for all.
pub(crate) async fn delete_offsets(group: &str, selected: &[&str], connection: &Connection) -> Result<()> {
    let (mut brokers, metadata) = Brokers::of(connection).await?;
    let leaders = leaders(&metadata);
    let mut results: BTreeMap<TopicPartition, i16> = BTreeMap::new();
    let mut places: BTreeSet<TopicPartition> = BTreeSet::new();
    for &text in selected {
        let is_known = text.contains(':') || leaders.keys().any(|(topic, _)| topic == text);
        if is_known {
            places.extend(topic_partitions(text, &leaders)?);
        } else {
            results.insert((text.to_owned(), -1), ErrorCode::UnknownTopicOrPartition.code());
        }
    }
    let partitions = places.iter().map(|place| {
        (
            place.0.as_str(),
            OffsetDeleteRequestPartition::default().with_partition_index(place.1),
        )
    });
    let topics = by_topic(partitions).map(|(topic, partitions)| {
        OffsetDeleteRequestTopic::default()
            .with_name(topic)
            .with_partitions(partitions)
    });
    let request = OffsetDeleteRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics.collect());
    let response = at_coordinator(&mut brokers, group, async |brokers, coordinator| {
        let response = brokers.call(coordinator, &request).await?;
        ensure_coordinator_ready("deleting offsets", response.error_code)?;
        Ok(response)
    })
    .await?;
    let whole = response.error_code;
    for topic in &response.topics {
        for partition in &topic.partitions {
            results.insert(
                (topic.name.to_string(), partition.partition_index),
                partition.error_code,
            );
        }
    }
    if whole != 0 {
        results.extend(places.into_iter().map(|place| (place, whole)));
    }
    let first = results.iter().find(|((_, index), code)| *index >= 0 && **code != 0);
    let first_error = first.map_or(0, |(_, code)| *code);
    report(group, if whole != 0 { whole } else { first_error })?;
    write_line(&table(&results))?;
    ensure_complete(whole == 0 && results.values().all(|code| *code == 0))
}

fn report(group: &str, code: i16) -> Result<()> {
    let error = ErrorCode::from_code(code);
    if error.is_none() {
        return write_line(&format!("Request succeeded for deleting offsets from group {group}."));
    }
    if OF_GROUP.contains(&error) {
        print_error(&message(code, None))
    } else if OF_PARTITION.contains(&error) {
        print_error("Encountered some partition-level error, see the follow-up details.")
    } else {
        print_error(&format!("Encountered some unknown error: {}", error.name()))
    }
}

fn table(results: &BTreeMap<TopicPartition, i16>) -> String {
    let topic_width = width(15, results.keys().map(|(topic, _)| topic.as_str()));
    let line = |topic: &str, partition: &str, status: &str| {
        format!("\n{}", padded([(topic, topic_width), (partition, 10), (status, 15)]))
    };
    let mut text = line("TOPIC", "PARTITION", "STATUS");
    for ((topic, index), code) in results {
        let partition = or_dash((*index >= 0).then_some(index));
        let status = match code {
            0 => "Successful".to_owned(),
            code => format!("Error: {}", exception(*code, None)),
        };
        text.push_str(&line(topic, &partition, &status));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_shows_the_result_for_each_partition() {
        let results = BTreeMap::from([(("t".to_owned(), 0), 0), (("u".to_owned(), -1), 3)]);
        assert_eq!(
            table(&results),
            "\nTOPIC           PARTITION  STATUS         \
             \nt               0          Successful     \
             \nu               -          Error: org.apache.kafka.common.errors.UnknownTopicOrPartitionException: \
             This server does not host this topic-partition."
        );
    }
}
