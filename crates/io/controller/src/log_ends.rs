//! Log end offsets reported for partitions without a leader.
//!
//! LAST-1: the controller compares the logs once enough replicas have reported (`elect_last_known` in `metadata`). Each report
//! must come from the broker's currently registered process.
//!
//! LAST-2: an operator's unclean election compares the reports of the active replicas, so that it loses as little as possible.
//! It is refused for a partition while a running broker's log can't be compared: a second try costs less than lost records.
//! An election by `unclean.leader.election.enable` waits just as long, and then does without the missing reports.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use metadata::control::{awaiting_unclean_election, has_enough_reports, leaderless_of};
use metadata::proto::control_request::Request;
use metadata::proto::{ElectLastKnownRequest, ElectLeadersRequest, LastKnownItem, LogEndReport, ReplicaLogEnd};
use metadata::{BrokerRegistration, MetadataImage};
use parking_lot::Mutex;
use types::{BrokerEpoch, BrokerId, MetadataOffset, PartitionEpoch, TopicIdPartition};

use crate::service::Controller;

/// How many heartbeat intervals an unclean election waits for missing reports. They can take longer if a broker has
/// thousands of partitions to report, and never come if its disk hangs.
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
    /// Stores a broker's log end offsets. Returns the partitions that have enough reports now.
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
                    details: end.details.clone(),
                },
            );
            if has_enough_reports(partition, &|member| reported.brokers.contains_key(&member)) {
                partitions.push(LastKnownItem {
                    partition: Some(id.into()),
                    reports: reported.brokers.values().cloned().collect(),
                    awaited_broker_ids: Vec::new(),
                });
            }
        }
        ElectLastKnownRequest { partitions }
    }
}

impl Controller {
    /// Runs the unclean elections that topics allow, until the term ends.
    pub(crate) async fn elect_uncleanly(&self) {
        loop {
            tokio::time::sleep(self.config.heartbeat_interval).await;
            let ids = awaiting_unclean_election(&self.image(), &self.config.defaults);
            if ids.is_empty() {
                continue;
            }
            let mut partitions = self.wait_for_reports(|_| ids.clone()).await;
            partitions.iter_mut().for_each(|item| item.awaited_broker_ids.clear());
            let _ = self
                .submit(Request::ElectUncleanly(ElectLastKnownRequest { partitions }))
                .await;
        }
    }

    /// The reports for an operator's unclean election (LAST-2).
    pub(crate) async fn log_ends_for(&self, election: &ElectLeadersRequest) -> Vec<LastKnownItem> {
        self.wait_for_reports(|image| leaderless_of(image, election)).await
    }

    /// A partition that has only just lost its leader has no reports yet, and neither has a new active controller. So this
    /// waits for a few heartbeats.
    async fn wait_for_reports(&self, ids_in: impl Fn(&MetadataImage) -> Vec<TopicIdPartition>) -> Vec<LastKnownItem> {
        for _ in 0..PATIENCE {
            let items = self.reported_so_far(ids_in(&self.image()));
            if items.iter().all(|item| item.awaited_broker_ids.is_empty()) {
                return items;
            }
            tokio::time::sleep(self.config.heartbeat_interval).await;
        }
        self.reported_so_far(ids_in(&self.image()))
    }

    pub(crate) fn reported_so_far(&self, ids: Vec<TopicIdPartition>) -> Vec<LastKnownItem> {
        let image = self.image();
        let running = self.running_brokers(&image);
        let mut reports = self.log_ends.0.lock();
        reports.forget_outdated(&image);
        let item = |id: TopicIdPartition| {
            let reported = reports.partitions.get(&id).into_iter();
            let reports: Vec<_> = reported.flat_map(|it| it.brokers.values()).cloned().collect();
            LastKnownItem {
                partition: Some(id.into()),
                awaited_broker_ids: awaited(&image, id, &running, &reports),
                reports,
            }
        };
        ids.into_iter().map(item).collect()
    }

    /// The brokers that are active, and those that will be once they have caught up with the metadata.
    fn running_brokers(&self, image: &MetadataImage) -> BTreeSet<BrokerId> {
        let is_running = |broker: &&Arc<BrokerRegistration>| {
            let timeout = self.config.session_timeout;
            !broker.in_controlled_shutdown && (!broker.fenced || self.sessions.lives(broker.id, timeout))
        };
        image.brokers().filter(is_running).map(|broker| broker.id).collect()
    }
}

/// The running brokers of a partition that are still fenced, or whose reports are still due. None, if there is no choice.
fn awaited(
    image: &MetadataImage,
    id: TopicIdPartition,
    running: &BTreeSet<BrokerId>,
    reports: &[LogEndReport],
) -> Vec<i32> {
    let replicas = image.partition(id).into_iter().flat_map(|it| &it.replicas);
    let candidates: Vec<_> = replicas
        .filter(|replica| running.contains(replica) && !image.is_replica_offline(id, **replica))
        .filter_map(|replica| image.broker(*replica))
        .collect();
    if candidates.len() < 2 {
        return Vec::new();
    }
    let is_awaited = |broker: &&Arc<BrokerRegistration>| {
        let is_current = |it: &LogEndReport| it.broker_id == broker.id.0 && it.broker_epoch == broker.epoch.0;
        broker.fenced || !reports.iter().any(is_current)
    };
    candidates.into_iter().filter(is_awaited).map(|it| it.id.0).collect()
}
