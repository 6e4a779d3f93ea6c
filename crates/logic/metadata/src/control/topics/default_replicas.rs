//! The replicas of topics whose replication factor the operator hasn't set.
//!
//! Such a topic gets three replicas, or as many as there are brokers. It may be created while the cluster is still starting, or
//! while brokers are cordoned. So its partitions grow when more brokers take replicas, until an operator reassigns them.
//!
//! A partition of an ordinary topic has a flag for this. Internal topics need none, so those of earlier releases grow too.

use std::collections::BTreeMap;

use config::USUAL_REPLICAS;
use types::{BrokerId, TopicIdPartition};

use super::placement::candidates;
use super::topic_rules::Budget;
use crate::audit::AUDIT_TOPIC;
use crate::broker_settings::{
    DEFAULT_FACTOR, OFFSETS_FACTOR, SHARE_STATE_FACTOR, SHARE_STATE_MIN_ISR, TRANSACTIONS_FACTOR, TRANSACTIONS_MIN_ISR,
};
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{ControlContext, ControlDefaults, Decision};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::levels::Level;
use crate::proto::{CreateTopicItem, GrowTopicsRequest, GrowTopicsResponse, MetadataRecord};
use crate::schemas::{SCHEMAS_TOPIC, is_registrys};

/// A topic that brokers create for themselves, with the broker keys for its replicas.
struct InternalTopic {
    name: &'static str,
    factor_keys: &'static [&'static str],
    min_isr_key: Option<&'static str>,
}

const INTERNAL_TOPICS: [InternalTopic; 5] = [
    InternalTopic {
        name: "__consumer_offsets",
        factor_keys: &[OFFSETS_FACTOR],
        min_isr_key: None,
    },
    InternalTopic {
        name: "__transaction_state",
        factor_keys: &[TRANSACTIONS_FACTOR],
        min_isr_key: Some(TRANSACTIONS_MIN_ISR),
    },
    InternalTopic {
        name: "__share_group_state",
        factor_keys: &[SHARE_STATE_FACTOR, OFFSETS_FACTOR],
        min_isr_key: Some(SHARE_STATE_MIN_ISR),
    },
    InternalTopic {
        name: AUDIT_TOPIC,
        factor_keys: &[OFFSETS_FACTOR],
        min_isr_key: None,
    },
    InternalTopic {
        name: SCHEMAS_TOPIC,
        factor_keys: &[OFFSETS_FACTOR],
        min_isr_key: None,
    },
];

fn growing_topics(image: &MetadataImage) -> impl Iterator<Item = &'static InternalTopic> {
    let is_unset = |topic: &&InternalTopic| topic.factor_keys.iter().all(|key| image.is_unset_on_brokers(key));
    INTERNAL_TOPICS.iter().filter(is_unset)
}

/// The internal topic that a broker creates with `item`, if its replication factor isn't set.
fn growing_topic(image: &MetadataImage, item: &CreateTopicItem) -> Option<&'static InternalTopic> {
    growing_topics(image).find(|topic| item.wait_for_replication && topic.name == item.name)
}

/// The `default.replication.factor` that the controller or a broker sets.
fn set_factor(image: &MetadataImage, defaults: &ControlDefaults) -> Option<usize> {
    let own = defaults.default_replication_factor;
    own.map(|factor| usize::try_from(factor).unwrap_or(0))
        .or_else(|| image.setting_of_brokers(DEFAULT_FACTOR))
}

/// Whether neither the request nor a node's setting decides on the replicas of a new topic.
pub(super) fn is_default(image: &MetadataImage, item: &CreateTopicItem, defaults: &ControlDefaults) -> bool {
    item.replication_factor == -1 && item.assignments.is_empty() && set_factor(image, defaults).is_none()
}

/// Whether an operator's reassignment must be stored, to keep the controller from adding replicas.
pub(in crate::control) fn may_grow(image: &MetadataImage, id: TopicIdPartition) -> bool {
    let topic = image.topic_by_id(id.topic_id);
    let is_internal = topic.is_some_and(|topic| INTERNAL_TOPICS.iter().any(|it| it.name == topic.name.as_str()));
    image.level() >= Level::COPIES && image.partition(id).is_some_and(|it| it.grows.unwrap_or(is_internal))
}

/// The replication factor of a new topic. `None` if the request's factor is invalid.
pub(super) fn replication_factor(
    image: &MetadataImage,
    item: &CreateTopicItem,
    defaults: &ControlDefaults,
) -> Option<usize> {
    let usual = || candidates(image, defaults).count().clamp(1, USUAL_REPLICAS);
    let factor = match item.replication_factor {
        _ if growing_topic(image, item).is_some() => usual(),
        -1 => set_factor(image, defaults).unwrap_or_else(usual),
        factor => usize::try_from(factor).ok()?,
    };
    (1..=32_767).contains(&factor).then_some(factor)
}

/// Whether a new internal topic goes without the min ISR in `item`. That default is meant for three replicas, and would make
/// a smaller cluster depend on each broker.
pub(super) fn drops_min_isr(image: &MetadataImage, item: &CreateTopicItem, factor: usize) -> bool {
    let key = growing_topic(image, item).and_then(|topic| topic.min_isr_key);
    factor < USUAL_REPLICAS && key.is_some_and(|key| image.is_unset_on_brokers(key))
}

/// The brokers that can copy a partition now.
fn targets(image: &MetadataImage, defaults: &ControlDefaults) -> Vec<BrokerId> {
    let is_ready = |id: &BrokerId| image.is_active(*id) && !image.is_broker_full(*id);
    candidates(image, defaults).filter(is_ready).collect()
}

/// The partitions that lack a replica and can get one from `targets`, each with the number of replicas that it should have.
fn short_partitions<'a>(
    image: &'a MetadataImage,
    defaults: &ControlDefaults,
    targets: &'a [BrokerId],
) -> impl Iterator<Item = (TopicIdPartition, &'a PartitionRegistration, usize)> + use<'a> {
    // Another registry may have chosen the factor of its topic.
    let own = growing_topics(image).filter(|it| it.name != SCHEMAS_TOPIC || is_registrys(image, it.name));
    let internal: Vec<&str> = own.map(|it| it.name).collect();
    // A factor that was set after a topic's creation limits its growth.
    let ordinary = set_factor(image, defaults).map_or(USUAL_REPLICAS, |factor| factor.min(USUAL_REPLICAS));
    let growing = image.topics_by_id().flat_map(move |topic| {
        let is_internal = internal.contains(&topic.name.as_str());
        let wanted = if is_internal { USUAL_REPLICAS } else { ordinary };
        let partitions = topic.partitions_with_ids();
        partitions.filter_map(move |(id, it)| it.grows.unwrap_or(is_internal).then_some((id, &**it, wanted)))
    });
    growing.filter(|(_, it, wanted)| {
        let has_target = || targets.iter().any(|target| !it.replicas.contains(target));
        it.replicas.len() < *wanted && it.leader.is_some() && !it.is_reassigning() && has_target()
    })
}

/// Whether [`grow_topics`] has work.
#[must_use]
pub fn can_grow_topics(image: &MetadataImage, defaults: &ControlDefaults) -> bool {
    short_partitions(image, defaults, &targets(image, defaults))
        .next()
        .is_some()
}

/// Starts the reassignments that add the missing replicas. They prefer another rack, and then share the work evenly.
pub(in crate::control) fn grow_topics(
    image: &MetadataImage,
    _: &GrowTopicsRequest,
    context: &ControlContext<'_>,
) -> Decision<GrowTopicsResponse> {
    let targets = targets(image, context.defaults);
    let rack = |id: &BrokerId| image.broker(*id).and_then(|broker| broker.rack.as_ref());
    let (mut budget, mut given) = (Budget::default(), BTreeMap::<BrokerId, usize>::new());
    let grow = |(id, partition, wanted): (TopicIdPartition, &PartitionRegistration, usize)| -> Option<MetadataRecord> {
        let (mut replicas, mut adding) = (partition.replicas.clone(), Vec::new());
        while replicas.len() < wanted {
            let shares_rack = |target: &BrokerId| replicas.iter().any(|replica| rack(replica) == rack(target));
            let others = targets.iter().filter(|target| !replicas.contains(target));
            let Some(&best) = others.min_by_key(|it| (shares_rack(it), given.get(it).copied())) else {
                break;
            };
            *given.entry(best).or_default() += 1;
            replicas.push(best);
            adding.push(best);
        }
        budget.take_replicas(image, &[adding.clone()], context).ok()?;
        let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
        builder.replicas(replicas, adding, Vec::new()).build()
    };
    Decision {
        records: short_partitions(image, context.defaults, &targets)
            .filter_map(grow)
            .collect(),
        response: GrowTopicsResponse {},
    }
}
