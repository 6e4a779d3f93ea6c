//! What a replica tells the controller about its log, while its partition has no leader.

use metadata::control::REPORTED_EPOCHS;
use metadata::proto::{LogDetails, LogEpoch, ReplicaLogEnd};
use types::{LeaderEpoch, Offset};

use super::partition::Partition;

impl Partition {
    /// A replica that promises synced records reports only a synced log. As the next leader, it stands for all of them.
    pub(crate) fn log_report(&self) -> Option<ReplicaLogEnd> {
        let state = self.lock();
        let log = &state.log;
        // A full disk may be unable to sync. Its partitions still need a leader, for reads and deletions.
        if state.acknowledgeable_end() < log.log_end_offset() && !state.health.is_full() {
            return None;
        }
        let epochs = log.epochs().iter().rev().take(REPORTED_EPOCHS).rev();
        let epochs = epochs.map(|entry| LogEpoch {
            epoch: entry.epoch.0,
            start_offset: entry.start_offset.0,
        });
        // Lost segments also raise the log start offset, and other replicas may still have them.
        let is_deleted = log.lost_below() < log.log_start_offset() && !log.has_damage();
        Some(ReplicaLogEnd {
            partition: Some(self.id.into()),
            last_epoch: log.latest_epoch().unwrap_or(LeaderEpoch::NONE).0,
            log_end_offset: log.log_end_offset().0,
            details: Some(LogDetails {
                log_start_offset: if is_deleted { state.log_start() } else { Offset::ZERO }.0,
                high_watermark: state.high_watermark().0,
                epochs: epochs.collect(),
                is_missing: false,
            }),
        })
    }
}
