//! CreateTopics and DeleteTopics.

use anyhow::Result;
use wire::messages::DeleteTopicsRequest;
use wire::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use wire::messages::delete_topics_request::DeleteTopicState;
use wire::messages::delete_topics_response::DeletableTopicResult;

use crate::connection::Cluster;
use crate::message_fields::{str_bytes, topic_name};

/// From this version of DeleteTopics on, the request lists topics in `topics` instead of `topic_names`.
const VERSION_WITH_STATES: i16 = 6;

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
