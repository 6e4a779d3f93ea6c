//! Asks the cluster what a change would do, if Kafka's request for it has no `validate_only`.
//!
//! A change that would be refused is an error. Apache Kafka has no such call, so `None` means "not checked".

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use metadata::proto::dry_run_call::Change;
use metadata::proto::{DryRunCall, DryRunReply, DrySetting};
use wire::OwnCall as _;
use wire::messages::{DescribeClusterRequest, DescribeClusterResponse};

use crate::brokers::Brokers;
use crate::configs::ConfigChange;
use crate::error_advice::accepted;
use crate::groups::TopicPartition;
use crate::topics::TopicDescription;

/// What retention would do to a topic now. Markers and compacted records also have offsets, so the counts are upper bounds.
#[derive(Debug, Clone, Copy, Default)]
pub struct Expiry {
    /// The records of the partitions that were checked.
    pub records: i64,
    /// Those of them that the next check of retention deletes.
    pub deleted: i64,
    /// The partitions for which no leader could tell.
    pub unchecked: usize,
}

/// Whether the cluster has checked the deletion of this topic.
pub async fn topic_deletion(brokers: &mut Brokers, topic: &str) -> Result<bool> {
    let what = format!("deleting topic {topic}");
    Ok(ask(brokers, None, &what, topic, Change::DeleteTopic(true))
        .await?
        .is_some())
}

/// The partitions in which an election would move the leadership to the preferred replica.
pub async fn preferred_elections(brokers: &mut Brokers) -> Result<Option<Vec<TopicPartition>>> {
    let reply = ask(brokers, None, "electing leaders", "", Change::ElectPreferred(true)).await?;
    Ok(reply.map(|reply| Vec::from_iter(reply.electable.into_iter().map(|it| (it.topic, it.partition)))))
}

/// Asks the topic's leaders what retention would delete after a valid change.
pub async fn expiry(brokers: &mut Brokers, topic: &TopicDescription, change: &ConfigChange) -> Expiry {
    let setting = DrySetting {
        key: change.key.clone(),
        value: change.value.clone(),
    };
    let request = request(&topic.topic, Change::Retention(setting));
    let leaders = BTreeSet::from_iter(topic.partitions.iter().filter_map(|it| it.leader));
    let requests = Vec::from_iter(leaders.into_iter().map(|leader| (leader, request.clone())));
    let (timeout, mut retained) = (brokers.timeout(), BTreeMap::new());
    for (_, response) in brokers.call_each(requests, timeout).await {
        let reply = response.and_then(|response| reply_in("checking the retention", &response));
        retained.extend(
            reply
                .into_iter()
                .flatten()
                .flat_map(|it| it.retained)
                .map(|it| (it.partition, it)),
        );
    }
    Expiry {
        records: retained.values().map(|it| it.end_offset - it.start_offset).sum(),
        deleted: retained.values().map(|it| it.retained_from - it.start_offset).sum(),
        unchecked: topic.partitions.len().saturating_sub(retained.len()),
    }
}

/// Sends one call to `broker`, or else to any broker.
pub(crate) async fn ask(
    brokers: &mut Brokers,
    broker: Option<i32>,
    what: &str,
    topic: &str,
    change: Change,
) -> Result<Option<DryRunReply>> {
    if brokers.version_of_any::<DescribeClusterRequest>().await?.is_none() {
        return Ok(None);
    }
    let request = request(topic, change);
    let response = match broker {
        Some(broker) => brokers.call(broker, &request).await?,
        None => brokers.call_any(&request).await?,
    };
    reply_in(what, &response)
}

fn request(topic: &str, change: Change) -> DescribeClusterRequest {
    let (topic, change) = (topic.to_owned(), Some(change));
    DryRunCall { topic, change }.request()
}

fn reply_in(what: &str, response: &DescribeClusterResponse) -> Result<Option<DryRunReply>> {
    let reply = DryRunCall::reply_in(response)?;
    if let Some(reply) = &reply {
        accepted(what, reply.error_code.try_into()?, Some(&reply.error_message))?;
    }
    Ok(reply)
}
