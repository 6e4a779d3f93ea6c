//! Sends requests to the share coordinator of their share-partition, which may be this broker or another one.

use std::sync::Arc;

use config::ShareStateConfig;
use coordinator::share_state::{
    FreshState, SharePartitionKey, ShareState, ShareStateRequest, ShareStateResponse, StateMarks, StateOperation,
    StateWrite,
};
use coordinators::{CoordinatorMetrics, LeaderCalls, ShareCoordinator, create_topic, retry, setting};
use futures::future::BoxFuture;
use logging::RepeatedWarnings;
use metadata::proto::CreateTopicItem;
use metadata::{ImageDelta, MetadataImage};
use replicas::{BrokerShared, ControllerClient, ImageListener, ReplicaManager, SHARE_STATE_TOPIC};
use rpc::proto::ShareCall;
use tokio::time::{Instant, timeout};
use types::{ErrorCode, LeaderEpoch, Offset, TimestampMs};

use super::messages::{call_about, operation_to_call, state_from_message};

/// The way to the stored states of share-partitions. Holds this broker's share coordinator.
///
/// Each call follows the coordinator's moves, and returns when its result is committed. After
/// `share.coordinator.write.timeout.ms` it fails with COORDINATOR_NOT_AVAILABLE, and may still take effect.
#[derive(Debug)]
pub struct ShareStateClient {
    /// This broker's share coordinator.
    pub coordinator: ShareCoordinator,
    /// The streams for all calls about share groups.
    pub(crate) calls: Arc<LeaderCalls<ShareCall>>,
    pub(crate) shared: Arc<BrokerShared>,
    pub(crate) controllers: Arc<ControllerClient>,
    config: ShareStateConfig,
    warnings: RepeatedWarnings,
}

impl ShareStateClient {
    /// Creates the coordinator, too.
    pub fn new(
        config: ShareStateConfig,
        replicas: &Arc<ReplicaManager>,
        controllers: &Arc<ControllerClient>,
        calls: LeaderCalls<ShareCall>,
        metrics: &CoordinatorMetrics,
    ) -> Arc<Self> {
        Arc::new(Self {
            coordinator: ShareCoordinator::new(replicas, config, metrics),
            calls: Arc::new(calls),
            shared: Arc::clone(replicas.shared()),
            controllers: Arc::clone(controllers),
            config,
            warnings: RepeatedWarnings::default(),
        })
    }

    /// Returns the state to the partition's leader, and fences earlier leaders. `None`: there is no state.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH if a later leader has read the state.
    pub async fn read(&self, key: &SharePartitionKey, leader_epoch: LeaderEpoch) -> ShareStateResponse {
        self.ask(key, StateOperation::Read(leader_epoch)).await
    }

    /// Stores a change by the leader that has read the state last.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH, or FENCED_STATE_EPOCH if the state was reset or deleted since that read.
    pub async fn write(&self, key: &SharePartitionKey, write: StateWrite) -> Result<(), ErrorCode> {
        self.ask(key, StateOperation::Write(write)).await.map(drop)
    }

    /// Forgets the records from the start offset of `cut` on. It fails as [`Self::write`] does.
    pub(crate) async fn cut(&self, key: &SharePartitionKey, cut: StateWrite) -> Result<(), ErrorCode> {
        self.ask(key, StateOperation::Cut(cut)).await.map(drop)
    }

    /// Stores that no member holds a record of this tenure or an earlier one. A fenced leader may call it.
    pub async fn close(&self, key: &SharePartitionKey, tenure: i64) -> Result<(), ErrorCode> {
        self.ask(key, StateOperation::Close(tenure)).await.map(drop)
    }

    /// The marks of a change that a client causes now.
    pub(crate) fn marks(&self, key: &SharePartitionKey, log_epoch: Option<LeaderEpoch>) -> StateMarks {
        let image = self.shared.image.load();
        let mirrored = image
            .mirror_topic(key.partition.topic_id)
            .filter(|topic| !topic.is_stopped());
        let changed_in_mirror = mirrored.map(|topic| TimestampMs(topic.started_ms));
        StateMarks {
            log_epoch,
            changed_in_mirror,
            ..StateMarks::default()
        }
    }

    /// Makes the state unless there is one. Returns the state epoch that is stored then.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_OR_PARTITION.
    pub async fn create(
        &self,
        key: &SharePartitionKey,
        state_epoch: i32,
        start_offset: Offset,
    ) -> Result<i32, ErrorCode> {
        self.ensure_topic().await?;
        let fresh = FreshState {
            state_epoch,
            start_offset,
            marks: StateMarks::default(),
        };
        let stored = self.ask(key, StateOperation::Create(fresh)).await?;
        Ok(stored.ok_or(ErrorCode::UnknownServerError)?.state_epoch)
    }

    /// Replaces the state, unless it has this state epoch already.
    ///
    /// # Errors
    /// FENCED_STATE_EPOCH if the stored epoch is higher, or UNKNOWN_TOPIC_OR_PARTITION.
    pub async fn reset(
        &self,
        key: &SharePartitionKey,
        state_epoch: i32,
        start_offset: Offset,
        marks: StateMarks,
    ) -> Result<(), ErrorCode> {
        self.ensure_topic().await?;
        let fresh = FreshState {
            state_epoch,
            start_offset,
            marks,
        };
        self.ask(key, StateOperation::Reset(fresh)).await.map(drop)
    }

    /// Deletes the state if there is one, unless its state epoch is above this one.
    pub(crate) async fn delete(&self, key: &SharePartitionKey, state_epoch: i32) -> Result<(), ErrorCode> {
        self.ask(key, StateOperation::Delete(state_epoch)).await.map(drop)
    }

    /// The state without its batches. `None`: there is no state.
    pub async fn summary(&self, key: &SharePartitionKey) -> Result<Option<ShareState>, ErrorCode> {
        self.ask(key, StateOperation::Summarize).await
    }

    /// Creates `__share_group_state` if it is missing, and waits until this broker's metadata has it.
    pub fn ensure_topic(&self) -> BoxFuture<'_, Result<(), ErrorCode>> {
        Box::pin(async move {
            if self.has_topic() {
                return Ok(());
            }
            let created = timeout(self.config.write_timeout, async {
                let _turn = self.coordinator.creation().lock().await;
                if !self.has_topic() {
                    create_topic(&self.controllers, state_topic(&self.config)).await?;
                }
                let _ = self.calls.image_changes().wait_for(|()| self.has_topic()).await;
                Ok::<(), String>(())
            });
            let Err(reason) = created.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)? else {
                return Ok(());
            };
            let brokers = self.shared.image.load().brokers().count();
            if (brokers as i64) < i64::from(self.config.topic_replication_factor) {
                let advice = "start more brokers or lower share.coordinator.state.topic.replication.factor";
                self.shared
                    .note_refused_topic(SHARE_STATE_TOPIC, &format!("{reason}; {advice}"));
            }
            if self.warnings.is_due(&reason, Instant::now()) {
                tracing::warn!(
                    topic = SHARE_STATE_TOPIC,
                    reason,
                    share.coordinator.state.topic.replication.factor = self.config.topic_replication_factor,
                    "failed to create a topic that share groups are waiting for"
                );
            }
            Err(ErrorCode::CoordinatorNotAvailable)
        })
    }

    /// Passes another broker's request to this broker's coordinator.
    pub(crate) async fn ask_here(&self, key: SharePartitionKey, operation: StateOperation) -> ShareStateResponse {
        let shard = self.coordinator.partition_of(&key)?;
        self.coordinator.ask(shard, ShareStateRequest { key, operation }).await
    }

    fn has_topic(&self) -> bool {
        self.shared.image.load().topic(SHARE_STATE_TOPIC).is_some()
    }

    pub(super) async fn ask(&self, key: &SharePartitionKey, operation: StateOperation) -> ShareStateResponse {
        let operation = &operation;
        let attempt = || async move {
            let response = self.attempt(key, operation).await;
            let is_passing = response.as_ref().is_err_and(|error| self.may_pass(key, *error));
            (!is_passing).then_some(response)
        };
        retry(&self.calls, self.config.write_timeout, attempt).await
    }

    async fn attempt(&self, key: &SharePartitionKey, operation: &StateOperation) -> ShareStateResponse {
        let Ok(shard) = self.coordinator.partition_of(key) else {
            // Without the topic there are no states.
            return match operation {
                StateOperation::Read(_) | StateOperation::Delete(_) | StateOperation::Summarize => Ok(None),
                StateOperation::Write(_) | StateOperation::Cut(_) | StateOperation::Close(_) => {
                    Err(ErrorCode::FencedStateEpoch)
                }
                StateOperation::Create(_) | StateOperation::Inherit(_) | StateOperation::Reset(_) => {
                    Err(ErrorCode::NotCoordinator)
                }
            };
        };
        let coordinator = self.calls.leadership(SHARE_STATE_TOPIC, shard);
        let coordinator = coordinator.ok_or(ErrorCode::NotCoordinator)?;
        if self.calls.is_local(coordinator) {
            let (key, operation) = (key.clone(), operation.clone());
            return self.coordinator.ask(shard, ShareStateRequest { key, operation }).await;
        }
        let call = call_about(key, operation_to_call(operation));
        let reply = self.calls.call(coordinator, call).await?;
        Ok(reply.state.as_ref().map(state_from_message))
    }

    /// Whether a later attempt may succeed. The coordinator's metadata may be behind this broker's, so it may lack the
    /// cluster's level or the partition.
    fn may_pass(&self, key: &SharePartitionKey, error: ErrorCode) -> bool {
        match error {
            ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NetworkException
            | ErrorCode::UnsupportedVersion => true,
            ErrorCode::UnknownTopicOrPartition => self.shared.image.load().partition(key.partition).is_some(),
            _ => false,
        }
    }
}

impl ImageListener for ShareStateClient {
    fn on_image(&self, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        self.coordinator.on_image(image, delta);
        self.calls.on_image();
    }
}

/// The request that creates `__share_group_state`, with the settings of KIP-932.
pub fn state_topic(config: &ShareStateConfig) -> CreateTopicItem {
    CreateTopicItem {
        name: SHARE_STATE_TOPIC.to_owned(),
        partitions: config.topic_num_partitions,
        replication_factor: config.topic_replication_factor.into(),
        assignments: Vec::new(),
        configs: vec![
            setting("cleanup.policy", "delete"),
            setting("compression.type", "producer"),
            setting("min.insync.replicas", config.topic_min_isr),
            setting("retention.ms", -1),
            setting("segment.bytes", config.topic_segment_bytes),
        ],
        wait_for_replication: true,
    }
}
