//! DescribeConfigs (32): every key of a topic or broker with its value, source, synonyms, type and documentation.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::sync::Arc;

use access::Operation;
use config::client_metrics::DEFAULT_INTERVAL_MS;
use config::describe::{describe_broker, describe_cluster_default, describe_group, describe_topic};
use config::{ConfigEntry, ConfigSource, ConfigType, caveat};
use metadata::proto::ConfigResourceType;
use metadata::{ConfigMap, ConfigResource, MetadataImage};
use types::{BrokerId, ErrorCode, TopicName};
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use wire::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use wire::{CAVEAT_TAG, OWN_VALUES_TAG};

use super::loggers::{self, BROKER_LOGGER};
use crate::apis::access::RequestAccess;
use crate::apis::controller_call::ApiError;
use crate::apis::exchange::{Handled, decode, text};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, NodeContext};

/// The configuration source of client metrics subscriptions (KIP-714).
const CLIENT_METRICS_SOURCE: i8 = 7;
/// More keys than a topic or a group has.
const KEYS_PER_RESOURCE: usize = 50;
/// The groups that one request may describe beside all topics.
const BROKER_GROUPS: usize = 10_000;
const CONTROLLER_GROUPS: usize = 400;

/// Whether the client requested each key's synonyms, documentation and caveat.
#[derive(Debug, Clone, Copy)]
struct Detail {
    synonyms: bool,
    documentation: bool,
    caveats: bool,
    /// Whether a topic's inherited values are left out.
    own_values_only: bool,
}

pub(crate) async fn handle(node: Arc<NodeContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&node, &request.client, header.api_key);
    let body: DescribeConfigsRequest = decode(&header, request.body)?;
    let detail = Detail {
        synonyms: body.include_synonyms,
        documentation: body.include_documentation,
        caveats: body.unknown_tagged_fields.contains_key(&CAVEAT_TAG),
        own_values_only: body.unknown_tagged_fields.contains_key(&OWN_VALUES_TAG),
    };
    // Only a large request pays for counting the topics.
    let (mut key_count, limit) = (0, LazyCell::new(|| keys_max(&node)));
    let mut results = Listing::new(&node, &header, &request.room);
    for resource in &body.resources {
        let result = DescribeConfigsResult::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name.clone());
        let (kind, name) = (i32::from(resource.resource_type), resource.resource_name.as_str());
        let permitted = if key_count >= CONTROLLER_GROUPS * KEYS_PER_RESOURCE && key_count >= *limit {
            let message = format!("this node describes at most {} settings at a time", *limit);
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        } else if request.room.refuses_more() {
            let message = "the response is too large: ask for fewer resources, or raise klamm.memory.limit.bytes";
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        } else {
            access.check_config(Operation::DescribeConfigs, kind, name)
        };
        let wanted: HashSet<&str> = resource
            .configuration_keys
            .iter()
            .flatten()
            .map(|key| key.as_str())
            .collect();
        let is_wanted = |key: &str| wanted.is_empty() || wanted.contains(key);
        results.push(
            &match permitted.and_then(|()| describe(&node, resource, is_wanted, detail)) {
                Ok(mut configs) => {
                    key_count += configs.len();
                    configs.retain(|config| is_wanted(&config.name));
                    result.with_configs(configs)
                }
                Err(refused) => result
                    .with_error_code(refused.code.code())
                    .with_error_message(Some(refused.text().unwrap_or_default())),
            },
        )?;
    }
    results.respond(|results| DescribeConfigsResponse::default().with_results(results))
}

/// The number of keys after which a request's remaining resources are refused. A few bytes of a request can ask for
/// hundreds of keys.
fn keys_max(node: &NodeContext) -> usize {
    let others = if node.is_controller() {
        CONTROLLER_GROUPS
    } else {
        BROKER_GROUPS
    };
    (node.shared.image.load().topics().count() + others) * KEYS_PER_RESOURCE
}

fn describe(
    node: &NodeContext,
    resource: &DescribeConfigsResource,
    is_wanted: impl Fn(&str) -> bool,
    detail: Detail,
) -> Result<Vec<DescribeConfigsResourceResult>, ApiError> {
    let image = node.shared.image.load();
    let name = resource.resource_name.as_str();
    if resource.resource_type == BROKER_LOGGER {
        return loggers::describe(node, name);
    }
    let kind = ConfigResourceType::try_from(i32::from(resource.resource_type)).ok();
    let wanted = kind
        .and_then(|kind| ConfigResource::from_wire(kind, name))
        .ok_or_else(|| {
            let kind = resource.resource_type;
            ApiError::new(
                ErrorCode::InvalidRequest,
                format!("Unsupported resource type {kind} or resource name '{name}'."),
            )
        })?;
    let (broker, set) = (node.configs(&image), image.config(&wanted));
    let own = |key: &str| set.get(key).map(String::as_str);
    let entries = match &wanted {
        ConfigResource::Topic(topic) => {
            check_topic(&image, topic)?;
            let partitions = image.topic(topic.as_str()).into_iter().flat_map(|it| &it.partitions);
            let replicas = partitions.map(|it| it.replication_factor()).max().unwrap_or(1);
            let is_wanted = |key: &str| is_wanted(key) && (!detail.own_values_only || own(key).is_some());
            describe_topic(image.topic_config(topic), replicas, is_wanted, &broker)
        }
        ConfigResource::DefaultBroker => describe_cluster_default(&broker),
        ConfigResource::Broker(id) => {
            check_broker(node.shared.local, *id)?;
            describe_broker(&broker)
        }
        ConfigResource::Group(group) if group.is_empty() => {
            return Err(ApiError::new(ErrorCode::InvalidRequest, "Group name must not be empty"));
        }
        ConfigResource::Group(_) => describe_group(own, &broker),
        ConfigResource::ClientMetrics(name) if name.is_empty() => {
            let message = "Client metrics subscription name must not be empty";
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        ConfigResource::ClientMetrics(_) => return Ok(subscription_entries(set, detail)),
    };
    let described = entries.iter().map(|entry| {
        let caveat = (detail.caveats || detail.documentation).then(|| caveat(entry, own, &broker));
        to_response(entry, caveat.flatten(), detail)
    });
    Ok(described.collect())
}

fn check_topic(image: &MetadataImage, topic: &TopicName) -> Result<(), ApiError> {
    topic
        .validate()
        .map_err(|error| ApiError::new(ErrorCode::InvalidTopicException, error.to_string()))?;
    match image.topic(topic.as_str()) {
        Some(_) => Ok(()),
        None => Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, "")),
    }
}

/// Refuses a request for another broker's configuration. Clients must send it to the broker that they want described.
fn check_broker(local: BrokerId, asked: BrokerId) -> Result<(), ApiError> {
    if local == asked {
        return Ok(());
    }
    let message = format!("Unexpected broker id, expected {local} or empty string, but received {asked}");
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

fn to_response(entry: &ConfigEntry, caveat: Option<String>, detail: Detail) -> DescribeConfigsResourceResult {
    let documentation = detail.documentation.then(|| match &caveat {
        Some(caveat) => text(&format!("{} For this value: {caveat}.", entry.documentation)),
        None => text(entry.documentation),
    });
    let tag = caveat.filter(|_| detail.caveats).map(|it| (CAVEAT_TAG, it.into()));
    let synonyms = entry.synonyms.iter().filter(|_| detail.synonyms).map(|synonym| {
        DescribeConfigsSynonym::default()
            .with_name(text(&synonym.name))
            .with_value(synonym.value.as_deref().map(text))
            .with_source(synonym.source.wire_code())
    });
    DescribeConfigsResourceResult::default()
        .with_name(text(&entry.name))
        .with_value(entry.value.as_deref().map(text))
        .with_read_only(entry.read_only)
        .with_config_source(entry.source.wire_code())
        .with_is_sensitive(entry.sensitive)
        .with_synonyms(synonyms.collect())
        .with_config_type(entry.kind.wire_code())
        .with_documentation(documentation)
        .with_unknown_tagged_fields(tag.into_iter().collect())
}

/// The configuration of a client metrics subscription. If it doesn't exist, every key has its default value.
fn subscription_entries(own: &ConfigMap, detail: Detail) -> Vec<DescribeConfigsResourceResult> {
    let defaults = [
        ("interval.ms", DEFAULT_INTERVAL_MS.to_string(), ConfigType::Int),
        ("match", String::new(), ConfigType::List),
        ("metrics", String::new(), ConfigType::List),
    ];
    let entries = defaults.into_iter().map(|(name, default, kind)| {
        let set = own.get(name);
        let synonym = set.filter(|_| detail.synonyms).map(|value| {
            DescribeConfigsSynonym::default()
                .with_name(text(name))
                .with_value(Some(text(value)))
                .with_source(CLIENT_METRICS_SOURCE)
        });
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(Some(text(set.unwrap_or(&default))))
            .with_config_source(set.map_or(ConfigSource::Default.wire_code(), |_| CLIENT_METRICS_SOURCE))
            .with_synonyms(synonym.into_iter().collect())
            .with_config_type(kind.wire_code())
            .with_documentation(None)
    });
    entries.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::apis::fixture::LoneBroker;

    /// `controller_tests` has a request that exceeds the limit.
    #[tokio::test]
    async fn all_topics_and_ten_thousand_groups_are_within_the_limit() {
        let lone = LoneBroker::with_topics(&["a", "b"]).await;
        assert_eq!(keys_max(lone.context()), 10_002 * KEYS_PER_RESOURCE);
        for kind in [ConfigResourceType::Topic, ConfigResourceType::Group] {
            let resource = DescribeConfigsResource::default()
                .with_resource_type(kind as i8)
                .with_resource_name(text("a"));
            let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
            let count = lone.ask(4, &request).await.results[0].configs.len();
            assert!((1..KEYS_PER_RESOURCE).contains(&count), "{kind:?} has {count} keys");
        }
    }
}
