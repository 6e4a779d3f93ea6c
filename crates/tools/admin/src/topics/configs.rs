//! DescribeConfigs for many topics at once.

use std::collections::BTreeMap;

use anyhow::Result;
use metadata::levels::Level;
use wire::messages::DescribeConfigsRequest;

use super::description::TopicDescription;
use crate::cluster::Versions;
use crate::configs::ResourceType;
use crate::connection::Cluster;
use crate::error_advice::accepted;

/// The configuration that sets a topic's min ISR.
pub const MIN_ISR: &str = "min.insync.replicas";

/// Effective values, by topic and key.
pub type TopicValues = BTreeMap<String, BTreeMap<String, String>>;

/// The effective `min.insync.replicas` of each topic. Topics that were deleted in the meantime are left out.
pub async fn min_isr_of(cluster: &mut Cluster, topics: &[TopicDescription]) -> Result<BTreeMap<String, usize>> {
    Ok(min_isrs_in(&values_of(cluster, topics, &[MIN_ISR]).await?))
}

/// The `min.insync.replicas` of each topic that has one in `values`.
pub fn min_isrs_in(values: &TopicValues) -> BTreeMap<String, usize> {
    let found = values.iter();
    found
        .filter_map(|(topic, values)| Some((topic.clone(), values.get(MIN_ISR)?.parse().ok()?)))
        .collect()
}

pub(super) async fn values_of(
    cluster: &mut Cluster,
    topics: &[TopicDescription],
    keys: &[&str],
) -> Result<TopicValues> {
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let response = cluster.call(&configs_request(topics, Some(keys))).await?;
    let mut values = BTreeMap::new();
    for result in response.results {
        let name = result.resource_name.to_string();
        if result.error_code == types::ErrorCode::UnknownTopicOrPartition.code() {
            continue;
        }
        let what = format!("reading {MIN_ISR} of {name}");
        accepted(&what, result.error_code, result.error_message.as_deref())?;
        let configs = result.configs.into_iter();
        values.insert(
            name,
            configs
                .filter_map(|it| Some((it.name.to_string(), it.value?.to_string())))
                .collect(),
        );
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

/// Whether the cluster is known to keep a topic's new records whatever their timestamps, given a long enough retention.
/// Apache Kafka and releases before 0.6 don't. `topic` is `None` if it doesn't exist yet.
pub async fn has_retention_grace(cluster: &mut Cluster, topic: Option<&TopicDescription>) -> bool {
    const DEFAULT_CONFIG: i8 = 5;
    let versions = Versions::ask_one(cluster).await.ok().flatten();
    if !versions.is_some_and(|it| it.newest_level >= Level::COPIES.0 && it.waiting_for.is_empty()) {
        return false;
    }
    let Some(topic) = topic else { return true };
    let request = configs_request(std::slice::from_ref(topic), Some(&["message.timestamp.type"]));
    cluster.call(&request).await.is_ok_and(|response| {
        let mut configs = response.results.iter().flat_map(|result| &result.configs);
        configs.any(|config| config.config_source == DEFAULT_CONFIG)
    })
}

/// A request for the configurations `keys` of each topic, or for all its configurations.
pub(super) fn configs_request(topics: &[TopicDescription], keys: Option<&[&str]>) -> DescribeConfigsRequest {
    let names = Vec::from_iter(topics.iter().map(|topic| topic.topic.as_str()));
    client::configs_request(ResourceType::Topic.code(), &names, keys)
}
