//! Finds the replicas whose log is missing at startup, and warns about them. The usual cause is an unmounted disk.

use metadata::MetadataImage;
use metadata::proto::{ClusterEvent, EventKind};
use partition::ReplicaState;
use types::TopicIdPartition;

use super::ReplicaManager;
use super::table::Replica;

/// Maximum number of partitions listed in one warning.
const NAMED: usize = 20;
const ADVICE: &str = "mount the disk and restart the broker, or rescue what `klamm log list` shows, or accept the loss with \
    `klamm cluster elect --type unclean TOPIC/NUMBER` (or `--all`, once all other brokers run)";

/// Replicas of this broker without a log in any of its directories.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct MissingLogs {
    /// Partitions that have other replicas, from which the missing log will be copied.
    pub(super) copied: Vec<String>,
    /// Partitions without a leader whose last committed records may be only on a missing disk (EMPTY-2).
    pub(super) offline: Vec<String>,
    /// Partitions that start empty, because their only log is missing, and nothing shows that it had a record.
    pub(super) lost: Vec<String>,
}

impl ReplicaManager {
    /// Marks the replicas without a log as lost (EMPTY-1), when the first metadata image is applied. Does nothing while a
    /// directory is offline: that directory may hold the logs, so no empty ones are created.
    pub(super) fn note_lost_logs(&self, image: &MetadataImage) {
        if self.applied.lock().is_some() || self.logs.any_offline() {
            return;
        }
        self.warn_of_missing_logs(image);
        self.warn_of_outdated_logs(image);
        if !bugs::is_planted(bugs::Bug::LostLogCountsAsClean) {
            for id in self.without_log(image) {
                self.table.lock().replace(id, Replica::Lost);
            }
        }
    }

    fn without_log(&self, image: &MetadataImage) -> Vec<TopicIdPartition> {
        let (claimed, table) = (self.logs.claimed_replicas(), self.table.lock());
        let assigned = image.partitions_of(self.shared.local);
        Vec::from_iter(assigned.filter(|id| table.state(*id) == ReplicaState::Absent && !claimed.contains(id)))
    }

    fn warn_of_missing_logs(&self, image: &MetadataImage) {
        let MissingLogs { copied, offline, lost } = self.missing_logs(image);
        let empty_directories = self.logs.empty_directories().join(", ");
        if !copied.is_empty() {
            tracing::warn!(
                partition_count = copied.len(),
                examples = first(&copied),
                empty_directories,
                hint = "check that all disks are mounted",
                "logs are missing, copying them from other brokers"
            );
        }
        if !offline.is_empty() {
            self.report_missing_disk(&offline);
        }
        if !lost.is_empty() {
            tracing::warn!(
                partition_count = lost.len(),
                examples = first(&lost),
                empty_directories,
                hint = "check that all disks are mounted",
                effect = "the partitions start empty",
                "logs are missing and have no other replica"
            );
        }
    }

    fn warn_of_outdated_logs(&self, image: &MetadataImage) {
        let name = |id: TopicIdPartition| {
            let (topic, partition) = (image.topic_by_id(id.topic_id)?, image.partition(id)?);
            let is_outdated = partition.replicas.contains(&self.shared.local) && partition.has_only_outdated_logs();
            is_outdated.then(|| format!("{}/{}", topic.name, id.partition))
        };
        let outdated = Vec::from_iter(image.leaderless_partitions().filter_map(name));
        if !outdated.is_empty() {
            tracing::warn!(
                partition_count = outdated.len(),
                examples = first(&outdated),
                effect = "the partitions stay offline, because their last records are in a directory that has gone",
                hint = "look below the mount point, start with the directory that you want to keep, and run \
                    `klamm cluster elect --type unclean TOPIC/NUMBER`",
                "an earlier disk has returned"
            );
        }
    }

    fn report_missing_disk(&self, partitions: &[String]) {
        let mut directories = self.logs.empty_directories();
        if directories.is_empty() {
            directories.extend(self.logs.healths().map(|it| it.path().display().to_string()));
        }
        let (directories, examples) = (directories.join(", "), first(partitions));
        tracing::warn!(
            partition_count = partitions.len(),
            examples,
            directories,
            effect = "the partitions stay offline unless another replica has their records",
            hint = ADVICE,
            "logs are missing"
        );
        let text = format!(
            "broker {} has no logs of {examples} in {directories}: {ADVICE}",
            self.shared.local
        );
        self.shared
            .report_event(ClusterEvent::new(EventKind::Repair, text).warning());
    }

    pub(super) fn missing_logs(&self, image: &MetadataImage) -> MissingLogs {
        let mut missing = MissingLogs::default();
        for id in self.without_log(image) {
            let (Some(registration), Some(topic)) = (image.partition(id), image.topic_by_id(id.topic_id)) else {
                continue;
            };
            // A missing log is expected if the partition is new, or if a reassignment is adding this replica.
            if registration.is_new() || registration.adding.contains(&self.shared.local) {
                continue;
            }
            let name = format!("{}/{}", topic.name, id.partition);
            if registration.awaits_log_of(self.shared.local) && !registration.has_complete_log() {
                missing.offline.push(name);
            } else if registration.replicas.len() > 1 {
                missing.copied.push(name);
            } else {
                missing.lost.push(name);
            }
        }
        missing
    }
}

fn first(names: &[String]) -> String {
    let more = if names.len() > NAMED { ", …" } else { "" };
    format!("{}{more}", names.get(..NAMED).unwrap_or(names).join(", "))
}

#[cfg(test)]
mod tests {
    use metadata::proto::Partition;
    use types::BrokerId;

    use crate::testing::{LoneReplicas, image, topic_id_of};

    #[tokio::test]
    async fn replicas_without_a_log_are_missing_unless_they_are_new_or_being_added() {
        let lone = LoneReplicas::with_topics(&["here"]).await;
        let mut image = image(&["here"]);
        let mut add = |topic: &str, replicas: Vec<i32>, adding: Vec<i32>, leader_epoch| {
            let topic_id = bytes::Bytes::copy_from_slice(topic_id_of(topic).0.as_bytes());
            let record = metadata::proto::Topic {
                topic_id: topic_id.clone(),
                name: topic.to_owned(),
            };
            let partition = Partition {
                topic_id,
                isr: replicas.clone(),
                leader: replicas[0],
                replicas,
                adding,
                leader_epoch,
                ..Partition::default()
            };
            image.replay_all(&[record.into(), partition.into()]).unwrap();
        };
        add("copied", vec![2, 1], vec![], 3);
        add("lost", vec![1], vec![], 3);
        add("new", vec![1, 2], vec![], 0);
        add("added", vec![2, 1], vec![1], 3);
        add("elsewhere", vec![2], vec![], 3);
        let replicas = &lone.replicas;
        assert_eq!(replicas.shared().local, BrokerId(1));
        let missing = replicas.missing_logs(&image);
        assert_eq!(missing.copied, ["copied/0"]);
        assert_eq!(missing.lost, ["lost/0"]);
    }
}
