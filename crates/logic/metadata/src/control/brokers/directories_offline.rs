//! Handles failed log directories of a broker. The replicas in these directories lose their leaderships and leave the
//! ISRs (KIP-112).
//!
//! In Kafka the metadata stores the directory of every replica (KIP-858). In Klamm the broker reports the replicas in
//! the failed directory, so the metadata only grows when a disk fails. In both systems, the replicas are no longer
//! offline once the broker registers again.

use std::collections::BTreeSet;

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::control::decision::check_broker_epoch;
use crate::control::partitions::partition_change::{Liveness, PartitionChangeBuilder};
use crate::control::{BrokerEpochError, ControlContext, Decision};
use crate::image::{MetadataImage, replica_records};
use crate::proto::{BrokerChange, DirectoriesOfflineRequest, DirectoriesOfflineResponse, DirectoryIds};
use crate::record::uuid_bytes;

/// The maximum number of replicas that one request takes offline. The broker reports the remaining replicas in a later
/// request.
const REPLICAS_MAX: usize = crate::record::REPORTED_REPLICAS_MAX;

/// Takes the replicas in a broker's failed log directories offline. A replica that is the last member of its ISR stays
/// in the ISR, but doesn't lead (META-3). Its records are available again when the disk is back.
///
/// The record that marks the broker's replicas as offline is written after the partition changes. If only some of the
/// records are committed, the replicas aren't marked yet, so the broker reports them again.
///
/// # Errors
/// The broker has registered again, with a newer epoch.
pub fn directories_offline(
    image: &MetadataImage,
    request: &DirectoriesOfflineRequest,
    context: &ControlContext<'_>,
) -> Result<Decision<DirectoriesOfflineResponse>, BrokerEpochError> {
    let id = BrokerId(request.broker_id);
    check_broker_epoch(image, id, BrokerEpoch(request.broker_epoch))?;
    let named = request
        .replicas
        .iter()
        .filter_map(|id| TopicIdPartition::try_from(id).ok());
    let lost: BTreeSet<TopicIdPartition> = named
        .filter(|partition| !image.is_replica_offline(*partition, id))
        .filter(|partition| image.has_replica(*partition, id))
        .take(REPLICAS_MAX)
        .collect();
    let liveness = Liveness::without_replica(image, id);
    let mut records: Vec<_> = lost
        .iter()
        .filter_map(|partition| {
            PartitionChangeBuilder::new(liveness, *partition, context.defaults)?
                .without_in_sync(id)
                .build()
        })
        .collect();
    let directories = image.broker(id).map(|broker| &broker.directories);
    let gone = |directory: &types::DirectoryId| request.directory_ids.contains(&uuid_bytes(directory.0));
    let left = directories
        .filter(|directories| directories.iter().any(gone))
        .map(|directories| DirectoryIds {
            ids: directories
                .iter()
                .filter(|directory| !gone(directory))
                .map(|directory| uuid_bytes(directory.0))
                .collect(),
        });
    if left.is_some() || !lost.is_empty() {
        let change = BrokerChange {
            broker_id: id.0,
            broker_epoch: request.broker_epoch,
            directories: left,
            offline_replicas: replica_records(&lost),
            ..BrokerChange::default()
        };
        records.push(change.into());
    }
    Ok(Decision {
        records,
        response: DirectoriesOfflineResponse {},
    })
}
