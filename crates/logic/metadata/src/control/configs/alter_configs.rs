//! Changes dynamic configurations, incrementally (KIP-339) or as a whole. Each resource succeeds or fails by itself.

use std::collections::BTreeSet;

use thiserror::Error;
use types::{BrokerId, TopicNameError};

use crate::control::brokers::service;
use crate::control::configs::tiered_topics;
use crate::control::partitions::min_isr_change;
use crate::control::topics::coordinator_topics::keep_state;
use crate::control::{ConfigRules, ControlContext, Decision};
use crate::image::{ConfigMap, ConfigResource, MIN_INSYNC_REPLICAS, MetadataImage, config_record};
use crate::policies::{PolicyCheck, PolicyViolation, Shape};
use crate::proto::{
    AlterConfigsItem, AlterConfigsRequest, AlterConfigsResponse, AlterConfigsResult, ConfigAlteration, ConfigOperation,
    MetadataRecord,
};
use crate::schemas;

/// The maximum length of a configuration value, in bytes, as in Kafka's records.
const MAX_VALUE_BYTES: usize = 32_767;
/// The memory for the settings of all groups, on each node. A client can name any number of groups, which needn't exist.
const GROUPS_BYTES_MAX: usize = 32 << 20;
/// The memory for a group's settings beside their text.
const GROUP_BYTES: usize = 640;

/// Why the configuration of a resource can't change.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AlterConfigsError {
    /// A resource type without dynamic configuration, or an invalid name.
    #[error("invalid resource type or name for a configuration change")]
    UnknownResource,
    /// The topic doesn't exist.
    #[error("the topic '{0}' does not exist")]
    UnknownTopic(String),
    /// The topic name is invalid.
    #[error(transparent)]
    InvalidTopic(#[from] TopicNameError),
    /// The broker isn't registered.
    #[error("broker {0} isn't registered")]
    UnknownBroker(BrokerId),
    /// A duplicate key, a missing value, or an unknown operation.
    #[error("{0}")]
    Invalid(String),
    /// An invalid key or value.
    #[error("{0}")]
    InvalidConfig(String),
    /// The settings of all groups have reached their limit.
    #[error("the cluster stores too many settings of groups: delete those of groups that are no longer used")]
    TooManyGroups,
    /// A policy forbids the change.
    #[error(transparent)]
    Policy(#[from] PolicyViolation),
}

/// Handles AlterConfigs and IncrementalAlterConfigs. With `validate_only`, the response is the same but no records are
/// written.
pub fn alter_configs(
    image: &MetadataImage,
    request: &AlterConfigsRequest,
    context: &ControlContext<'_>,
) -> Decision<AlterConfigsResponse> {
    let mut records = Vec::new();
    let mut resources = Vec::with_capacity(request.resources.len());
    // Two resources of a request can affect the ELR of the same partition. So each resource is checked against the
    // metadata with the records of the earlier resources applied.
    let mut so_far = image.clone();
    let mut policies = PolicyCheck::new(image, context.defaults);
    let (mut seen, mut groups_bytes) = (BTreeSet::new(), None);
    for item in &request.resources {
        let decided = if seen.insert((item.resource_type, item.resource_name.clone())) {
            check_node(image, item, &request.controller_ids)
                .and_then(|()| alter(&so_far, item, &mut policies, &mut groups_bytes, context))
        } else {
            Err(AlterConfigsError::Invalid("the resource is named twice".to_owned()))
        };
        let error = decided.as_ref().err();
        resources.push(AlterConfigsResult {
            resource_type: item.resource_type,
            resource_name: item.resource_name.clone(),
            error_code: error.map_or(0, |error| error.code().code().into()),
            error_message: error.map(ToString::to_string).unwrap_or_default(),
        });
        if let Ok(decided) = decided {
            // A replay error can be ignored here. The controller later replays all records together, and refuses the
            // request if one fails.
            let _fits = so_far.replay_all(&decided);
            records.extend(decided);
        }
    }
    if request.validate_only {
        records.clear();
    }
    Decision {
        records,
        response: AlterConfigsResponse { resources },
    }
}

/// Refuses the settings of a node that is neither a registered broker nor a member of the quorum.
fn check_node(image: &MetadataImage, item: &AlterConfigsItem, controllers: &[i32]) -> Result<(), AlterConfigsError> {
    match ConfigResource::from_wire(item.resource_type(), &item.resource_name) {
        Some(ConfigResource::Broker(id)) if image.broker(id).is_none() && !controllers.contains(&id.0) => {
            Err(AlterConfigsError::UnknownBroker(id))
        }
        _ => Ok(()),
    }
}

/// `groups_bytes` is summed once for each request.
fn alter(
    image: &MetadataImage,
    item: &AlterConfigsItem,
    policies: &mut PolicyCheck<'_>,
    groups_bytes: &mut Option<usize>,
    context: &ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, AlterConfigsError> {
    let (resource, after) = altered(image, item, context.config_rules)?;
    let before = image.config(&resource);
    let mut records = min_isr_change::partition_changes(image, &resource, &after, context.defaults);
    let removed = before.keys().filter(|key| !after.contains_key(*key));
    records.extend(removed.map(|key| config_record(&resource, key, None)));
    let set = after.iter().filter(|(key, value)| before.get(*key) != Some(*value));
    records.extend(set.map(|(key, value)| config_record(&resource, key, Some(value))));
    match &resource {
        ConfigResource::Topic(name) => {
            if let Some(topic) = image.topic(name.as_str()) {
                let shape = Shape {
                    configs: &after,
                    ..Shape::of(image, topic)
                };
                policies.admit(name.as_str(), shape)?;
            }
        }
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker => {
            let mut changed = image.clone();
            let _fits = changed.replay_all(&records);
            policies.admit_defaults(&changed)?;
        }
        ConfigResource::Group(_) => {
            let all = || image.configs().map(|(resource, map)| group_bytes(resource, map)).sum();
            let total = groups_bytes.get_or_insert_with(all);
            let changed = *total - group_bytes(&resource, before) + group_bytes(&resource, &after);
            if changed > GROUPS_BYTES_MAX.max(*total) {
                return Err(AlterConfigsError::TooManyGroups);
            }
            *total = changed;
        }
        ConfigResource::ClientMetrics(_) => {}
    }
    if let ConfigResource::Broker(id) = resource {
        records.extend(service::elections(image, id, &records, context.defaults));
    }
    Ok(records)
}

fn group_bytes(resource: &ConfigResource, configs: &ConfigMap) -> usize {
    let (ConfigResource::Group(id), false) = (resource, configs.is_empty()) else {
        return 0;
    };
    let texts = configs.iter().map(|(key, value)| key.len() + value.len());
    GROUP_BYTES + id.len() + texts.sum::<usize>()
}

/// Validates a change, and returns the resource with its new configuration. A broker also calls this to check changes
/// of its own configuration, because the controller can't read the broker's properties file.
///
/// # Errors
/// The resource is unknown, or a key, value or operation is invalid.
pub fn altered(
    image: &MetadataImage,
    item: &AlterConfigsItem,
    rules: &dyn ConfigRules,
) -> Result<(ConfigResource, ConfigMap), AlterConfigsError> {
    let resource = resource_of(image, item)?;
    let before = image.config(&resource);
    let mut after = if item.replace_all {
        ConfigMap::new()
    } else {
        before.clone()
    };
    let mut keys = BTreeSet::new();
    for alteration in &item.alterations {
        if !keys.insert(alteration.key.as_str()) {
            return Err(AlterConfigsError::Invalid(format!(
                "duplicate config key '{}'",
                alteration.key
            )));
        }
        apply(&mut after, &resource, alteration, rules)?;
    }
    // An earlier release may have stored values that this release considers invalid. They have no effect, so they are
    // left out of the validation and don't block other changes.
    let mut judged = after.clone();
    judged.retain(|key, value| keys.contains(key.as_str()) || rules.holds(&resource, key, value));
    rules.validate(&resource, &judged)?;
    tiered_topics::check_change(image, &resource, &judged).map_err(AlterConfigsError::InvalidConfig)?;
    check_min_isr(&resource, before, &mut after, item.replace_all)?;
    if let ConfigResource::Topic(name) = &resource {
        schemas::check_configs(image, name, &after).map_err(AlterConfigsError::InvalidConfig)?;
        keep_state(name.as_str(), before, &mut after).map_err(AlterConfigsError::InvalidConfig)?;
    }
    if let ConfigResource::Broker(id) = resource {
        service::check_change(image, id, &after).map_err(AlterConfigsError::Invalid)?;
    }
    Ok((resource, after))
}

fn resource_of(image: &MetadataImage, item: &AlterConfigsItem) -> Result<ConfigResource, AlterConfigsError> {
    let resource = ConfigResource::from_wire(item.resource_type(), &item.resource_name)
        .ok_or(AlterConfigsError::UnknownResource)?;
    match &resource {
        ConfigResource::Topic(name) if name.as_str().is_empty() => Err(AlterConfigsError::UnknownResource),
        ConfigResource::Topic(name) if image.topic(name.as_str()).is_none() => Err(match name.validate() {
            Ok(()) => AlterConfigsError::UnknownTopic(name.as_str().to_owned()),
            Err(error) => AlterConfigsError::InvalidTopic(error),
        }),
        ConfigResource::Group(name) | ConfigResource::ClientMetrics(name) if name.is_empty() => {
            Err(AlterConfigsError::UnknownResource)
        }
        ConfigResource::Topic(_)
        | ConfigResource::Broker(_)
        | ConfigResource::DefaultBroker
        | ConfigResource::Group(_)
        | ConfigResource::ClientMetrics(_) => Ok(resource),
    }
}

fn apply(
    configs: &mut ConfigMap,
    resource: &ConfigResource,
    alteration: &ConfigAlteration,
    rules: &dyn ConfigRules,
) -> Result<(), AlterConfigsError> {
    let key = &alteration.key;
    let operation = ConfigOperation::try_from(alteration.operation)
        .map_err(|_| AlterConfigsError::Invalid(format!("unknown operation on '{key}'")))?;
    if operation == ConfigOperation::Delete {
        configs.remove(key);
        return Ok(());
    }
    let value = alteration.value.as_ref();
    let value = value.ok_or_else(|| AlterConfigsError::Invalid(format!("null value not supported for '{key}'")))?;
    let value = match operation {
        ConfigOperation::Append | ConfigOperation::Subtract => {
            if !rules.is_list(resource, key) {
                return Err(AlterConfigsError::InvalidConfig(format!(
                    "can't append to or subtract from '{key}': it isn't a list"
                )));
            }
            let present = configs
                .get(key)
                .cloned()
                .or_else(|| rules.default_value(resource, key))
                .unwrap_or_default();
            merge(&present, value, operation == ConfigOperation::Append)
        }
        ConfigOperation::Set | ConfigOperation::Delete => value.clone(),
    };
    if value.len() > MAX_VALUE_BYTES {
        return Err(AlterConfigsError::InvalidConfig(format!(
            "the value of '{key}' is longer than {MAX_VALUE_BYTES} bytes"
        )));
    }
    configs.insert(key.clone(), value);
    Ok(())
}

fn merge(present: &str, change: &str, append: bool) -> String {
    let split = |text: &str| -> Vec<String> {
        text.split(',')
            .map(str::trim)
            .filter(|part| !part.is_empty())
            .map(str::to_owned)
            .collect()
    };
    let mut parts = split(present);
    let change = split(change);
    if append {
        for part in change {
            if !parts.contains(&part) {
                parts.push(part);
            }
        }
    } else {
        parts.retain(|part| !change.contains(part));
    }
    parts.join(",")
}

/// With ELR, a partition's leader and the controller must use the same `min.insync.replicas` (KIP-966). So, as in
/// Kafka, the setting can't be set for a single broker, and its cluster-wide default can't be removed.
fn check_min_isr(
    resource: &ConfigResource,
    before: &ConfigMap,
    after: &mut ConfigMap,
    replace_all: bool,
) -> Result<(), AlterConfigsError> {
    let refuse = |why: &str| Err(AlterConfigsError::InvalidConfig(why.to_owned()));
    match (
        resource,
        before.get(MIN_INSYNC_REPLICAS),
        after.get(MIN_INSYNC_REPLICAS),
    ) {
        (ConfigResource::Broker(_), _, Some(_)) => {
            refuse("broker-level min.insync.replicas cannot be altered while ELR is enabled")
        }
        (ConfigResource::DefaultBroker, Some(value), None) if replace_all => {
            after.insert(MIN_INSYNC_REPLICAS.to_owned(), value.clone());
            Ok(())
        }
        (ConfigResource::DefaultBroker, Some(_), None) => {
            refuse("cluster-level min.insync.replicas cannot be removed while ELR is enabled")
        }
        (ConfigResource::DefaultBroker, _, Some(value))
            if !value.trim().parse::<u16>().is_ok_and(|value| value > 0) =>
        {
            refuse("min.insync.replicas must be a number above 0")
        }
        _ => Ok(()),
    }
}
