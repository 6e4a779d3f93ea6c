//! The effective value of one configuration for many topics.

use std::collections::BTreeMap;

use anyhow::Result;
use wire::messages::DescribeConfigsRequest;
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::protocol::StrBytes;

use super::description::{TOPIC_RESOURCE, TopicDescription};
use crate::connection::Cluster;
use crate::error_advice::accepted;

/// Returns the value of the configuration `key` for each topic. Topics that were deleted in the meantime are left out.
pub async fn topic_values(
    cluster: &mut Cluster,
    topics: &[TopicDescription],
    key: &'static str,
) -> Result<BTreeMap<String, String>> {
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let resources = topics
        .iter()
        .map(|topic| {
            DescribeConfigsResource::default()
                .with_resource_type(TOPIC_RESOURCE)
                .with_resource_name(StrBytes::from_string(topic.topic.clone()))
                .with_configuration_keys(Some(vec![StrBytes::from_static_str(key)]))
        })
        .collect();
    let response = cluster
        .call(&DescribeConfigsRequest::default().with_resources(resources))
        .await?;
    let mut values = BTreeMap::new();
    for result in response.results {
        let name = result.resource_name.to_string();
        if result.error_code == types::ErrorCode::UnknownTopicOrPartition.code() {
            continue;
        }
        let what = format!("reading {key} of {name}");
        accepted(&what, result.error_code, result.error_message.as_deref())?;
        let value = result.configs.into_iter().find_map(|config| config.value);
        values.extend(value.map(|value| (name, value.to_string())));
    }
    Ok(values)
}
