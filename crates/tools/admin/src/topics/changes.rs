//! CreateTopics, CreatePartitions and DeleteTopics.

use anyhow::Result;
use wire::messages::create_partitions_request::CreatePartitionsTopic;
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::delete_topics_response::DeletableTopicResult;
use wire::messages::{CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest};

use super::description::describe_one;
use crate::connection::{Cluster, Connection};
use crate::error_advice::accepted;
use crate::message_fields::{str_bytes, topic_name};

/// From this version of DeleteTopics on, the request lists topics in `topics` instead of `topic_names`.
pub(super) const VERSION_WITH_STATES: i16 = 6;

/// Builds a topic for a CreateTopics request. If `partitions` or `replication_factor` is `None`, the cluster's default
/// applies.
pub fn creatable_topic<'a>(
    name: &str,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    configs: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> CreatableTopic {
    let configs = configs.into_iter().map(|(key, value)| {
        CreatableTopicConfig::default()
            .with_name(str_bytes(key))
            .with_value(Some(str_bytes(value)))
    });
    CreatableTopic::default()
        .with_name(topic_name(name))
        .with_num_partitions(partitions.unwrap_or(-1))
        .with_replication_factor(replication_factor.unwrap_or(-1))
        .with_configs(configs.collect())
}

/// Creates a topic with the cluster's default replication factor and configuration.
pub async fn create_topic(
    connection: &Connection,
    name: &str,
    partitions: i32,
    configs: &[(&str, &str)],
) -> Result<()> {
    let request = CreateTopicsRequest::default()
        .with_topics(vec![creatable_topic(
            name,
            Some(partitions),
            None,
            configs.iter().copied(),
        )])
        .with_timeout_ms(connection.timeout_ms());
    let what = format!("creating topic {name}");
    for result in connection.call(&request).await?.topics {
        accepted(&what, result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

/// Adds partitions until the topic has `count`, or only validates that. It is no error if the topic has this many
/// already, so that the change can be repeated.
pub async fn add_partitions(
    cluster: &mut Cluster,
    name: &str,
    count: i32,
    timeout_ms: i32,
    validate_only: bool,
) -> Result<()> {
    let before = describe_one(cluster, name).await?.partitions.len();
    if usize::try_from(count).is_ok_and(|count| count == before) {
        return Ok(());
    }
    let topic = CreatePartitionsTopic::default()
        .with_name(topic_name(name))
        .with_count(count)
        .with_assignments(None);
    let request = CreatePartitionsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(timeout_ms)
        .with_validate_only(validate_only);
    let what = format!("changing the partitions of topic {name} from {before} to {count}");
    for result in cluster.call(&request).await?.results {
        accepted(&what, result.error_code, result.error_message.as_deref())?;
    }
    Ok(())
}

/// Deletes topics. The caller checks the result of each topic for an error.
pub async fn delete_topics(
    cluster: &mut Cluster,
    names: &[String],
    timeout_ms: i32,
) -> Result<Vec<DeletableTopicResult>> {
    let names = names.iter().map(|name| topic_name(name));
    let request = DeleteTopicsRequest::default().with_timeout_ms(timeout_ms);
    let newest = cluster.version_of::<DeleteTopicsRequest>();
    let request = if newest.is_some_and(|newest| newest >= VERSION_WITH_STATES) {
        let states = names.map(|name| DeleteTopicState::default().with_name(Some(name)));
        request.with_topics(states.collect())
    } else {
        request.with_topic_names(names.collect())
    };
    Ok(cluster.call(&request).await?.responses)
}
