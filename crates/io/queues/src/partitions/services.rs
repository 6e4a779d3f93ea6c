//! What all share-partitions of a broker use: replicas, the stored state, dead letters, settings and the time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use config::{ServerConfig, ShareOffsetReset};
use logging::RepeatedWarnings;
use parking_lot::Mutex;
use partition::IsolationLevel;
use replicas::{KafkaError, ListOffsetsTarget, LogReader, Partition, ReplicaManager, SearchLimit};
use share::ShareRules;
use tokio::sync::watch;
use tokio::time::Instant;
use types::{EpochEnd, ErrorCode, LeaderEpoch, Offset, TimestampMs, TopicIdPartition};

use super::read_ahead::BrokerBytes;
use crate::dead_letters::DeadLetters;
use crate::share_state::ShareStateClient;

/// The parts of the broker that share-partitions use.
#[derive(Debug)]
pub(super) struct Services {
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) reader: Arc<LogReader>,
    pub(super) config: Arc<ServerConfig>,
    pub(super) state: Arc<ShareStateClient>,
    pub(super) dead_letters: DeadLetters,
    /// The zero of [`Self::now`].
    pub(super) began: Instant,
    /// The size of all batches that share-partitions have read ahead.
    pub(super) read_ahead_bytes: Arc<BrokerBytes>,
    pub(super) failed_writes: AtomicU64,
    /// Limits the threads that unpack records, and so the memory of their results.
    pub(super) unpackers: rpc::Permits,
    /// The leader epoch in which a share-partition of each partition has last ended on this broker.
    pub(super) last_served: Mutex<BTreeMap<TopicIdPartition, LeaderEpoch>>,
    /// Whether the broker is about to stop. Each ordered share-partition holds a receiver until its task returns.
    pub(super) stopping: watch::Sender<bool>,
    pub(super) warnings: RepeatedWarnings,
}

/// The settings of a group that its share-partitions follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct GroupSettings {
    pub(super) rules: ShareRules,
    pub(super) isolation: IsolationLevel,
    pub(super) offset_reset: ShareOffsetReset,
}

impl Services {
    /// The time for locks and delays. It is monotonic, because a jump of the wall clock would end all locks at once.
    pub(super) fn now(&self) -> TimestampMs {
        TimestampMs(millis(self.began.elapsed()))
    }

    /// How far the wall clock is ahead of [`Self::now`]. Only its times mean something to another leader.
    pub(super) fn wall_shift_ms(&self) -> i64 {
        self.replicas.shared().clock.now().0.saturating_sub(self.now().0)
    }

    /// The instant at which [`Self::now`] reaches `time`.
    pub(super) fn instant(&self, time: TimestampMs) -> Instant {
        self.began + Duration::from_millis(time.0.unsigned_abs())
    }

    /// The group's settings in the current metadata.
    pub(super) fn settings(&self, group: &str) -> GroupSettings {
        let image = self.replicas.shared().image.load();
        let settings = image.share_group_settings(group, &self.config.share);
        GroupSettings {
            rules: ShareRules {
                lock_ms: millis(settings.record_lock_duration),
                delivery_limit: settings.delivery_count_limit,
                is_limit_set: settings.is_delivery_limit_set,
                window: settings.max_record_locks.into(),
                may_renew: settings.renew_enabled,
                has_dead_letters: settings.dead_letters.is_some(),
                retry_delay_ms: millis(settings.retry_delay),
                retry_delay_max_ms: millis(settings.retry_delay_max),
                is_ordered: settings.is_ordered,
                handover_ms: settings.handover.map(millis),
            },
            isolation: if settings.read_committed {
                IsolationLevel::ReadCommitted
            } else {
                IsolationLevel::ReadUncommitted
            },
            offset_reset: settings.auto_offset_reset,
        }
    }

    /// The last epoch up to `epoch` in the log that this broker leads, with its end. An empty log counts as epoch 0.
    pub(super) fn end_of_epoch(&self, id: TopicIdPartition, epoch: LeaderEpoch) -> Result<EpochEnd, ErrorCode> {
        let replica = self.replica(id)?;
        let (led_in, (_, end_offset)) = (replica.leader_epoch(), replica.log_end());
        // Without the bucket's manifest, the local log gives an upper bound.
        let end = self
            .reader
            .end_of_epoch(&replica, epoch)
            .or_else(|| replica.end_of_epoch(epoch));
        if led_in.is_none() || led_in != replica.leader_epoch() {
            return Err(ErrorCode::NotLeaderOrFollower);
        }
        Ok(end.unwrap_or(EpochEnd {
            epoch: LeaderEpoch(0),
            end_offset,
        }))
    }

    /// The earliest offset of a partition that this broker leads, also if only the bucket has it.
    pub(super) async fn log_start(&self, id: TopicIdPartition) -> Result<Offset, ErrorCode> {
        let (replica, isolation) = (self.replica(id)?, IsolationLevel::ReadUncommitted);
        let limit = SearchLimit {
            since: Instant::now(),
            timeout: None,
        };
        let listed = self
            .reader
            .list_offset(&replica, ListOffsetsTarget::Earliest, isolation, None, limit);
        let listed = listed.await.map_err(|error| error.code())?;
        listed.map(|(_, offset, _)| offset).ok_or(ErrorCode::OffsetNotAvailable)
    }

    /// This broker's replica of the partition.
    pub(super) fn replica(&self, id: TopicIdPartition) -> Result<Arc<Partition>, ErrorCode> {
        self.replicas.partition(id).ok_or_else(|| self.replicas.refusal(id))
    }
}

/// A duration in milliseconds.
pub(super) fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
