//! The order of logs below format level 6, where the metadata doesn't know the former members.
//!
//! It trusts the leader epoch of each log's last batch, as the controllers of release 0.5 do. A stale log can win that way.

use types::{BrokerId, LeaderEpoch, TopicIdPartition};

use super::eligibility::Liveness;
use crate::image::MetadataImage;
use crate::proto::LogEndReport;

/// The replica with the newest last batch. `reports` is in the order of the assignment.
pub(super) fn longest(image: &MetadataImage, id: TopicIdPartition, reports: &[&LogEndReport]) -> Option<BrokerId> {
    let partition = image.partition(id)?;
    // If several logs are equally long, the first replica with room on its disk wins. `max_by_key` returns the last
    // maximum, so the order is reversed.
    let longest = reports.iter().rev().max_by_key(|report| {
        let is_plausible = report.last_epoch <= partition.leader_epoch.0;
        let has_room = Liveness::of(image).fitness(id, BrokerId(report.broker_id)).has_room;
        (is_plausible, report.last_epoch, report.log_end_offset, has_room)
    })?;
    // A log whose records have all expired has no epoch. If it ends later, the other logs have only deleted records, and would
    // use offsets again that consumers have passed. That is certain only for a replica that was eligible last, because any
    // other one may have missed an unclean election. A log that ends at 0 may be on a new disk, so the next one counts.
    let expired = eligible_last(image, id)
        .filter_map(|member| reports.iter().find(|report| report.broker_id == member.0))
        .find(|report| report.log_end_offset > 0)
        .filter(|report| report.last_epoch == LeaderEpoch::NONE.0 && report.log_end_offset > longest.log_end_offset);
    Some(BrokerId(expired.unwrap_or(longest).broker_id))
}

/// The members of the last known ELR that were eligible last, the latest first.
///
/// A replica joins the last known ELR at its front, and those of META-12 at its end. If records were committed since the last
/// unclean election, at least `min.insync.replicas` have joined at the front (META-5). After an undelete or a rescue, the list
/// only names the holders of logs.
pub(super) fn eligible_last(image: &MetadataImage, id: TopicIdPartition) -> impl Iterator<Item = BrokerId> {
    let topic = image.topic_by_id(id.topic_id);
    let min_isr = topic
        .map(|topic| image.min_insync_replicas(&topic.name))
        .unwrap_or_default();
    image
        .partition(id)
        .filter(|partition| partition.leader_epoch != partition.undelete_epoch)
        .into_iter()
        .flat_map(move |partition| {
            partition
                .last_known_elr
                .iter()
                .copied()
                .take(min_isr.value(partition.replication_factor()))
        })
}
