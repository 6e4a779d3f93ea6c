//! The brokers' load reports, and the sizes that follow from them.

use std::collections::BTreeMap;
use std::sync::Arc;

use types::{BrokerEpoch, BrokerId, TopicIdPartition};

use crate::balance::Disk;
use crate::control::decision::check_broker_epoch;
use crate::control::{BrokerEpochError, Decision};
use crate::image::{MetadataImage, PartitionRegistration};
use crate::proto::{LoadReport, LoadReportResponse};
use crate::record::partition_from;

/// Checks a load report. It causes no record.
///
/// # Errors
/// The report isn't from the broker's registered process.
pub fn report_load(
    image: &MetadataImage,
    report: &LoadReport,
) -> Result<Decision<LoadReportResponse>, BrokerEpochError> {
    check_broker_epoch(image, BrokerId(report.broker_id), BrokerEpoch(report.broker_epoch))?;
    Ok(Decision::unchanged(LoadReportResponse {}))
}

#[derive(Debug)]
struct Load {
    disk: Option<Disk>,
    volume_rooms: Vec<u64>,
    replicas_max: Option<usize>,
    sizes: BTreeMap<TopicIdPartition, u64>,
    /// The mean size of the replicas that the report doesn't name.
    other_bytes: u64,
}

impl Load {
    /// The free space and the rooms, in percent of the whole size.
    fn free_percent(&self) -> Option<Vec<u64>> {
        let disk = self.disk?;
        let all = self.volume_rooms.iter().chain([&disk.free]);
        all.map(|bytes| bytes.saturating_mul(100).checked_div(disk.total))
            .collect()
    }
}

/// The last report of each broker. It is cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Loads {
    brokers: BTreeMap<BrokerId, Arc<Load>>,
    version: u64,
}

impl Loads {
    /// Stores a report, and drops those of unregistered brokers. Returns whether it is worth a new plan.
    pub fn set(&mut self, image: &MetadataImage, report: &LoadReport) -> bool {
        let named = report.sizes.iter();
        let sizes: BTreeMap<_, _> = named
            .filter_map(|size| Some((partition_from(&size.topic_id, size.index).ok()?, size.bytes)))
            .collect();
        let other_bytes = sizes.values().copied().fold(report.bytes, u64::saturating_sub);
        let others = report.replicas.saturating_sub(sizes.len() as u64);
        let (total, free) = (report.disk_total_bytes, report.disk_free_bytes);
        let new = Arc::new(Load {
            disk: (total > 0).then_some(Disk { total, free }),
            volume_rooms: report.volume_rooms.clone(),
            replicas_max: report.replicas_max.and_then(|count| usize::try_from(count).ok()),
            other_bytes: other_bytes.checked_div(others).unwrap_or(0),
            sizes,
        });
        self.brokers.retain(|id, _| image.broker(*id).is_some());
        let old = self.brokers.insert(BrokerId(report.broker_id), Arc::clone(&new));
        let is_news = old.is_none_or(|old| {
            old.sizes != new.sizes
                || old.other_bytes != new.other_bytes
                || old.free_percent() != new.free_percent()
                || old.replicas_max != new.replicas_max
        });
        self.version += u64::from(is_news);
        is_news
    }

    /// A number that grows with each report that is worth a new plan.
    #[must_use]
    pub fn version(&self) -> u64 {
        self.version
    }

    /// The disks of the brokers that have reported them.
    #[must_use]
    pub fn disks(&self) -> BTreeMap<BrokerId, Disk> {
        self.brokers
            .iter()
            .filter_map(|(id, load)| Some((*id, load.disk?)))
            .collect()
    }

    /// The most replicas that fit into the memory of the brokers that have reported it.
    #[must_use]
    pub fn replica_limits(&self) -> BTreeMap<BrokerId, usize> {
        self.brokers
            .iter()
            .filter_map(|(id, load)| Some((*id, load.replicas_max?)))
            .collect()
    }

    pub(super) fn volume_rooms(&self, broker: BrokerId) -> Vec<u64> {
        self.brokers
            .get(&broker)
            .map(|load| load.volume_rooms.clone())
            .unwrap_or_default()
    }

    pub(super) fn has(&self, broker: BrokerId) -> bool {
        self.brokers.contains_key(&broker)
    }

    /// The size of one replica, if the broker's report names it.
    pub(super) fn replica_bytes(&self, id: TopicIdPartition, broker: BrokerId) -> Option<u64> {
        self.brokers.get(&broker)?.sizes.get(&id).copied()
    }

    /// The size of a complete replica, or an estimate. `None` if no in-sync replica has reported.
    pub(super) fn bytes(&self, id: TopicIdPartition, partition: &PartitionRegistration) -> Option<u64> {
        let loads = || partition.isr.iter().filter_map(|broker| self.brokers.get(broker));
        let named = loads().filter_map(|load| load.sizes.get(&id).copied()).max();
        named.or_else(|| {
            // The reports may be older than their brokers' replicas. One that has left the ISR may then know the size.
            let replicas = partition.replicas.iter();
            let known = replicas.filter_map(|broker| self.replica_bytes(id, *broker));
            let estimate = loads().map(|load| load.other_bytes).max()?;
            Some(known.fold(estimate, u64::max))
        })
    }
}
