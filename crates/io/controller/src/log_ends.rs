//! Log end offsets reported for partitions without a leader.
//!
//! LAST-1: if such a partition has no eligible replica, the controller elects a leader only when every member of its last
//! known ELR has reported. Each report must come from the broker's currently registered process. A missing member could
//! hold acknowledged records that no other replica has.
//!
//! LAST-2: an operator's unclean election compares the reports of the active replicas, so that it loses as little as possible.

use std::collections::BTreeMap;

use metadata::MetadataImage;
use metadata::control::{is_waiting_for_reports, leaderless_of};
use metadata::proto::{ElectLastKnownRequest, ElectLeadersRequest, LastKnownItem, LogEndReport, ReplicaLogEnd};
use parking_lot::Mutex;
use types::{BrokerEpoch, BrokerId, MetadataOffset, PartitionEpoch, TopicIdPartition};

use crate::service::Controller;

/// How many heartbeat intervals an unclean election waits for missing reports. A broker never reports if it has an
/// earlier release, or if the replica's disk hangs.
const PATIENCE: u32 = 8;

/// The log end offsets that brokers have reported.
#[derive(Debug, Default)]
pub(crate) struct LogEnds(Mutex<Reports>);

#[derive(Debug, Default)]
struct Reports {
    /// The offset of the metadata that `partitions` was last compared with.
    checked_at: Option<MetadataOffset>,
    partitions: BTreeMap<TopicIdPartition, PartitionReports>,
}

#[derive(Debug)]
struct PartitionReports {
    epoch: PartitionEpoch,
    brokers: BTreeMap<BrokerId, LogEndReport>,
}

impl PartitionReports {
    fn item(&self, id: TopicIdPartition) -> LastKnownItem {
        LastKnownItem {
            partition: Some(id.into()),
            reports: self.brokers.values().cloned().collect(),
        }
    }
}

impl Reports {
    /// Forgets the reports of each partition that has changed since. It may have had a leader, and its logs may have grown.
    fn forget_outdated(&mut self, image: &MetadataImage) {
        if self.checked_at.replace(image.offset()) != Some(image.offset()) {
            let epoch_of = |id| image.partition(id).map(|partition| partition.partition_epoch);
            self.partitions
                .retain(|id, reports| epoch_of(*id) == Some(reports.epoch));
        }
    }
}

impl LogEnds {
    /// Stores a broker's log end offsets. Returns the partitions for which the whole last known ELR has now reported.
    pub(crate) fn gather(
        &self,
        image: &MetadataImage,
        broker: BrokerId,
        epoch: BrokerEpoch,
        ends: &[ReplicaLogEnd],
    ) -> ElectLastKnownRequest {
        let mut reports = self.0.lock();
        reports.forget_outdated(image);
        let mut partitions = Vec::new();
        for end in ends {
            let Some(id) = end
                .partition
                .as_ref()
                .and_then(|id| TopicIdPartition::try_from(id).ok())
            else {
                continue;
            };
            let Some(partition) = image.partition(id).filter(|partition| partition.leader.is_none()) else {
                continue;
            };
            let reported = reports.partitions.entry(id).or_insert_with(|| PartitionReports {
                epoch: partition.partition_epoch,
                brokers: BTreeMap::new(),
            });
            reported.brokers.insert(
                broker,
                LogEndReport {
                    broker_id: broker.0,
                    broker_epoch: epoch.0,
                    last_epoch: end.last_epoch,
                    log_end_offset: end.log_end_offset,
                },
            );
            let has_reported = |member| reported.brokers.contains_key(member);
            if is_waiting_for_reports(partition) && partition.last_known_elr.iter().all(has_reported) {
                partitions.push(reported.item(id));
            }
        }
        ElectLastKnownRequest { partitions }
    }

    /// Whether the partition has several active replicas, and one of them hasn't reported.
    fn lacks_report(&self, image: &MetadataImage, id: TopicIdPartition) -> bool {
        let replicas = image.partition(id).into_iter().flat_map(|it| &it.replicas);
        let active: Vec<_> = replicas
            .filter_map(|replica| image.broker(*replica))
            .filter(|broker| broker.is_active() && !image.is_replica_offline(id, broker.id))
            .collect();
        let mut reports = self.0.lock();
        reports.forget_outdated(image);
        let reported_in = |broker| Some(reports.partitions.get(&id)?.brokers.get(broker)?.broker_epoch);
        active.len() > 1 && active.iter().any(|it| reported_in(&it.id) != Some(it.epoch.0))
    }

    fn items(&self, image: &MetadataImage, ids: &[TopicIdPartition]) -> Vec<LastKnownItem> {
        let mut reports = self.0.lock();
        reports.forget_outdated(image);
        ids.iter()
            .filter_map(|id| Some(reports.partitions.get(id)?.item(*id)))
            .collect()
    }
}

impl Controller {
    /// The reports for an unclean election (LAST-2). A partition that has only just lost its leader has none yet, and
    /// neither has a new active controller, so this waits for a few heartbeats.
    pub(crate) async fn log_ends_for(&self, election: &ElectLeadersRequest) -> Vec<LastKnownItem> {
        let ids = leaderless_of(&self.image(), election);
        for _ in 0..PATIENCE {
            let image = self.image();
            let is_leaderless = |id| image.partition(id).is_some_and(|it| it.leader.is_none());
            let waits = |id: &TopicIdPartition| is_leaderless(*id) && self.log_ends.lacks_report(&image, *id);
            if !ids.iter().any(waits) {
                break;
            }
            tokio::time::sleep(self.config.heartbeat_interval).await;
        }
        self.log_ends.items(&self.image(), &ids)
    }
}
