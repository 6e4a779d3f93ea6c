//! What the metadata says about the schema registry: which brokers serve it, and whose topic `_schemas` is.
//!
//! Another registry may use `_schemas` like any client. So the topic is protected only after Klamm's registry has marked
//! it with [`OWNED_KEY`], and only while a registered broker serves that registry.

use config::security::RegistryConfig;
pub use config::topic_schema::OWNED_KEY;
use config::topic_schema::{schema_key, turns_check_on};
use types::TopicName;

use crate::control::is_true;
use crate::image::{BrokerRegistration, ConfigMap, MetadataImage};
use crate::proto::{
    AlterConfigsItem, AlterConfigsRequest, ConfigAlteration, ConfigEntry, ConfigOperation, ConfigResourceType,
    SupportedFeature,
};

/// The topic that stores the schemas.
pub const SCHEMAS_TOPIC: &str = "_schemas";
/// The reason for each refusal that protects the topic.
pub const PROTECTED: &str = "_schemas belongs to the schema registry, and records can't be read without their schemas. \
                             To take the topic from the registry, set its klamm.schema.registry.owned=false";
/// The setting of a mirror with the subjects and global settings that the registry needn't serve.
pub const IGNORE_KEY: &str = "schemas.ignore";

const FEATURE: &str = "klamm.schema.registry";
const CLEANUP_POLICY: &str = "cleanup.policy";

/// The feature with which a broker registers that it serves the registry.
#[must_use]
pub fn registry_feature(port: u16, has_tls: bool) -> SupportedFeature {
    SupportedFeature {
        name: FEATURE.to_owned(),
        min_level: has_tls.into(),
        max_level: port.into(),
    }
}

/// The features for a broker's addresses. Each further one is named after the listener whose users it has.
pub fn registry_features(all: &[RegistryConfig]) -> impl Iterator<Item = SupportedFeature> {
    all.iter().enumerate().map(|(at, address)| {
        let mut feature = registry_feature(address.endpoint.port, address.has_tls);
        if at > 0 {
            feature.name = format!("{FEATURE}.{}", address.client_listener);
        }
        feature
    })
}

/// The port on which a broker serves the registry to the clients of `listener`, and whether it has TLS.
#[must_use]
pub fn registry_of(broker: &BrokerRegistration, listener: &str) -> Option<(u16, bool)> {
    let named = |name: &str| broker.features.iter().find(|feature| feature.name == name);
    let feature = named(&format!("{FEATURE}.{listener}")).or_else(|| named(FEATURE))?;
    Some((feature.max_level.try_into().ok()?, feature.min_level != 0))
}

/// Whether a registered broker serves the registry.
#[must_use]
pub fn has_registry(image: &MetadataImage) -> bool {
    let mut features = image.brokers().flat_map(|broker| &broker.features);
    features.any(|feature| feature.name == FEATURE)
}

/// Whether this is the topic of Klamm's registry, which clients must not change.
#[must_use]
pub fn is_registrys(image: &MetadataImage, topic: &str) -> bool {
    topic == SCHEMAS_TOPIC && is_true(image.topic_config(&TopicName::new(topic)), OWNED_KEY) && has_registry(image)
}

/// Whether `_schemas` belongs to this mirror, also after its stop.
#[must_use]
pub fn copies_schemas(image: &MetadataImage, mirror: &str) -> bool {
    let state = image
        .topic(SCHEMAS_TOPIC)
        .and_then(|topic| image.mirror_topic(topic.id));
    state.is_some_and(|state| state.mirror == mirror)
}

/// Whether a mirror copies records, but not the `_schemas` that they need.
#[must_use]
pub fn awaits_schemas(image: &MetadataImage) -> bool {
    image.mirrors().any(|mirror| {
        mirror.needs_schemas
            && !copies_schemas(image, &mirror.name)
            && image
                .topics_of_mirror(&mirror.name)
                .any(|(_, state)| !state.is_stopped())
    })
}

/// The mark, and what keeps a committed schema from being lost.
#[must_use]
pub fn safe_settings(raises_min_isr: bool) -> Vec<ConfigEntry> {
    let always = [
        (CLEANUP_POLICY, "compact"),
        ("flush.messages", "1"),
        ("unclean.leader.election.enable", "false"),
        (OWNED_KEY, "true"),
    ];
    let all = always
        .into_iter()
        .chain(raises_min_isr.then_some(("min.insync.replicas", "2")));
    all.map(|(key, value)| ConfigEntry {
        key: key.to_owned(),
        value: Some(value.to_owned()),
    })
    .collect()
}

/// The request that gives an existing `_schemas` the [`safe_settings`].
#[must_use]
pub fn claim(image: &MetadataImage, is_min_isr_one: bool) -> AlterConfigsRequest {
    let partition = image.topic(SCHEMAS_TOPIC).and_then(|topic| topic.partitions.front());
    let settings = safe_settings(is_min_isr_one && partition.is_some_and(|it| it.replicas.len() > 2));
    let set = |ConfigEntry { key, value }| ConfigAlteration {
        key,
        operation: ConfigOperation::Set.into(),
        value,
    };
    let item = AlterConfigsItem {
        resource_type: ConfigResourceType::Topic.into(),
        resource_name: SCHEMAS_TOPIC.to_owned(),
        alterations: settings.into_iter().map(set).collect(),
        replace_all: false,
    };
    AlterConfigsRequest {
        resources: vec![item],
        ..AlterConfigsRequest::default()
    }
}

/// Checks the configuration that a topic would have after its creation or a change.
pub(crate) fn check_configs(image: &MetadataImage, name: &TopicName, after: &ConfigMap) -> Result<(), String> {
    let before = image.topic_config(name);
    let changed = after.iter().filter(|(key, value)| before.get(*key) != Some(*value));
    for (key, value) in changed.filter(|(key, _)| schema_key(key).is_some()) {
        if key == OWNED_KEY && name.as_str() != SCHEMAS_TOPIC {
            return Err(format!("{key} is only for the topic {SCHEMAS_TOPIC}"));
        }
        if turns_check_on(key, value) && !has_registry(image) {
            return Err(format!(
                "{key}={value} needs Klamm's schema registry: start the brokers with klamm.schema.registry.listener"
            ));
        }
    }
    // The old AlterConfigs removes every key that its caller doesn't repeat.
    if !after.contains_key(OWNED_KEY) && is_registrys(image, name.as_str()) {
        return Err(format!("{OWNED_KEY} can't be removed: {PROTECTED}"));
    }
    let policy = after.get(CLEANUP_POLICY);
    let keeps_records = policy == before.get(CLEANUP_POLICY) || policy.is_some_and(|policy| policy.trim() == "compact");
    if !keeps_records && is_registrys(image, name.as_str()) {
        return Err(format!("{CLEANUP_POLICY} must stay compact: {PROTECTED}"));
    }
    Ok(())
}
