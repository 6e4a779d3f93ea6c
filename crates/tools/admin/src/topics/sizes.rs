//! All topics with their sizes. Each leader gets one request, however many topics there are.

use std::collections::{BTreeMap, BTreeSet};

use access::Operation;
use anyhow::Result;
use serde::Serialize;
use wire::messages::DescribeClusterRequest;

use super::listing::{ListedTopic, listed_in};
use crate::brokers::{Brokers, addresses, metadata_request};
use crate::connection::{Cluster, Connection};
use crate::groups::TopicPartition;
use crate::notices::note;
use crate::partitions::{LogDir, all_log_dirs, leaders, log_dirs_of};

/// A leader gets this fraction of the timeout, because the list is also needed while a broker hangs.
const WAIT_DIVISOR: u32 = 4;

/// The summary of a topic, with its size.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SizedTopic {
    /// The summary.
    #[serde(flatten)]
    pub listed: ListedTopic,
    /// The sum of the leaders' local logs. `None` unless every partition's leader has reported its log.
    pub size_bytes: Option<u64>,
}

/// The cluster's topics, sorted by name. Unknown sizes cause one warning.
pub async fn list_with_sizes(connection: &Connection, exclude_internal: bool) -> Result<Vec<SizedTopic>> {
    let mut cluster = connection.connect().await?;
    let metadata = cluster.call(&metadata_request(None)).await?;
    let (leaders, addresses) = (leaders(&metadata), addresses(&metadata));
    let topics = listed_in(metadata, exclude_internal)?;
    let mut sizes = LeaderSizes::default();
    let mut reason = None;
    if may_describe(&mut cluster).await {
        let mut brokers = Brokers::new(connection, addresses?, None);
        brokers.router.give_back(cluster.into_client());
        let asked: BTreeSet<i32> = leaders.values().copied().filter(|leader| *leader >= 0).collect();
        let requests = asked.into_iter().map(|leader| (leader, all_log_dirs())).collect();
        for (broker, response) in brokers.call_each(requests, connection.timeout() / WAIT_DIVISOR).await {
            match response.and_then(|response| log_dirs_of(broker, response)) {
                Ok(directories) => sizes.add(broker, directories, &leaders),
                Err(error) => reason = format!("{error:#}").lines().next().map(str::to_owned),
            }
        }
    } else {
        reason = Some("they need the permission Describe on the cluster".to_owned());
    }
    let sized = topics.into_iter().map(|listed| SizedTopic {
        size_bytes: sizes.of(&listed.topic, listed.partitions),
        listed,
    });
    let topics: Vec<SizedTopic> = sized.collect();
    if topics.iter().any(|topic| topic.size_bytes.is_none()) {
        let reason = reason
            .as_deref()
            .unwrap_or("a partition has no leader, or its log isn't open");
        note(&format!("warning: sizes are unknown: {reason}"));
    }
    Ok(topics)
}

/// Asks first, so that a team's member doesn't cause a denial on each broker with each list. In doubt, they decide.
async fn may_describe(cluster: &mut Cluster) -> bool {
    let request = DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
    let operations = cluster
        .call(&request)
        .await
        .map_or(-1, |it| it.cluster_authorized_operations);
    operations < 0 || operations & Operation::Describe.bit() != 0
}

/// The sizes that leaders have reported, by topic and partition.
#[derive(Debug, Default)]
struct LeaderSizes(BTreeMap<String, BTreeMap<i32, u64>>);

impl LeaderSizes {
    fn add(&mut self, broker: i32, directories: Vec<LogDir>, leaders: &BTreeMap<TopicPartition, i32>) {
        let readable = directories.into_iter().filter(|directory| directory.error_code == 0);
        for replica in readable.flat_map(|directory| directory.replicas) {
            if !replica.is_future
                && leaders.get(&replica.place) == Some(&broker)
                && let Ok(size) = u64::try_from(replica.size)
            {
                let (topic, partition) = replica.place;
                self.0.entry(topic).or_default().insert(partition, size);
            }
        }
    }

    fn of(&self, topic: &str, partitions: usize) -> Option<u64> {
        let sizes = self.0.get(topic).filter(|sizes| sizes.len() == partitions)?;
        Some(sizes.values().sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::partitions::LogDirReplica;

    #[test]
    fn only_the_current_logs_of_all_leaders_give_a_size() {
        let place = |partition| ("t".to_owned(), partition);
        let directory = |error_code, partition, size, is_future| LogDir {
            path: String::new(),
            error_code,
            usable_bytes: None,
            total_bytes: None,
            replicas: vec![LogDirReplica {
                place: place(partition),
                size,
                offset_lag: 0,
                is_future,
            }],
        };
        let leaders = BTreeMap::from([(place(0), 1), (place(1), 2)]);
        let mut sizes = LeaderSizes::default();
        sizes.add(
            1,
            vec![directory(0, 0, 100, false), directory(0, 1, 7, false)],
            &leaders,
        );
        let useless = vec![
            directory(56, 1, 7, false),
            directory(0, 1, 7, true),
            directory(0, 1, -1, false),
        ];
        sizes.add(2, useless, &leaders);
        assert_eq!((sizes.of("t", 2), sizes.of("without partitions", 0)), (None, None));
        sizes.add(2, vec![directory(0, 1, 20, false)], &leaders);
        assert_eq!(sizes.of("t", 2), Some(120));
    }
}
