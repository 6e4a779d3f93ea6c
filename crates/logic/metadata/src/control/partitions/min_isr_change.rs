//! The effect of a changed `min.insync.replicas` on the ELR (KIP-966).
//!
//! With a lower value, the high watermark can advance with a smaller ISR. Replicas outside the ISR may then lack
//! records that consumers have read. So the controller clears the ELR of each partition whose ISR is large enough for
//! the new value. The records that clear the ELRs are written before the configuration record.

use types::TopicName;

use crate::control::ControlDefaults;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::image::{ConfigMap, ConfigResource, FormerMember, MIN_INSYNC_REPLICAS, MetadataImage, TopicImage};
use crate::proto::MetadataRecord;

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
    let own = value.and_then(|value| value.trim().parse().ok());
    match resource {
        ConfigResource::Topic(name) => {
            let cluster = || cluster_min_isr(image, defaults);
            let topic = image.topic(name.as_str()).into_iter();
            topic
                .flat_map(|topic| changes_of(image, topic, own.unwrap_or_else(cluster), defaults))
                .collect()
        }
        ConfigResource::DefaultBroker => {
            let min_isr = own.unwrap_or(defaults.min_insync_replicas);
            let inherits = |name: &TopicName| !image.topic_config(name).contains_key(MIN_INSYNC_REPLICAS);
            let topics = image.topics().filter(|topic| inherits(&topic.name));
            topics
                .flat_map(|topic| changes_of(image, topic, min_isr, defaults))
                .collect()
        }
        ConfigResource::Broker(_) | ConfigResource::Group(_) | ConfigResource::ClientMetrics(_) => Vec::new(),
    }
}

fn cluster_min_isr(image: &MetadataImage, defaults: &ControlDefaults) -> usize {
    let value = image.broker_config(None).get(MIN_INSYNC_REPLICAS);
    value
        .and_then(|value| value.trim().parse().ok())
        .unwrap_or(defaults.min_insync_replicas)
}

fn changes_of<'a>(
    image: &'a MetadataImage,
    topic: &'a TopicImage,
    min_isr: usize,
    defaults: &'a ControlDefaults,
) -> impl Iterator<Item = MetadataRecord> + 'a {
    let tracked = topic.partitions_with_ids().filter(|(_, partition)| {
        let has_last_member = partition.former_members.iter().any(FormerMember::was_eligible_last);
        !partition.elr.is_empty() || !partition.last_known_elr.is_empty() || has_last_member
    });
    tracked.filter_map(move |(id, _)| {
        PartitionChangeBuilder::new(Liveness::of(image), id, defaults)?
            .min_isr(min_isr.max(1))
            .build()
    })
}
