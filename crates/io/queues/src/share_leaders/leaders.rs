//! Calls to the leader of a share-partition, which may be this broker or another one.

use std::sync::Arc;
use std::time::Duration;

use coordinator::share_state::{NO_START_OFFSET, SharePartitionKey, ShareState};
use coordinators::retry;
use futures::future::BoxFuture;
use metadata::levels::Level;
use replicas::ReplicaManager;
use rpc::proto::share_call::Call;
use rpc::proto::{NoArguments, ShareCall};
use share::{OrderDescription, RangeDescription, RecordState};
use tokio::time::timeout;
use types::{EpochEnd, ErrorCode, LeaderEpoch, Offset, TopicIdPartition, TopicName};
use wire::{Blocker, InFlightRange, InFlightState, ShareWindow, WindowOrder};

use super::waiting_letters::remind_leaders;
use crate::partitions::SharePartitions;
use crate::share_state::ShareStateClient;
use crate::share_state::messages::call_about;

/// How long a call follows the moves of the partition's leader.
const LEADER_WAIT: Duration = Duration::from_secs(2);

/// How far a share group has come in one partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareProgress {
    /// The stored start offset, or -1.
    pub start_offset: Offset,
    /// The epoch of the last leader that has read the state. As in Kafka, it is 0 if none has.
    pub leader_epoch: LeaderEpoch,
    /// Whether a leader has read the state since it was created or reset.
    pub is_read: bool,
    /// The number of records that aren't finished, or -1 if it is unknown.
    pub lag: i64,
    /// The records in flight, if the leader has answered.
    pub window: Option<ShareWindow>,
}

/// The number of records below `end_offset` that the group hasn't finished. `None` before the first start offset.
pub fn lag_of(state: &ShareState, end_offset: Offset) -> Option<i64> {
    let (start, finished) = (state.start_offset.0, i64::from(state.delivery_complete_count));
    (start >= 0 && finished >= 0).then(|| end_offset.0.saturating_sub(start).saturating_sub(finished).max(0))
}

/// The way to the share-partitions in the memory of their leaders.
#[derive(Debug)]
pub struct ShareLeaders {
    pub(super) state: Arc<ShareStateClient>,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) partitions: Arc<SharePartitions>,
}

impl ShareLeaders {
    /// Starts the task that reminds leaders of waiting dead letters. It ends when the result is dropped.
    pub fn start(
        state: &Arc<ShareStateClient>,
        replicas: &Arc<ReplicaManager>,
        partitions: &Arc<SharePartitions>,
    ) -> Arc<Self> {
        let this = Arc::new(Self {
            state: Arc::clone(state),
            replicas: Arc::clone(replicas),
            partitions: Arc::clone(partitions),
        });
        tokio::spawn(remind_leaders(Arc::downgrade(&this)));
        this
    }

    /// The stored start offset, with the lag and the window.
    ///
    /// # Errors
    /// As [`ShareStateClient::summary`].
    pub fn progress<'a>(&'a self, key: &'a SharePartitionKey) -> BoxFuture<'a, Result<ShareProgress, ErrorCode>> {
        Box::pin(async move {
            let mut progress = ShareProgress {
                start_offset: NO_START_OFFSET,
                leader_epoch: LeaderEpoch(0),
                is_read: false,
                lag: -1,
                window: None,
            };
            if let Some(state) = self.summary(key).await? {
                progress.start_offset = state.start_offset;
                progress.leader_epoch = state.leader_epoch.max(LeaderEpoch(0));
                progress.is_read = state.leader_epoch != LeaderEpoch::NONE;
                if state.start_offset != NO_START_OFFSET {
                    progress.window = self.describe(key).await.ok();
                    let end_offset = progress.window.as_ref().map(|window| window.end_offset);
                    progress.lag = end_offset.and_then(|end| lag_of(&state, end)).unwrap_or(-1);
                }
            }
            Ok(progress)
        })
    }

    /// As [`ShareStateClient::summary`], after the cut that the partition's leader will make when it loads the state.
    /// A partition without a state shows the one that it will inherit.
    pub fn summary<'a>(&'a self, key: &'a SharePartitionKey) -> BoxFuture<'a, Result<Option<ShareState>, ErrorCode>> {
        Box::pin(async move {
            let Some(mut state) = self.state.own_or_inherited(key).await? else {
                return Ok(None);
            };
            let current = self
                .state
                .shared
                .image
                .load()
                .partition(key.partition)
                .map(|partition| partition.leader_epoch);
            if let Some(epoch) = state.marks.log_epoch
                && current > Some(epoch.max(state.leader_epoch))
                && let Ok(end) = self.end_of_epoch(key, epoch).await
            {
                state.cut_to(end.end_offset);
            }
            Ok(Some(state))
        })
    }

    /// Asks a partition's leader once for its earliest offset.
    pub fn log_start(&self, id: TopicIdPartition) -> BoxFuture<'_, Option<Offset>> {
        let asked = async move {
            let (calls, key) = (&self.state.calls, SharePartitionKey::new("", id));
            let topic = self.topic_of(&key)?;
            let leader = calls.leadership(topic.as_str(), id.partition)?;
            if calls.is_local(leader) {
                return self.partitions.log_start(id).await.ok();
            }
            if self.state.shared.image.load().level() < Level::LOG_STARTS {
                return None;
            }
            let reply = calls
                .call(leader, call_about(&key, Call::LogStart(NoArguments {})))
                .await;
            Some(Offset(reply.ok()?.log_start_offset))
        };
        Box::pin(async move { timeout(LEADER_WAIT, asked).await.ok()? })
    }

    /// The `log_epoch` of a state that is reset to `offset`. `None` if no leader has the records below it.
    pub(crate) async fn epoch_below(&self, key: &SharePartitionKey, offset: Offset) -> Option<LeaderEpoch> {
        if offset <= Offset::ZERO {
            return None;
        }
        let end = self.end_of_epoch(key, LeaderEpoch(i32::MAX)).await.ok()?;
        (offset <= end.end_offset).then_some(end.epoch)
    }

    async fn end_of_epoch(&self, key: &SharePartitionKey, epoch: LeaderEpoch) -> Result<EpochEnd, ErrorCode> {
        let calls = &self.state.calls;
        let attempt = || async move {
            let topic = self.topic_of(key);
            let leader = topic.as_ref();
            let leader = leader.and_then(|topic| calls.leadership(topic.as_str(), key.partition.partition));
            let Some(leader) = leader.filter(|leader| leader.leader.is_some()) else {
                return Some(Err(ErrorCode::LeaderNotAvailable));
            };
            if calls.is_local(leader) {
                return self.partitions.end_of_epoch(key.partition, epoch).ok().map(Ok);
            }
            let reply = calls
                .call(leader, call_about(key, Call::EndOfEpoch(epoch.0)))
                .await
                .ok()?;
            Some(Ok(EpochEnd {
                epoch: LeaderEpoch(reply.epoch),
                end_offset: Offset(reply.end_offset),
            }))
        };
        retry(calls, LEADER_WAIT, attempt).await
    }

    /// Makes the leader drop the share-partition, so that it reads the state again. Call it after the state was reset or
    /// deleted. A partition without a leader needs nothing, because its next leader reads the state anyway.
    ///
    /// The call may arrive after another attempt has succeeded and the members have returned. So the leader keeps a state
    /// with `current_epoch` or a higher one. Dropping it would deliver the acquired records again without counting (SHR-3).
    ///
    /// # Errors
    /// COORDINATOR_NOT_AVAILABLE if the leader doesn't answer.
    pub(crate) async fn forget(&self, key: &SharePartitionKey, current_epoch: i32) -> Result<(), ErrorCode> {
        let calls = &self.state.calls;
        let current_state_epoch = Some(current_epoch);
        let attempt = || async move {
            let topic = self.topic_of(key);
            let leader = topic.as_ref();
            let leader = leader.and_then(|topic| calls.leadership(topic.as_str(), key.partition.partition));
            // This broker may still hold the share-partition of an earlier leadership.
            self.forget_here(key, current_state_epoch);
            match leader {
                Some(leader) if leader.leader.is_some() && !calls.is_local(leader) => {
                    let call = ShareCall {
                        current_state_epoch,
                        ..call_about(key, Call::Forget(NoArguments {}))
                    };
                    calls.call(leader, call).await.ok().map(|_| Ok(()))
                }
                _ => Some(Ok(())),
            }
        };
        retry(calls, LEADER_WAIT, attempt).await
    }

    /// Asks the leader once to load the share-partition. A failure is left to the next call.
    pub(super) async fn load(&self, key: &SharePartitionKey) {
        let (calls, topic) = (&self.state.calls, self.topic_of(key));
        let leader = topic.as_ref();
        match leader.and_then(|topic| calls.leadership(topic.as_str(), key.partition.partition)) {
            Some(leader) if calls.is_local(leader) => self.load_here(key),
            Some(leader) => {
                let call = call_about(key, Call::Load(NoArguments {}));
                let _ = timeout(LEADER_WAIT, calls.call(leader, call)).await;
            }
            None => {}
        }
    }

    async fn describe(&self, key: &SharePartitionKey) -> Result<ShareWindow, ErrorCode> {
        let calls = &self.state.calls;
        let attempt = || async move {
            let Some(topic) = self.topic_of(key) else {
                return Some(Err(ErrorCode::UnknownTopicOrPartition));
            };
            let leader = calls.leadership(topic.as_str(), key.partition.partition)?;
            if calls.is_local(leader) {
                return self.describe_here(key).ok().map(Ok);
            }
            let call = call_about(key, Call::DescribeWindow(NoArguments {}));
            let reply = calls.call(leader, call).await.ok()?;
            Some(ShareWindow::decode(&reply.window).ok_or(ErrorCode::UnknownServerError))
        };
        retry(calls, LEADER_WAIT, attempt).await
    }

    pub(super) fn describe_here(&self, key: &SharePartitionKey) -> Result<ShareWindow, ErrorCode> {
        let end_offset = self.partitions.log_end(&key.group_id, key.partition)?;
        let window = self.partitions.describe(&key.group_id, key.partition);
        let ranges = window.iter().flat_map(|window| &window.ranges).map(in_flight);
        Ok(ShareWindow {
            end_offset,
            ranges: ranges.collect(),
            order: window.as_ref().and_then(|window| window.order.as_ref()).map(order_of),
        })
    }

    pub(super) fn load_here(&self, key: &SharePartitionKey) {
        self.partitions.load(&key.group_id, key.partition);
    }

    pub(super) fn forget_here(&self, key: &SharePartitionKey, current_epoch: Option<i32>) {
        self.partitions.unload(&key.group_id, key.partition, current_epoch);
    }

    fn topic_of(&self, key: &SharePartitionKey) -> Option<TopicName> {
        let image = self.state.shared.image.load();
        let topic = image.topic_by_id(key.partition.topic_id)?;
        Some(topic.name.clone())
    }
}

fn order_of(order: &OrderDescription) -> WindowOrder {
    let blockers = order.blockers.iter().map(|blocker| Blocker {
        record: in_flight(&blocker.record),
        waiting: blocker.waiting,
        waited_ms: blocker.waited_ms,
    });
    WindowOrder {
        unfinished: order.unfinished,
        handover_left_ms: order.handover_left_ms,
        blockers: blockers.collect(),
    }
}

fn in_flight(range: &RangeDescription) -> InFlightRange {
    let time_left = range.time_left.unwrap_or_default();
    InFlightRange {
        first_offset: range.first,
        last_offset: range.last,
        state: match range.state {
            RecordState::Available if time_left.is_zero() => InFlightState::Available,
            RecordState::Available => InFlightState::Delayed,
            RecordState::Acquired => InFlightState::Acquired,
            RecordState::Acknowledged => InFlightState::Acknowledged,
            RecordState::Archiving => InFlightState::Archiving,
            RecordState::Archived => InFlightState::Archived,
        },
        delivery_count: range.delivery_count,
        member_id: range.member.as_deref().unwrap_or_default().to_owned(),
        time_left_ms: time_left.as_millis().try_into().unwrap_or(i64::MAX),
    }
}
