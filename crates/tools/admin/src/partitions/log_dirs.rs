//! DescribeLogDirs: log directories with their replicas and free space. AlterReplicaLogDirs: moves replicas between
//! directories.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use wire::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use wire::messages::{AlterReplicaLogDirsRequest, DescribeLogDirsRequest, DescribeLogDirsResponse};

use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::groups::TopicPartition;
use crate::message_fields::{str_bytes, topic_name};

/// A log directory of a broker.
#[derive(Debug, Clone)]
pub struct LogDir {
    /// The directory, as `log.dirs` names it.
    pub path: String,
    /// Kafka's error code for the directory, or 0.
    pub error_code: i16,
    /// Free bytes. `None` if the broker doesn't report them.
    pub usable_bytes: Option<u64>,
    /// The size of the volume. `None` if the broker doesn't report it.
    pub total_bytes: Option<u64>,
    /// The replicas in this log directory.
    pub replicas: Vec<LogDirReplica>,
}

/// A replica in a log directory.
#[derive(Debug, Clone)]
pub struct LogDirReplica {
    /// The topic name and partition number.
    pub place: TopicPartition,
    /// The size of its log in bytes.
    pub size: i64,
    /// The number of offsets by which this replica lags.
    pub offset_lag: i64,
    /// Whether this is a future replica, which will replace the broker's current replica in another log directory.
    pub is_future: bool,
}

/// The broker's log directories with all replicas.
pub async fn describe_log_dirs(brokers: &mut Brokers, broker: i32) -> Result<Vec<LogDir>> {
    log_dirs_of(broker, brokers.call(broker, &all_log_dirs()).await?)
}

/// A request for all log directories with all replicas.
pub fn all_log_dirs() -> DescribeLogDirsRequest {
    DescribeLogDirsRequest::default().with_topics(None)
}

/// The log directories in a response.
pub fn log_dirs_of(broker: i32, response: DescribeLogDirsResponse) -> Result<Vec<LogDir>> {
    let what = format!("describing the log directories of broker {broker}");
    accepted(&what, response.error_code, None)?;
    let directories = response.results.into_iter().map(|directory| {
        let replicas = directory.topics.into_iter().flat_map(|topic| {
            let name = topic.name.to_string();
            topic.partitions.into_iter().map(move |partition| LogDirReplica {
                place: (name.clone(), partition.partition_index),
                size: partition.partition_size,
                offset_lag: partition.offset_lag,
                is_future: partition.is_future_key,
            })
        });
        LogDir {
            path: directory.log_dir.to_string(),
            error_code: directory.error_code,
            usable_bytes: u64::try_from(directory.usable_bytes).ok(),
            total_bytes: u64::try_from(directory.total_bytes).ok(),
            replicas: replicas.collect(),
        }
    });
    Ok(directories.collect())
}

/// Starts to move replicas to other log directories of the same brokers. Returns Kafka's error code for each replica,
/// 0 for success.
pub async fn alter_log_dirs(
    brokers: &mut Brokers,
    wanted: &BTreeMap<(i32, TopicPartition), &str>,
) -> Result<BTreeMap<(i32, TopicPartition), i16>> {
    let mut codes = BTreeMap::new();
    let asked: BTreeSet<i32> = wanted.keys().map(|(broker, _)| *broker).collect();
    for broker in asked {
        let directories = wanted.iter().filter(|((holder, _), _)| *holder == broker);
        let directories = directories.map(|((_, (topic, partition)), path)| {
            let topic = AlterReplicaLogDirTopic::default()
                .with_name(topic_name(topic))
                .with_partitions(vec![*partition]);
            AlterReplicaLogDir::default()
                .with_path(str_bytes(path))
                .with_topics(vec![topic])
        });
        let request = AlterReplicaLogDirsRequest::default().with_dirs(directories.collect());
        for topic in brokers.call(broker, &request).await?.results {
            for partition in topic.partitions {
                let place = (topic.topic_name.to_string(), partition.partition_index);
                codes.insert((broker, place), partition.error_code);
            }
        }
    }
    Ok(codes)
}
