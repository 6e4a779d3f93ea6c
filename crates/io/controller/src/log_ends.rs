//! Log end offsets reported for partitions without an eligible leader.
//!
//! LAST-1: the controller elects a leader for such a partition only when every member of its last known ELR has
//! reported. Each report must come from the broker's currently registered process. A missing member could hold
//! acknowledged records that no other replica has.

use std::collections::BTreeMap;

use metadata::MetadataImage;
use metadata::control::is_waiting_for_reports;
use metadata::proto::{ElectLastKnownRequest, LastKnownItem, LogEndReport, ReplicaLogEnd};
use parking_lot::Mutex;
use types::{BrokerEpoch, BrokerId, TopicIdPartition};

/// The log end offsets that brokers have reported, by partition and broker.
#[derive(Debug, Default)]
pub(crate) struct LogEnds(Mutex<BTreeMap<TopicIdPartition, BTreeMap<BrokerId, LogEndReport>>>);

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
        reports.retain(|id, _| {
            image
                .partition(*id)
                .is_some_and(|partition| is_waiting_for_reports(partition))
        });
        let mut partitions = Vec::new();
        for end in ends {
            let Some(id) = end
                .partition
                .as_ref()
                .and_then(|id| TopicIdPartition::try_from(id).ok())
            else {
                continue;
            };
            let Some(partition) = image
                .partition(id)
                .filter(|partition| is_waiting_for_reports(partition))
            else {
                continue;
            };
            let of_partition = reports.entry(id).or_default();
            of_partition.insert(
                broker,
                LogEndReport {
                    broker_id: broker.0,
                    broker_epoch: epoch.0,
                    last_epoch: end.last_epoch,
                    log_end_offset: end.log_end_offset,
                },
            );
            if partition
                .last_known_elr
                .iter()
                .all(|member| of_partition.contains_key(member))
            {
                partitions.push(LastKnownItem {
                    partition: Some(id.into()),
                    reports: of_partition.values().cloned().collect(),
                });
            }
        }
        ElectLastKnownRequest { partitions }
    }
}
