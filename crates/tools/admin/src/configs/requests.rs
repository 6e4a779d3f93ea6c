//! DescribeConfigs, IncrementalAlterConfigs, ListConfigResources.

use std::collections::BTreeMap;

use anyhow::Result;
use serde::Serialize;
use wire::CAVEAT_TAG;
use wire::messages::describe_configs_request::DescribeConfigsResource;
use wire::messages::describe_configs_response::DescribeConfigsResourceResult;
use wire::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use wire::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest, ListConfigResourcesRequest};
use wire::protocol::StrBytes;

use super::resource::{ConfigResource, ResourceType};
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::message_fields::str_bytes;
use crate::printable::printable;

/// The maximum number of resources in one DescribeConfigs request. Each resource adds a few kilobytes to the response.
const RESOURCES_AT_ONCE: usize = 500;

/// From this version on, ListConfigResources lists every resource type. Before, it lists client metrics only.
const VERSION_WITH_TYPES: i16 = 1;

/// The effective value of a configuration.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ConfigEntry {
    /// The configuration's name.
    pub key: String,
    /// `None` for a sensitive configuration.
    pub value: Option<String>,
    /// Kafka's name for the source of the value.
    pub source: &'static str,
    /// Whether the configuration can be set only in the broker's properties file.
    pub read_only: bool,
    /// Whether brokers never return the value.
    pub sensitive: bool,
    /// The configuration's values from all sources, in order of precedence.
    pub synonyms: Vec<ConfigSynonym>,
    /// Why the value doesn't apply as it is shown. Only Klamm's brokers say that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub caveat: Option<String>,
}

/// The value of a configuration from one source. This value takes effect if all values with higher precedence are
/// removed.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ConfigSynonym {
    /// The configuration's name.
    pub key: String,
    /// `None` if there is no value, or if it is sensitive.
    pub value: Option<String>,
    /// Kafka's name for the source.
    pub source: &'static str,
}

impl ConfigEntry {
    fn of(found: DescribeConfigsResourceResult) -> Self {
        let text = |text: Option<StrBytes>| text.map(|text| text.to_string());
        let synonyms = found.synonyms.into_iter().map(|synonym| ConfigSynonym {
            key: synonym.name.to_string(),
            value: text(synonym.value),
            source: source_name(synonym.source),
        });
        Self {
            key: found.name.to_string(),
            value: text(found.value),
            source: source_name(found.config_source),
            read_only: found.read_only,
            sensitive: found.is_sensitive,
            synonyms: synonyms.collect(),
            caveat: (found.unknown_tagged_fields.get(&CAVEAT_TAG)).map(|it| String::from_utf8_lossy(it).into_owned()),
        }
    }

    /// The caveat as one line that names the setting.
    pub fn warning(&self) -> Option<String> {
        let line = format!("{}: {}", self.key, self.caveat.as_ref()?);
        Some(printable(&line).into_owned())
    }

    /// Whether the value is the default.
    pub fn is_default(&self) -> bool {
        self.source == source_name(DEFAULT_SOURCE)
    }
}

const DEFAULT_SOURCE: i8 = 5;

fn source_name(code: i8) -> &'static str {
    match code {
        1 => "DYNAMIC_TOPIC_CONFIG",
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        DEFAULT_SOURCE => "DEFAULT_CONFIG",
        6 => "DYNAMIC_BROKER_LOGGER_CONFIG",
        7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
        8 => "DYNAMIC_GROUP_CONFIG",
        _ => "UNKNOWN",
    }
}

/// All configurations of each resource, sorted by key. The result has the order of `resources`. One request covers
/// many resources.
pub async fn describe_each(brokers: &mut Brokers, resources: &[ConfigResource]) -> Result<Vec<Vec<ConfigEntry>>> {
    let mut described = BTreeMap::new();
    // Only a broker itself knows its own configuration, so each broker gets a separate request.
    for part in resources.chunk_by(|one, other| one.broker() == other.broker()) {
        for part in part.chunks(RESOURCES_AT_ONCE) {
            let asked = part.iter().map(|resource| {
                DescribeConfigsResource::default()
                    .with_resource_type(resource.code())
                    .with_resource_name(str_bytes(resource.name()))
                    .with_configuration_keys(None)
            });
            let request = DescribeConfigsRequest::default()
                .with_resources(asked.collect())
                .with_include_synonyms(true)
                .with_unknown_tagged_field(CAVEAT_TAG, Vec::new().into());
            let response = match part.first().and_then(ConfigResource::broker) {
                Some(broker) => brokers.call(broker, &request).await?,
                None => brokers.call_any(&request).await?,
            };
            for result in response.results {
                let resource = part.iter().find(|one| one.name() == result.resource_name.as_str());
                let Some(resource) = resource else { continue };
                let what = format!("reading the configurations of {}", resource.title());
                accepted(&what, result.error_code, result.error_message.as_deref())?;
                let mut entries: Vec<ConfigEntry> = result.configs.into_iter().map(ConfigEntry::of).collect();
                entries.sort_by(|one, other| one.key.cmp(&other.key));
                described.insert(resource, entries);
            }
        }
    }
    Ok(resources
        .iter()
        .map(|resource| described.remove(resource).unwrap_or_default())
        .collect())
}

/// The warnings about a resource's own values that don't apply as they are set. There are none for a user who may change
/// the values, but not read them.
pub async fn own_caveats(brokers: &mut Brokers, resource: &ConfigResource) -> Vec<String> {
    let described = describe_each(brokers, std::slice::from_ref(resource)).await;
    let entries = described.iter().flatten().flatten();
    let own = entries.filter(|entry| entry.source == resource.own_source());
    own.filter_map(ConfigEntry::warning).collect()
}

/// An operation on a configuration, with Kafka's number for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigOperation {
    /// Set the value.
    Set = 0,
    /// Remove the value, so that the default applies.
    Delete = 1,
    /// Append to a list.
    Append = 2,
    /// Remove from a list.
    Subtract = 3,
}

/// A change of one configuration.
#[derive(Debug, Clone)]
pub struct ConfigChange {
    /// The configuration's name.
    pub key: String,
    /// Whether the value is set, deleted, appended or subtracted.
    pub operation: ConfigOperation,
    /// `None` for deletions.
    pub value: Option<String>,
}

impl ConfigChange {
    /// Sets a value.
    pub fn set(key: impl Into<String>, value: impl Into<String>) -> Self {
        Self {
            key: key.into(),
            operation: ConfigOperation::Set,
            value: Some(value.into()),
        }
    }

    /// Removes the value.
    pub fn delete(key: impl Into<String>) -> Self {
        Self {
            key: key.into(),
            operation: ConfigOperation::Delete,
            value: None,
        }
    }

    pub(crate) fn on_the_wire(&self) -> AlterableConfig {
        AlterableConfig::default()
            .with_name(str_bytes(&self.key))
            .with_config_operation(self.operation as i8)
            .with_value(self.value.as_deref().map(str_bytes))
    }
}

/// Changes configurations, or only validates the changes. The changes of one resource are atomic.
pub async fn alter_configs(
    brokers: &mut Brokers,
    resources: &[(ConfigResource, Vec<ConfigChange>)],
    validate_only: bool,
) -> Result<()> {
    // As in Kafka's admin client, changes to one broker's configuration are sent to that broker. Changes to other
    // resources can be sent to any broker. The active controller takes all of them but log levels.
    for (resource, changes) in resources {
        let asked = AlterConfigsResource::default()
            .with_resource_type(resource.code())
            .with_resource_name(str_bytes(resource.name()))
            .with_configs(changes.iter().map(ConfigChange::on_the_wire).collect());
        let request = IncrementalAlterConfigsRequest::default()
            .with_resources(vec![asked])
            .with_validate_only(validate_only);
        let is_for_node = !brokers.are_controllers() || resource.code() == ResourceType::BrokerLogger.code();
        let response = match resource.broker().filter(|_| is_for_node) {
            Some(broker) => brokers.call(broker, &request).await?,
            None => brokers.call_any(&request).await?,
        };
        let what = format!("changing the configurations of {}", resource.title());
        for result in response.responses {
            accepted(&what, result.error_code, result.error_message.as_deref())?;
        }
    }
    Ok(())
}

/// The names of all resources of a type that have configurations. `None` if the cluster doesn't support the request.
pub async fn config_resources(brokers: &mut Brokers, kind: ResourceType) -> Result<Option<Vec<String>>> {
    let first = brokers.first_reachable().await?;
    let version = brokers.version_of::<ListConfigResourcesRequest>(first).await?;
    let with_types = version.is_some_and(|version| version >= VERSION_WITH_TYPES);
    if version.is_none() || (kind != ResourceType::ClientMetrics && !with_types) {
        return Ok(None);
    }
    let mut request = ListConfigResourcesRequest::default();
    if with_types {
        request = request.with_resource_types(vec![kind.code()]);
    }
    let response = brokers.call(first, &request).await?;
    let what = format!("listing the configurations of every {}", kind.name());
    accepted(&what, response.error_code, None)?;
    let names = response.config_resources.into_iter();
    let mut names: Vec<String> = names.map(|resource| resource.resource_name.to_string()).collect();
    names.sort_unstable();
    Ok(Some(names))
}
