//! Warns about dynamic configuration values that Klamm ignores or caps: values that only an earlier release accepted,
//! keys that have no effect in Klamm, and overruled values.

use std::collections::{BTreeMap, BTreeSet};

use config::{BrokerDefaults, overruled, stored_without_effect};
use metadata::control::stored_value_error;
use metadata::{ConfigResource, ImageDelta, MetadataImage};
use types::BrokerId;

/// Warns about ignored values in the configurations that `delta` changed. At startup, `delta` covers all
/// configurations.
pub(crate) fn warn_of_ignored(local: BrokerId, defaults: &BrokerDefaults, image: &MetadataImage, delta: &ImageDelta) {
    let mut idle: BTreeMap<&str, Idle<'_>> = BTreeMap::new();
    for resource in &delta.configs_changed {
        if matches!(resource, ConfigResource::Broker(id) if *id != local) {
            continue;
        }
        // Keys without effect aren't reported for internal topics, because the brokers set those keys themselves.
        let is_own = matches!(resource, ConfigResource::Topic(name) if name.as_str().starts_with("__"));
        let own = image.config(resource);
        for (key, value) in own {
            if let Some(reason) = stored_value_error(resource, key, value) {
                tracing::warn!(
                    resource = %entity(resource),
                    %reason,
                    hint = "set it again or delete it",
                    "ignoring an invalid dynamic configuration value"
                );
            } else if let Some(instead) = stored_without_effect(key, value, defaults).filter(|_| !is_own) {
                let idle = idle.entry(instead).or_default();
                idle.keys.insert(key);
                idle.entities.insert(entity(resource));
            } else if let Some(reason) = overruled(key, value, |key| own.get(key).map(String::as_str), defaults) {
                tracing::warn!(
                    resource = entity(resource),
                    key,
                    value,
                    reason,
                    "a configuration value doesn't apply as set"
                );
            }
        }
    }
    for (instead, Idle { keys, entities }) in idle {
        let keys = Vec::from_iter(keys).join(", ");
        let (first, others) = (entities.first(), entities.len().saturating_sub(1));
        tracing::warn!(
            keys,
            first_resource = first,
            other_resource_count = others,
            reason = instead,
            "ignoring dynamic configuration keys that have no effect in Klamm"
        );
    }
}

/// Configuration keys that are ignored for the same reason, and the entities that set them.
#[derive(Default)]
struct Idle<'a> {
    keys: BTreeSet<&'a str>,
    entities: BTreeSet<String>,
}

fn entity(resource: &ConfigResource) -> String {
    match resource {
        ConfigResource::Topic(name) => format!("topic {name}"),
        ConfigResource::Broker(id) => format!("broker {id}"),
        ConfigResource::DefaultBroker => "all brokers".to_owned(),
        ConfigResource::Group(name) => format!("group {name}"),
        ConfigResource::ClientMetrics(name) => format!("client metrics {name}"),
    }
}
