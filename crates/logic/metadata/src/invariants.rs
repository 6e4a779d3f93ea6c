//! The invariants of a `MetadataImage`, and of the change from one image to the next.
//!
//! Property tests, the simulator (after every step) and assertions in the I/O crates use the same checks. The checks
//! read the whole image, so they are too slow for frequent use.
//!
//! META-9: neither the metadata offset nor the next producer id ever decreases. The other invariants are defined beside
//! the code that maintains them.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use types::{BrokerId, TopicIdPartition};

use crate::balance::Spread;
use crate::image::{FormerMember, LeaderRecovery, MetadataImage, PartitionRegistration};
use crate::proto::FormerLog;

/// A broken invariant.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "invariant {id} is broken{}: {why}",
    .partition.map(|partition| format!(" in partition {partition}")).unwrap_or_default()
)]
pub struct Violation {
    /// The invariant, META-1 to META-11.
    pub id: &'static str,
    /// The affected partition, if the violation concerns only one.
    pub partition: Option<TopicIdPartition>,
    /// A description of the violation.
    pub why: String,
}

/// Checks the invariants that apply to a single metadata image: META-1, META-3, META-5, META-6 and META-7.
///
/// # Errors
/// The first violation.
pub fn check_image(image: &MetadataImage) -> Result<(), Violation> {
    for topic in image.topics() {
        for (id, registration) in topic.partitions_with_ids() {
            check_partition(registration).map_err(|broken| in_partition(id, broken))?;
        }
    }
    for broker in image.brokers() {
        if broker.epoch.0 < 0 || broker.epoch.0 >= image.offset().0 {
            return Err(overall(
                "META-6",
                format!(
                    "broker {} has the epoch {}, which is above the metadata offset",
                    broker.id, broker.epoch
                ),
            ));
        }
    }
    check_indexes(image)
}

/// Checks the invariants that apply to a change from `before` to `after`: META-2, META-4, META-6 and META-9 to META-11.
/// The change must come from a single controller decision or a single record.
///
/// # Errors
/// The first violation.
pub fn check_step(before: &MetadataImage, after: &MetadataImage) -> Result<(), Violation> {
    if after.offset() < before.offset() || after.next_producer_id() < before.next_producer_id() {
        return Err(overall(
            "META-9",
            "the metadata offset or the next producer id went back".to_owned(),
        ));
    }
    for broker in after.brokers() {
        if before.broker(broker.id).is_some_and(|old| old.epoch > broker.epoch) {
            return Err(overall(
                "META-6",
                format!("the epoch of broker {} went back", broker.id),
            ));
        }
    }
    for topic in after.topics() {
        let Some(old) = before.topic_by_id(topic.id) else {
            continue;
        };
        if std::sync::Arc::ptr_eq(old, topic) {
            continue;
        }
        for (id, registration) in topic.partitions_with_ids() {
            let Some(old) = old.partition(id.partition) else {
                continue;
            };
            check_change(after, id, old, registration).map_err(|broken| in_partition(id, broken))?;
        }
    }
    Ok(())
}

type BrokenInvariant = (&'static str, String);

fn check_partition(partition: &PartitionRegistration) -> Result<(), BrokenInvariant> {
    let replicas: BTreeSet<_> = partition.replicas.iter().collect();
    if partition.replicas.is_empty() || replicas.len() != partition.replicas.len() {
        return Err((
            "META-3",
            format!("replicas {:?} are empty or have duplicates", partition.replicas),
        ));
    }
    if let Some(leader) = partition.leader {
        if !partition.isr.contains(&leader) {
            return Err((
                "META-1",
                format!("leader {leader} isn't in the ISR {:?}", partition.isr),
            ));
        }
        if partition.recovery == LeaderRecovery::Recovering && partition.isr.len() > 1 {
            return Err((
                "META-1",
                format!("a recovering leader must be alone in the ISR {:?}", partition.isr),
            ));
        }
    }
    let mut once = BTreeSet::new();
    for id in partition
        .isr
        .iter()
        .chain(&partition.elr)
        .chain(&partition.last_known_elr)
    {
        if !replicas.contains(id) {
            return Err(("META-3", format!("{id} is in ISR or ELR, but isn't a replica")));
        }
        if !once.insert(id) {
            return Err((
                "META-5",
                format!("{id} appears twice across ISR, ELR and last known ELR"),
            ));
        }
    }
    if once.is_empty() {
        return Err(("META-3", "no replica is left that could lead".to_owned()));
    }
    let mut former = BTreeSet::new();
    for FormerMember { broker, .. } in &partition.former_members {
        if !replicas.contains(broker) || partition.is_eligible(*broker) || !former.insert(broker) {
            return Err((
                "META-5",
                format!("{broker} is a former member twice, eligible, or no replica"),
            ));
        }
    }
    let coming_and_going = partition.adding.iter().chain(&partition.removing);
    if coming_and_going.clone().any(|id| !replicas.contains(id)) {
        return Err((
            "META-3",
            "a replica that is being added or removed isn't in the list of replicas".to_owned(),
        ));
    }
    Ok(())
}

fn check_change(
    after: &MetadataImage,
    id: TopicIdPartition,
    old: &PartitionRegistration,
    new: &PartitionRegistration,
) -> Result<(), BrokenInvariant> {
    if new.leader_epoch < old.leader_epoch || new.partition_epoch < old.partition_epoch {
        return Err(("META-2", "an epoch went back".to_owned()));
    }
    if new.leader != old.leader && new.leader_epoch == old.leader_epoch {
        return Err(("META-2", "the leader changed without a new leader epoch".to_owned()));
    }
    // A mark has its own version.
    let with_new_mark = || PartitionRegistration {
        tier: new.tier.clone(),
        ..old.clone()
    };
    if new != old && *new != with_new_mark() && new.partition_epoch == old.partition_epoch {
        return Err(("META-2", "the partition changed without a new epoch".to_owned()));
    }
    if let Some(leader) = new.leader {
        if new.leader != old.leader && !after.is_active(leader) {
            return Err(("META-4", format!("{leader} was elected, but isn't active")));
        }
        if after.broker(leader).is_none_or(|broker| broker.fenced) {
            return Err(("META-4", format!("{leader} leads, but is fenced")));
        }
        let could_lead = |member: &BrokerId| {
            after.is_active(*member) && after.is_reachable(*member) && !after.is_replica_offline(id, *member)
        };
        if new.leader != old.leader && !after.is_reachable(leader) && new.isr.iter().any(could_lead) {
            return Err((
                "META-10",
                format!("{leader} was elected, but is unreachable, and another ISR member is reachable"),
            ));
        }
        let takes_writes = |member: &BrokerId| could_lead(member) && !after.is_replica_full(id, *member);
        if new.leader != old.leader && after.is_replica_full(id, leader) && new.isr.iter().any(takes_writes) {
            return Err((
                "META-11",
                format!("{leader} was elected, but its disk is full, and another ISR member has free space"),
            ));
        }
        let has_witness = old.former_members.iter().any(|it| it.log == FormerLog::Synced);
        let clean = old.is_eligible(leader) || has_witness;
        let marked = new.recovery == LeaderRecovery::Recovering || new.isr.len() > 1;
        // A new leader from outside the old ISR is also valid at the end of a reassignment. The old leader added that
        // replica to the ISR, and the same change completed the reassignment and removed the old leader.
        let removed = old.leader.is_some_and(|old| !new.replicas.contains(&old));
        let took_over = old.is_reassigning() && !new.is_reassigning() && removed;
        if new.leader_epoch == old.leader_epoch.next() && !clean && !marked && !took_over {
            return Err((
                "META-1",
                format!("{leader} was elected from neither ISR nor ELR, but isn't marked as recovering"),
            ));
        }
    }
    Ok(())
}

/// Checks that the image's lookup indexes, such as the partitions of each broker, agree with its topics (META-7).
fn check_indexes(image: &MetadataImage) -> Result<(), Violation> {
    let mut spread = Spread::default();
    let mut replicas_of: BTreeMap<BrokerId, BTreeSet<TopicIdPartition>> = BTreeMap::new();
    let mut leaderless = BTreeSet::new();
    let mut partitions = 0;
    for topic in image.topics() {
        if image.topic(topic.name.as_str()).map(|found| found.id) != Some(topic.id) {
            return Err(overall(
                "META-7",
                format!("topic {} isn't found by its name", topic.name),
            ));
        }
        for (id, registration) in topic.partitions_with_ids() {
            partitions += 1;
            spread.add(&registration.replicas);
            if registration.leader.is_none() {
                leaderless.insert(id);
            }
            for replica in &registration.replicas {
                replicas_of.entry(*replica).or_default().insert(id);
            }
        }
    }
    if partitions != image.partition_count() {
        return Err(overall(
            "META-7",
            format!(
                "the topics have {partitions} partitions, but the stored count is {}",
                image.partition_count()
            ),
        ));
    }
    if !image.leaderless_partitions().eq(leaderless.iter().copied()) {
        return Err(overall(
            "META-7",
            "the index of leaderless partitions is wrong".to_owned(),
        ));
    }
    let indexed = image.replica_count();
    let counted: usize = replicas_of.values().map(BTreeSet::len).sum();
    let wrong = replicas_of.iter().find(|(broker, ids)| {
        !image.partitions_of(**broker).eq(ids.iter().copied()) || image.count_on(**broker) != spread.on(**broker)
    });
    match wrong {
        Some((broker, _)) => Err(overall("META-7", format!("the index of broker {broker} is wrong"))),
        None if indexed != counted => Err(overall(
            "META-7",
            format!("the index has {indexed} replicas, but the topics have {counted}"),
        )),
        None => Ok(()),
    }
}

fn in_partition(partition: TopicIdPartition, (id, why): BrokenInvariant) -> Violation {
    Violation {
        id,
        partition: Some(partition),
        why,
    }
}

fn overall(id: &'static str, why: String) -> Violation {
    Violation {
        id,
        partition: None,
        why,
    }
}
