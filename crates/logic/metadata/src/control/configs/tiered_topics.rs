//! The rules for tiered topics that need the metadata. Crate `config` has those for a topic's keys alone.
//!
//! While a topic needs the bucket, every registered broker has one. Any broker may become its leader, and without a
//! bucket it would hide the old records.

use types::TopicName;

use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::image::{ConfigMap, ConfigResource, MetadataImage, TopicImage};
use crate::proto::SupportedFeature;

const BUCKET_FEATURE: &str = "klamm.bucket";
const ENABLE: &str = "remote.storage.enable";
const CLEANUP_POLICY: &str = "cleanup.policy";
const DEFAULT_CLEANUP_POLICY: &str = "log.cleanup.policy";

/// The feature with which a broker registers that it has a bucket.
#[must_use]
pub fn bucket_feature() -> SupportedFeature {
    SupportedFeature {
        name: BUCKET_FEATURE.to_owned(),
        min_level: 0,
        max_level: 0,
    }
}

/// A topic that a broker with these features couldn't serve.
pub(crate) fn unserved_topic<'a>(image: &'a MetadataImage, features: &[SupportedFeature]) -> Option<&'a TopicName> {
    if has_bucket(features) {
        return None;
    }
    topics_in_bucket(image).next()
}

/// Checks the configuration of a new topic.
pub(crate) fn check_new(image: &MetadataImage, name: &TopicName, configs: &ConfigMap) -> Result<(), String> {
    if is_true(configs, ENABLE) {
        check_topic(image, name, &ConfigMap::new(), configs)?;
    }
    Ok(())
}

/// Checks the configuration that `resource` would have after a change.
pub(crate) fn check_change(image: &MetadataImage, resource: &ConfigResource, after: &ConfigMap) -> Result<(), String> {
    let before = image.config(resource);
    match resource {
        ConfigResource::Topic(name) => check_topic(image, name, before, after),
        ConfigResource::Broker(_) | ConfigResource::DefaultBroker
            if compacts(after.get(DEFAULT_CLEANUP_POLICY)) && !compacts(before.get(DEFAULT_CLEANUP_POLICY)) =>
        {
            match topics_in_bucket(image).find(|name| !image.topic_config(name).contains_key(CLEANUP_POLICY)) {
                Some(name) => Err(format!(
                    "topic {name} keeps records in the bucket, and can't be compacted: first set its {CLEANUP_POLICY}=delete"
                )),
                None => Ok(()),
            }
        }
        _ => Ok(()),
    }
}

fn check_topic(image: &MetadataImage, name: &TopicName, before: &ConfigMap, after: &ConfigMap) -> Result<(), String> {
    match (is_true(before, ENABLE), is_true(after, ENABLE)) {
        (false, true) => check_start(image, name)?,
        (true, false) if !is_true(after, "remote.log.delete.on.disable") => {
            return Err(
                "remote storage can't be disabled without deleting its records. To keep them readable, set \
                        remote.log.copy.disable=true instead. To delete them, add remote.log.delete.on.disable=true"
                    .to_owned(),
            );
        }
        _ => {}
    }
    let default = image.broker_config(None).get(DEFAULT_CLEANUP_POLICY);
    let is_compacted = |configs: &ConfigMap| compacts(configs.get(CLEANUP_POLICY).or(default));
    if is_compacted(after) && is_true(after, ENABLE) {
        return Err(format!(
            "a tiered topic can't be compacted: set {CLEANUP_POLICY}=delete"
        ));
    }
    // The cleaner would remove a tombstone, while the bucket keeps the value that it deletes.
    if is_compacted(after) && !is_compacted(before) && image.topic(name.as_str()).is_some_and(|topic| has_remote(topic))
    {
        return Err(format!(
            "topic {name} has records that are only in the bucket: it can be compacted when they are deleted"
        ));
    }
    Ok(())
}

fn check_start(image: &MetadataImage, name: &TopicName) -> Result<(), String> {
    if is_coordinator_topic(name.as_str()) {
        return Err(format!(
            "the internal topic {name} can't be tiered: its coordinators read only local records"
        ));
    }
    match image.brokers().find(|broker| !has_bucket(&broker.features)) {
        Some(broker) => Err(format!(
            "tiered storage is disabled in broker {}: restart it with klamm.bucket.url, or unregister it",
            broker.id
        )),
        None => Ok(()),
    }
}

fn topics_in_bucket(image: &MetadataImage) -> impl Iterator<Item = &TopicName> {
    image
        .topics()
        .filter(move |topic| is_true(image.topic_config(&topic.name), ENABLE) || has_remote(topic))
        .map(|topic| &topic.name)
}

fn has_remote(topic: &TopicImage) -> bool {
    let mut marks = topic.partitions().filter_map(|(_, partition)| partition.tier.as_ref());
    marks.any(|mark| mark.has_remote() || mark.is_restoring)
}

pub(crate) fn has_bucket(features: &[SupportedFeature]) -> bool {
    features.iter().any(|feature| feature.name == BUCKET_FEATURE)
}

pub(crate) fn is_true(configs: &ConfigMap, key: &str) -> bool {
    configs
        .get(key)
        .is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
}

fn compacts(policy: Option<&String>) -> bool {
    policy.is_some_and(|policy| policy.split(',').any(|entry| entry.trim() == "compact"))
}
