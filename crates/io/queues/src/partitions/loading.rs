//! Reads a share-partition's stored state. A group that sees the partition for the first time gets its start offset.
//!
//! SHARE-LOAD-1: the start offset of `share.auto.offset.reset` is stored before the first record goes out. Otherwise
//! the next leader would resolve `latest` again, and skip records that were delivered and never acknowledged.
//!
//! SHARE-LOAD-2: the state of records that the log has lost is dropped before the first record goes out. After an unclean
//! election or a mirror's truncation, other records have their offsets.

use std::time::Duration;

use config::ShareOffsetReset;
use coordinator::share_state::ShareState;
use partition::IsolationLevel;
use replicas::{KafkaError, ListOffsetsTarget, SearchLimit};
use share::{RecordState, SharePartition, StateBatch};
use tokio::time::{Instant, sleep};
use types::{ErrorCode, LeaderEpoch, Offset};

use super::handover::Tenure;
use super::led_partition::LedPartition;
use super::services::millis;

/// The pause before the coordinator or the log is asked again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(20);
/// A refused load is tried this often. The state may be about to be made, and the wait keeps clients from spinning.
const REFUSALS_MAX: u32 = 5;

/// The epochs that every write of a share-partition carries. The coordinator refuses writes with older ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Epochs {
    pub(super) state: i32,
    pub(super) leader: LeaderEpoch,
}

/// What the tries of one load have in common.
#[derive(Debug, Default)]
struct Tries {
    /// The start offset of an earlier try, with the state epoch that it was meant for. Records that arrive while the
    /// coordinator is away aren't skipped then.
    resolved: Option<(i32, Offset)>,
    /// The state's leader epoch before the first read. Only an ordered share-partition asks for it.
    last_reader: Option<LeaderEpoch>,
    tenure: Tenure,
}

impl LedPartition {
    /// Loads the share-partition. Retries while the coordinator is away, so the caller must drop the future when it is
    /// no longer needed. The error is one that clients expect of a fetch.
    pub(super) async fn load(&self) -> Result<Epochs, ErrorCode> {
        let mut tries = Tries::default();
        let mut refusals = 0;
        loop {
            let error = match self.try_load(&mut tries).await {
                Ok(epochs) => return Ok(epochs),
                Err(error) => error,
            };
            if !matches!(
                error,
                ErrorCode::CoordinatorNotAvailable | ErrorCode::OffsetNotAvailable
            ) {
                refusals += 1;
            }
            if refusals == REFUSALS_MAX {
                return Err(match error {
                    ErrorCode::UnknownTopicOrPartition | ErrorCode::KafkaStorageError => error,
                    _ => ErrorCode::NotLeaderOrFollower,
                });
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn try_load(&self, tries: &mut Tries) -> Result<Epochs, ErrorCode> {
        if self.is_ordered && tries.last_reader.is_none() {
            let summary = self.services.state.summary(&self.key).await?;
            tries.last_reader = Some(summary.ok_or(ErrorCode::UnknownTopicOrPartition)?.leader_epoch);
        }
        let leader_epoch = self.lock().leader_epoch;
        let stored = self.services.state.read(&self.key, leader_epoch).await?;
        let mut stored = stored.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        let epochs = Epochs {
            state: stored.state_epoch,
            leader: leader_epoch,
        };
        if !tries.tenure.is_opened_in(&stored) {
            tries.tenure = self.plan_tenure(&stored, tries.last_reader)?;
        }
        if stored.start_offset < Offset::ZERO {
            let start_offset = match tries.resolved.filter(|(epoch, _)| *epoch == epochs.state) {
                Some((_, offset)) => offset,
                None => self.reset_offset().await?,
            };
            tries.resolved = Some((epochs.state, start_offset));
            let last = self.services.end_of_epoch(self.key.partition, LeaderEpoch(i32::MAX))?;
            stored = ShareState {
                state_epoch: epochs.state,
                leader_epoch,
                start_offset,
                delivery_complete_count: 0,
                batches: Vec::new(),
                marks: self.services.state.marks(&self.key, Some(last.epoch)),
            };
            self.services.state.write(&self.key, stored.clone()).await?;
        } else {
            self.cut_to_log(&mut stored).await?;
        }
        self.open_tenure(tries.tenure, &stored).await?;
        let shift_ms = self.services.wall_shift_ms();
        let batches = stored.batches.iter().map(|batch| StateBatch {
            first: batch.first_offset,
            last: batch.last_offset,
            // An unknown state must not hide a record.
            state: RecordState::from_code(batch.delivery_state).unwrap_or(RecordState::Available),
            delivery_count: batch.delivery_count,
            retry_at: batch.retry_at.map(|at| at.plus_ms(-shift_ms)),
        });
        let batches: Vec<StateBatch> = batches.collect();
        self.lock().state_epoch = Some(epochs.state);
        self.on_loaded(tries.tenure, |rules| {
            SharePartition::load(stored.start_offset, &batches, rules)
        });
        Ok(epochs)
    }

    /// SHARE-LOAD-2. A state without an epoch can only be compared with the log end.
    async fn cut_to_log(&self, stored: &mut ShareState) -> Result<(), ErrorCode> {
        let epoch = stored.marks.log_epoch.unwrap_or(LeaderEpoch(i32::MAX));
        let end = self.services.end_of_epoch(self.key.partition, epoch)?.end_offset;
        let old_start_offset = stored.start_offset;
        if stored.cut_to(end) {
            let cut = ShareState {
                start_offset: end,
                batches: Vec::new(),
                ..*stored
            };
            self.services.state.cut(&self.key, cut).await?;
            tracing::warn!(
                share_partition = ?self.key.to_string(),
                %old_start_offset,
                from_offset = %end,
                "dropped a share group's state of records that the log doesn't have"
            );
        }
        Ok(())
    }

    /// The offset that the group's `share.auto.offset.reset` stands for now.
    async fn reset_offset(&self) -> Result<Offset, ErrorCode> {
        let offset_reset = self.lock().settings.offset_reset;
        let replica = self.services.replica(self.key.partition)?;
        let limit = SearchLimit {
            since: Instant::now(),
            timeout: None,
        };
        let reader = &self.services.reader;
        let list = async |target| {
            let listed = reader.list_offset(&replica, target, IsolationLevel::ReadUncommitted, None, limit);
            let listed = listed.await.map_err(|error| error.code())?;
            Ok::<_, ErrorCode>(listed.map(|(_, offset, _)| offset))
        };
        let offset = match offset_reset {
            ShareOffsetReset::Earliest => list(ListOffsetsTarget::Earliest).await?,
            ShareOffsetReset::Latest => list(ListOffsetsTarget::Latest).await?,
            ShareOffsetReset::ByDuration(duration) => {
                // The end is taken first, so that a record that arrives during the search isn't skipped.
                let latest = list(ListOffsetsTarget::Latest).await?;
                let since = self.services.replicas.shared().clock.now().plus_ms(-millis(duration));
                list(ListOffsetsTarget::At(since.max(types::TimestampMs(0))))
                    .await?
                    .or(latest)
            }
        };
        offset.ok_or(ErrorCode::OffsetNotAvailable)
    }
}
