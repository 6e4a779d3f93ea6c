//! The leader epochs of mirrored partitions.
//!
//! MIR-4: a partition's leader epoch is above every epoch in its log and in its mirrored group offsets. Followers and
//! consumers refuse a higher one. The margin also keeps the stop epoch apart from epochs that the source has used
//! unseen, before it was lost. So a failback finds where the logs diverge.

use types::{BrokerEpoch, BrokerId, LeaderEpoch, TopicIdPartition};

use super::divergences::Divergences;
use crate::control::decision::check_broker_epoch;
use crate::control::{ApiError, Decision};
use crate::image::{MetadataImage, Mirroring, PartitionRegistration};
use crate::proto::{
    BrokerIds, DeletedRecords, FormerMembers, MetadataRecord, PartitionChange, RenewMirrorEpochsRequest,
    RenewMirrorEpochsResponse, RenewedEpoch,
};
use crate::record::{partition_from, uuid_bytes};

/// A source with a higher leader epoch is refused, because the partition would run out of epochs.
pub const SOURCE_EPOCH_MAX: LeaderEpoch = LeaderEpoch(1 << 30);
/// A new leader epoch is this far above the source's. It is renewed when half of the margin is left.
const MARGIN: i32 = 1_000;

/// Whether a leader in epoch `own` may append the batches of a source in epoch `source`.
#[must_use]
pub fn has_epoch_margin(own: LeaderEpoch, source: LeaderEpoch) -> bool {
    own.0 >= above(source.0) - MARGIN / 2
}

/// Whether the source's epoch is far beyond the one at which `own` would have been renewed, as after a restore.
#[must_use]
pub fn has_epoch_jumped(own: LeaderEpoch, source: LeaderEpoch) -> bool {
    own.0 < above(source.0) - MARGIN * 3 / 4
}

/// Gives the leader's partitions new leader epochs, and stores which logs have diverged. The leader stays.
pub(in crate::control) fn renew_mirror_epochs(
    image: &MetadataImage,
    request: &RenewMirrorEpochsRequest,
) -> Result<Decision<RenewMirrorEpochsResponse>, ApiError> {
    let leader = BrokerId(request.broker_id);
    check_broker_epoch(image, leader, BrokerEpoch(request.broker_epoch))?;
    let led = |topic_id: &[u8], index: i32, leader_epoch: i32| {
        let id = partition_from(topic_id, index).ok()?;
        let partition = image.partition(id).filter(|partition| {
            partition.mirroring == Mirroring::Mirrored
                && partition.leader == Some(leader)
                && partition.leader_epoch.0 == leader_epoch
        })?;
        Some((id, partition))
    };
    let (mut divergences, mut changes) = (Divergences::new(image), Vec::new());
    for log in &request.diverged {
        if let Some((id, _)) = led(&log.topic_id, log.index, log.leader_epoch) {
            divergences.set(id, true);
        }
    }
    for log in &request.overtaken {
        if let Some((id, _)) = led(&log.topic_id, log.index, log.leader_epoch) {
            divergences.skip(id, log);
        }
    }
    for renewed in &request.partitions {
        if let Some((id, partition)) = led(&renewed.topic_id, renewed.index, renewed.leader_epoch) {
            changes.push(MetadataRecord::from(renewal(id, partition, renewed)));
            if renewed.ends_divergence {
                divergences.set(id, false);
            }
        }
    }
    Ok(Decision {
        // The topics come first, because a leader reads them at the start of its epoch.
        records: divergences.into_records().into_iter().chain(changes).collect(),
        response: RenewMirrorEpochsResponse {},
    })
}

fn renewal(id: TopicIdPartition, partition: &PartitionRegistration, renewed: &RenewedEpoch) -> PartitionChange {
    let mut change = mirrored_change(id, partition, renewed.source_epoch);
    if renewed.has_truncated {
        // Outside the ISR, a follower whose compaction has relied on the dropped records starts anew.
        let ids = partition.leader.iter().map(|leader| leader.0).collect();
        change.isr = Some(BrokerIds { ids });
        change.elr = Some(BrokerIds::default());
        change.last_known_elr = Some(BrokerIds::default());
        change.former_members = (!partition.former_members.is_empty()).then(FormerMembers::default);
    }
    change
}

/// The leader epoch for a partition whose source is in `source_epoch`.
pub(super) fn above(source_epoch: i32) -> i32 {
    if bugs::is_planted(bugs::Bug::MirrorEpochNotRaised) {
        return 0;
    }
    source_epoch.clamp(0, SOURCE_EPOCH_MAX.0) + MARGIN
}

/// A new leader epoch in which only the mirror writes.
pub(super) fn mirrored_change(
    id: TopicIdPartition,
    partition: &PartitionRegistration,
    source_epoch: i32,
) -> PartitionChange {
    PartitionChange {
        mirrored: Some(true),
        // The source decides on the log start from now on.
        deleted: partition.deleted.map(|_| DeletedRecords::default()),
        leader_epoch: partition.leader_epoch.next().0.max(above(source_epoch)),
        ..stop_change(id, partition)
    }
}

/// A new leader epoch in which producers write.
pub(super) fn stop_change(id: TopicIdPartition, partition: &PartitionRegistration) -> PartitionChange {
    PartitionChange {
        topic_id: uuid_bytes(id.topic_id.0),
        index: id.partition.0,
        leader: Some(partition.leader.map_or(-1, |leader| leader.0)),
        leader_epoch: partition.leader_epoch.next().0,
        partition_epoch: partition.partition_epoch.next().0,
        mirrored: Some(false),
        ..PartitionChange::default()
    }
}
