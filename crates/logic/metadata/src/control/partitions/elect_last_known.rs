//! Elects a leader for a partition without eligible replicas: the member of the last known ELR with the longest log.
//! The last known ELR holds the replicas that were eligible leaders (KIP-966) until they shut down uncleanly. Once
//! no eligible replica is left, it holds all replicas (META-12).
//!
//! *Every* member must have registered again and reported its log end. A missing member could be the only replica that
//! holds some acknowledged records. Until all members have reported, the partition has no leader, unless an operator
//! starts an unclean election. That election compares the logs that are available.

use std::collections::BTreeMap;

use types::{BrokerEpoch, BrokerId, LeaderEpoch, TopicIdPartition};

use crate::control::partitions::partition_change::{Election, Liveness, PartitionChangeBuilder};
use crate::control::{ControlContext, ControlDefaults, Decision};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::proto::{ElectLastKnownRequest, ElectLastKnownResponse, LastKnownItem, LogEndReport};

/// Whether the partition can only get a leader by comparing the logs of its last known ELR, or by an unclean election.
#[must_use]
pub fn is_waiting_for_reports(partition: &PartitionRegistration) -> bool {
    partition.leader.is_none()
        && partition.isr.is_empty()
        && partition.elr.is_empty()
        && !partition.last_known_elr.is_empty()
}

/// Elects the replica that has reported the longest log. A partition is skipped until every member of its last known
/// ELR has reported its log end.
pub fn elect_last_known(
    image: &MetadataImage,
    request: &ElectLastKnownRequest,
    context: &ControlContext<'_>,
) -> Decision<ElectLastKnownResponse> {
    let mut records = Vec::new();
    let mut elected = BTreeMap::new();
    for item in &request.partitions {
        let id = item
            .partition
            .as_ref()
            .and_then(|id| TopicIdPartition::try_from(id).ok());
        let Some(id) = id.filter(|id| !elected.contains_key(id)) else {
            continue;
        };
        let leader = image
            .partition(id)
            .and_then(|partition| farthest(image, id, partition, item, context.defaults));
        let record = leader.and_then(|leader| {
            let builder = PartitionChangeBuilder::new(Liveness::of(image), id, context.defaults)?;
            builder.election(Election::LastKnown(leader)).build()
        });
        if let Some(record) = record {
            records.push(record);
            elected.insert(id, id.into());
        }
    }
    Decision {
        records,
        response: ElectLastKnownResponse {
            elected: elected.into_values().collect(),
        },
    }
}

fn farthest(
    image: &MetadataImage,
    partition_id: TopicIdPartition,
    partition: &PartitionRegistration,
    item: &LastKnownItem,
    defaults: &ControlDefaults,
) -> Option<BrokerId> {
    if !is_waiting_for_reports(partition) {
        return None;
    }
    let mut reports = current_reports(image, partition_id, &item.reports);
    reports.retain(|broker, _| partition.last_known_elr.contains(broker));
    if !partition.last_known_elr.iter().all(|it| reports.contains_key(it)) {
        return None;
    }
    longest_of(image, partition_id, &reports, defaults)
}

/// The active replica that has reported the longest log. `first` would lead without a comparison, and only loses to a log
/// that is known to be as long as its own. So there is no result if it hasn't reported, as with an earlier release.
pub(super) fn longest_reported(
    image: &MetadataImage,
    id: TopicIdPartition,
    reports: &[LogEndReport],
    first: BrokerId,
    defaults: &ControlDefaults,
) -> Option<BrokerId> {
    let reports = current_reports(image, id, reports);
    longest_of(image, id, &reports, defaults).filter(|_| reports.contains_key(&first))
}

/// The reports of replicas that could lead now.
fn current_reports<'a>(
    image: &MetadataImage,
    partition_id: TopicIdPartition,
    reports: &'a [LogEndReport],
) -> BTreeMap<BrokerId, &'a LogEndReport> {
    let current = |report: &&LogEndReport| {
        let id = BrokerId(report.broker_id);
        // The replica's log directory may have failed since the report.
        image.is_active(id)
            && !image.is_replica_offline(partition_id, id)
            && image
                .broker(id)
                .is_some_and(|broker| broker.epoch == BrokerEpoch(report.broker_epoch))
    };
    reports
        .iter()
        .filter(current)
        .map(|report| (BrokerId(report.broker_id), report))
        .collect()
}

fn longest_of(
    image: &MetadataImage,
    partition_id: TopicIdPartition,
    reports: &BTreeMap<BrokerId, &LogEndReport>,
    defaults: &ControlDefaults,
) -> Option<BrokerId> {
    let partition = image.partition(partition_id)?;
    // If several logs are equally long, the first replica with room on its disk wins. `max_by_key` returns the last
    // maximum, so the order is reversed.
    let members = partition.replicas.iter().rev();
    let longest = members
        .filter_map(|member| reports.get(member))
        // An epoch that the partition has never had comes from a damaged batch, whose CRC doesn't cover it.
        .max_by_key(|report| {
            let is_plausible = report.last_epoch <= partition.leader_epoch.0;
            let has_room = !image.is_replica_full(partition_id, BrokerId(report.broker_id));
            (is_plausible, report.last_epoch, report.log_end_offset, has_room)
        })?;
    // A log whose records have all expired has no epoch. If it ends later, the other logs have only deleted records, and would
    // use offsets again that consumers have passed. That is certain only for a replica that was eligible last, because any
    // other one may have missed an unclean election. A log that ends at 0 may be on a new disk, so the next one counts.
    let expired = eligible_last(image, partition_id, defaults)
        .filter_map(|member| reports.get(&member))
        .find(|report| report.log_end_offset > 0)
        .filter(|report| report.last_epoch == LeaderEpoch::NONE.0 && report.log_end_offset > longest.log_end_offset);
    Some(BrokerId(expired.unwrap_or(longest).broker_id))
}

/// The members of the last known ELR that were eligible last, the latest first.
///
/// A replica joins the last known ELR at its front, and those of META-12 at its end. If records were committed since the last
/// unclean election, at least `min.insync.replicas` have joined at the front (META-5). After an undelete or a rescue, the list
/// only names the holders of logs.
pub(super) fn eligible_last(
    image: &MetadataImage,
    id: TopicIdPartition,
    defaults: &ControlDefaults,
) -> impl Iterator<Item = BrokerId> {
    let min_isr = image.topic_by_id(id.topic_id).map_or(0, |topic| {
        image.min_insync_replicas(&topic.name, defaults.min_insync_replicas)
    });
    image
        .partition(id)
        .filter(|partition| partition.leader_epoch != partition.undelete_epoch)
        .into_iter()
        .flat_map(move |partition| partition.last_known_elr.iter().copied().take(min_isr))
}
