//! DescribeConfigs for many topics at once.

use std::collections::BTreeMap;

use anyhow::Result;
use wire::messages::DescribeConfigsRequest;

use super::description::TopicDescription;
use crate::configs::ResourceType;
use crate::connection::Cluster;
use crate::error_advice::accepted;

/// The configuration that sets a topic's min ISR.
pub const MIN_ISR: &str = "min.insync.replicas";

/// The effective `min.insync.replicas` of each topic. Topics that were deleted in the meantime are left out.
pub async fn min_isr_of(cluster: &mut Cluster, topics: &[TopicDescription]) -> Result<BTreeMap<String, usize>> {
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let response = cluster.call(&configs_request(topics, Some(MIN_ISR))).await?;
    let mut values = BTreeMap::new();
    for result in response.results {
        let name = result.resource_name.to_string();
        if result.error_code == types::ErrorCode::UnknownTopicOrPartition.code() {
            continue;
        }
        let what = format!("reading {MIN_ISR} of {name}");
        accepted(&what, result.error_code, result.error_message.as_deref())?;
        let value = result.configs.into_iter().find_map(|config| config.value);
        values.extend(value.and_then(|value| Some((name, value.parse().ok()?))));
    }
    Ok(values)
}

/// All configurations of a topic, with the defaults. Empty if the broker refuses to show them.
pub async fn effective_configs(cluster: &mut Cluster, topic: &TopicDescription) -> Result<BTreeMap<String, String>> {
    let response = cluster
        .call(&configs_request(std::slice::from_ref(topic), None))
        .await?;
    let configs = response.results.into_iter().flat_map(|result| result.configs);
    Ok(configs
        .filter_map(|it| Some((it.name.to_string(), it.value?.to_string())))
        .collect())
}

/// A request for the configuration `key` of each topic, or for all its configurations.
pub(super) fn configs_request(topics: &[TopicDescription], key: Option<&str>) -> DescribeConfigsRequest {
    let names = Vec::from_iter(topics.iter().map(|topic| topic.topic.as_str()));
    let keys = key.as_ref().map(std::slice::from_ref);
    client::configs_request(ResourceType::Topic.code(), &names, keys)
}
