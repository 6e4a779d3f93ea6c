//! Decides whether a broker may delete a log that it has found on its disk.
//!
//! KEEP-1: a log is deleted only if its topic is listed as deleted, or if its replica has moved to other brokers. The
//! absence of metadata is no proof. Nor is a topic with the same name and another id, because a damaged
//! `partition.metadata` looks like that.

use types::{BrokerId, LeaderEpoch, TopicId, TopicIdPartition, TopicName};

use crate::image::{MetadataImage, PartitionRegistration};

/// A log on a broker's disk.
#[derive(Debug, Clone, Copy)]
pub struct StoredLog<'a> {
    /// The topic id from `partition.metadata`, and the partition.
    pub id: TopicIdPartition,
    /// The topic's name, from the directory's name.
    pub topic: &'a TopicName,
    /// The last leader epoch in the log, if it is known.
    pub last_epoch: Option<LeaderEpoch>,
    /// Whether the log is known to end at offset 0.
    pub is_empty: bool,
}

/// What a broker does with a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LogFate {
    /// The log belongs to a replica of the broker.
    Served,
    /// The log is deleted.
    Deleted,
    /// The log is kept for an undelete.
    Kept {
        /// False if the broker may have lost the log's last records since the deletion.
        is_clean: bool,
    },
    /// The replica has moved. The log is deleted if the remaining replicas have its records (MOVED-1 of `partition`).
    Moved,
    /// The log is set aside for this reason.
    SetAside(&'static str),
}

/// Decides on a log of `broker` (KEEP-1). The controller has checked that `image` continues the metadata that the
/// broker has seen.
#[must_use]
pub fn fate_of(image: &MetadataImage, broker: BrokerId, log: StoredLog<'_>) -> LogFate {
    if let Some(kept) = image.kept_topic(log.id.topic_id)
        && let Some(partition) = usize::try_from(log.id.partition.0)
            .ok()
            .and_then(|at| kept.partitions.get(at))
        && partition.replicas.contains(&broker.0)
    {
        let is_clean = !kept.unclean_brokers.contains(&broker.0);
        return LogFate::Kept { is_clean };
    }
    let namesake = image.topic(log.topic.as_str());
    let reason = match image.partition(log.id) {
        Some(partition) if partition.replicas.contains(&broker) => return LogFate::Served,
        // A replica is removed only when its move is finished or cancelled, and that raises the leader epoch.
        Some(partition) if Some(partition.leader_epoch) > log.last_epoch => return LogFate::Moved,
        Some(_) => "the partition belongs to other brokers, but the log is newer than that assignment",
        None if image.was_deleted(log.id.topic_id) => return LogFate::Deleted,
        None if image.topic_by_id(log.id.topic_id).is_some() => "the topic has no such partition",
        None if namesake.is_some() => "the topic of this name has another id",
        None => "the metadata has neither the topic nor its deletion",
    };
    // An empty log still tells a rescue how many partitions its topic had.
    let is_counted = namesake.is_some_and(|topic| topic.partition(log.id.partition).is_some());
    if log.is_empty && is_counted {
        LogFate::Deleted
    } else {
        LogFate::SetAside(reason)
    }
}

/// Decides again on a log of `topic` that was kept (KEEP-1). A log that is `claimed` for another topic counts as served,
/// unless that topic is gone for good.
#[must_use]
pub fn fate_of_kept(image: &MetadataImage, topic: TopicId, claimed: Option<TopicId>, is_empty: bool) -> LogFate {
    let owner = claimed.unwrap_or(topic);
    match image.kept_topic(owner) {
        None if image.was_deleted(owner) => LogFate::Deleted,
        _ if claimed.is_some() => LogFate::Served,
        Some(kept) if !kept.is_undeleted => LogFate::Kept { is_clean: true },
        Some(_) if is_empty => LogFate::Deleted,
        Some(_) => LogFate::SetAside("its topic was undeleted without this log"),
        None => LogFate::SetAside("its topic was deleted, but the metadata no longer has that deletion"),
    }
}

/// Whether the move that has removed `broker` proves a good copy of its log. A new member of the ISR has just received
/// and checked every record.
#[must_use]
pub fn was_copied(broker: BrokerId, before: &PartitionRegistration, after: &PartitionRegistration) -> bool {
    let is_new = |id: &BrokerId| before.adding.contains(id) || !before.replicas.contains(id);
    before.isr.contains(&broker) && after.isr.iter().any(is_new)
}
