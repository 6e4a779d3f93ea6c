//! Handles log directories of a broker that are full, or have room again. Replicas in a full directory ("full
//! replicas") lose their leaderships.
//!
//! An Apache Kafka broker with a full disk stops instead. In Klamm a full replica can still be read, so it stays leader
//! if no other ISR member has room (META-11). A preferred replica becomes leader again when its directory has room.
//!
//! The replicas of a stalled directory get the same mark, because they also take no writes for a while and lose nothing.

use std::collections::BTreeSet;

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::{MetadataImage, replica_records};
use crate::proto::{BrokerChange, MetadataRecord, PartitionId, ReplicasFullRequest, ReplicasFullResponse};

/// The maximum number of replicas that one request marks as full, and also the maximum that it marks as no longer full.
/// The broker reports the remaining replicas in a later request.
const REPLICAS_MAX: usize = crate::record::REPORTED_REPLICAS_MAX;

/// Handles a broker's report of replicas whose log directory is full, or has free space again.
///
/// The record that updates the broker's list of full replicas is written after the partition changes. If only some of
/// the records are committed, the list is unchanged, so the broker reports the same replicas again.
///
/// # Errors
/// The broker has registered again, with a newer epoch.
pub fn replicas_full(
    image: &MetadataImage,
    request: &ReplicasFullRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<ReplicasFullResponse>, BrokerEpochError> {
    let id = BrokerId(request.broker_id);
    check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch))?;
    let full = named(&request.full, |partition| {
        image.has_replica(*partition, id) && !image.is_replica_full(*partition, id)
    });
    // Clear the "log directory full" mark even for replicas that the broker no longer hosts. Such a mark would
    // otherwise remain.
    let not_full = named(&request.not_full, |partition| image.is_replica_full(*partition, id));
    let mut records = changes(image, id, &full, true, context);
    // A leader in maintenance that takes writes hands over only once its successor's mark is gone (META-11).
    let (later, first): (BTreeSet<TopicIdPartition>, BTreeSet<TopicIdPartition>) = not_full
        .iter()
        .copied()
        .partition(|partition| is_served_in_maintenance(image, *partition));
    records.extend(changes(image, id, &first, false, context));
    if !full.is_empty() || !not_full.is_empty() {
        let change = BrokerChange {
            broker_id: id.0,
            broker_epoch: request.broker_epoch,
            full_replicas: replica_records(&full),
            not_full_replicas: replica_records(&not_full),
            ..BrokerChange::default()
        };
        records.push(change.into());
    }
    records.extend(changes(image, id, &later, false, context));
    Ok(Decision {
        records,
        response: ReplicasFullResponse {},
    })
}

fn is_served_in_maintenance(image: &MetadataImage, id: TopicIdPartition) -> bool {
    let leader = image.partition(id).and_then(|partition| partition.leader);
    leader.is_some_and(|leader| {
        !image.accepts_leaders(leader) && image.is_reachable(leader) && !image.is_replica_full(id, leader)
    })
}

fn named(ids: &[PartitionId], news: impl Fn(&TopicIdPartition) -> bool) -> BTreeSet<TopicIdPartition> {
    ids.iter()
        .filter_map(|id| TopicIdPartition::try_from(id).ok())
        .filter(news)
        .take(REPLICAS_MAX)
        .collect()
}

fn changes(
    image: &MetadataImage,
    id: BrokerId,
    partitions: &BTreeSet<TopicIdPartition>,
    full: bool,
    context: &ControlContext<'_>,
) -> Vec<MetadataRecord> {
    let liveness = Liveness::with_full_replica(image, id, full);
    partitions
        .iter()
        .filter_map(|partition| PartitionChangeBuilder::new(liveness, *partition, context.defaults)?.build())
        .collect()
}
