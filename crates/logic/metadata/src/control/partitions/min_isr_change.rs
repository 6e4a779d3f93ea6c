//! The effect of a changed `min.insync.replicas` on the ELR (KIP-966).
//!
//! With a lower value, the high watermark can advance with a smaller ISR. Replicas outside the ISR may then lack
//! records that consumers have read. So the controller clears the ELR of each partition whose ISR is large enough for
//! the new value. The records that clear the ELRs are written before the configuration record.

use config::MinIsr;
use types::TopicName;

use crate::broker_settings::setting_in;
use crate::control::ControlDefaults;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::image::{
    ConfigMap, ConfigResource, FormerMember, MIN_INSYNC_REPLICAS, MetadataImage, TopicImage, config_record,
};
use crate::proto::{MetadataRecord, SupportedFeature};

/// The records that clear ELRs when the configuration of `resource` changes to `configs`. They must be written before
/// the configuration records.
pub(crate) fn partition_changes(
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &ConfigMap,
    defaults: &ControlDefaults,
) -> Vec<MetadataRecord> {
    let value = configs.get(MIN_INSYNC_REPLICAS);
    if value == image.config(resource).get(MIN_INSYNC_REPLICAS) {
        return Vec::new();
    }
    let parse = |value: Option<&String>| MinIsr::parse(value.map(String::as_str));
    match resource {
        ConfigResource::Topic(name) => {
            let min_isr = parse(value.or_else(|| image.broker_config(None).get(MIN_INSYNC_REPLICAS)));
            let topic = image.topic(name.as_str()).into_iter();
            topic
                .flat_map(|topic| changes_of(image, topic, min_isr, defaults))
                .collect()
        }
        ConfigResource::DefaultBroker => {
            let min_isr = parse(value);
            let inherits = |name: &TopicName| !image.topic_config(name).contains_key(MIN_INSYNC_REPLICAS);
            let topics = image.topics().filter(|topic| inherits(&topic.name));
            topics
                .flat_map(|topic| changes_of(image, topic, min_isr, defaults))
                .collect()
        }
        ConfigResource::Broker(_) | ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => Vec::new(),
    }
}

/// Stores the value that a registering broker sets, if the cluster has none. So a leader never takes the value from its
/// properties file, which the controller doesn't know.
pub(in crate::control) fn adopt_brokers_value(
    image: &MetadataImage,
    features: &[SupportedFeature],
    defaults: &ControlDefaults,
) -> Vec<MetadataRecord> {
    let (resource, mut configs) = (ConfigResource::DefaultBroker, image.broker_config(None).clone());
    let value = setting_in(features, MIN_INSYNC_REPLICAS).filter(|_| !configs.contains_key(MIN_INSYNC_REPLICAS));
    let Some(value) = value.map(|value| value.to_string()) else {
        return Vec::new();
    };
    configs.insert(MIN_INSYNC_REPLICAS.to_owned(), value.clone());
    let mut records = partition_changes(image, &resource, &configs, defaults);
    records.push(config_record(&resource, MIN_INSYNC_REPLICAS, Some(&value)));
    records
}

/// Removes the value 1 that releases before 0.6 stored by themselves, unless a node sets the key. The effective value can only
/// rise, so the ELRs stay valid.
pub(in crate::control) fn drop_former_default(
    image: &MetadataImage,
    defaults: &ControlDefaults,
) -> Option<MetadataRecord> {
    let is_one = image
        .broker_config(None)
        .get(MIN_INSYNC_REPLICAS)
        .is_some_and(|it| it == "1");
    let is_unset = defaults.min_insync_replicas == MinIsr::Unset && image.is_unset_on_brokers(MIN_INSYNC_REPLICAS);
    (is_one && is_unset).then(|| config_record(&ConfigResource::DefaultBroker, MIN_INSYNC_REPLICAS, None))
}

fn changes_of<'a>(
    image: &'a MetadataImage,
    topic: &'a TopicImage,
    min_isr: MinIsr,
    defaults: &'a ControlDefaults,
) -> impl Iterator<Item = MetadataRecord> + 'a {
    let tracked = topic.partitions_with_ids().filter(|(_, partition)| {
        let has_last_member = partition.former_members.iter().any(FormerMember::was_eligible_last);
        !partition.elr.is_empty() || !partition.last_known_elr.is_empty() || has_last_member
    });
    tracked.filter_map(move |(id, _)| {
        PartitionChangeBuilder::new(Liveness::of(image), id, defaults)?
            .min_isr(min_isr)
            .build()
    })
}
