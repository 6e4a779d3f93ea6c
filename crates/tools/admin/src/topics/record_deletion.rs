//! Deletes the oldest records of partitions.

use std::collections::BTreeMap;

use anyhow::Result;
use client::by_topic;
use types::ErrorCode;
use wire::messages::DeleteRecordsRequest;
use wire::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};

use crate::brokers::Brokers;
use crate::groups::TopicPartition;

/// Deletes the records before each offset. Returns each partition's new log start offset, or its error code.
pub async fn delete_records(
    brokers: &mut Brokers,
    leaders: &BTreeMap<TopicPartition, i32>,
    offsets: &BTreeMap<TopicPartition, i64>,
    timeout_ms: i32,
) -> Result<BTreeMap<TopicPartition, Result<i64, i16>>> {
    let mut led: BTreeMap<i32, Vec<(&str, DeleteRecordsPartition)>> = BTreeMap::new();
    let mut results = BTreeMap::new();
    for (place, offset) in offsets {
        match leaders.get(place) {
            Some(leader) if *leader >= 0 => {
                let asked = DeleteRecordsPartition::default()
                    .with_partition_index(place.1)
                    .with_offset(*offset);
                led.entry(*leader).or_default().push((place.0.as_str(), asked));
            }
            Some(_) => {
                results.insert(place.clone(), Err(ErrorCode::LeaderNotAvailable.code()));
            }
            None => {
                results.insert(place.clone(), Err(ErrorCode::UnknownTopicOrPartition.code()));
            }
        }
    }
    for (leader, partitions) in led {
        let request = request_for(partitions).with_timeout_ms(timeout_ms);
        for topic in brokers.call(leader, &request).await?.topics {
            for partition in topic.partitions {
                let result = match partition.error_code {
                    0 => Ok(partition.low_watermark),
                    code => Err(code),
                };
                results.insert((topic.name.to_string(), partition.partition_index), result);
            }
        }
    }
    Ok(results)
}

fn request_for(partitions: Vec<(&str, DeleteRecordsPartition)>) -> DeleteRecordsRequest {
    let topics = by_topic(partitions).map(|(name, partitions)| {
        DeleteRecordsTopic::default()
            .with_name(name)
            .with_partitions(partitions)
    });
    DeleteRecordsRequest::default().with_topics(topics.collect())
}
