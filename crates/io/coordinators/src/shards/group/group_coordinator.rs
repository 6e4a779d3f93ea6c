//! The coordinator of groups and committed offsets.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use config::ServerConfig;
use coordinator::{
    AssignorKind, ClusterView, CommittedTopic, GroupConfig, GroupProgress, GroupRequest, GroupResponse, GroupShard,
    ListGroupsRequest, OffsetCommitRequest, OffsetCommitResponse,
};
use metadata::{ImageDelta, MetadataImage};
use partition::VerificationGuard;
use partition::producer_state::ProducerEntry;
use records::NO_SEQUENCE;
use replicas::{ImageListener, KafkaError, OFFSETS_TOPIC, ReplicaManager};
use tokio::sync::watch;
use types::{ErrorCode, LeaderEpoch, PartitionIndex, ProducerIdAndEpoch, TransactionMarker, TransactionVersion};

use super::streams_config::streams_config;
use crate::metrics::CoordinatorMetrics;
use crate::shards::coordinator_kind::CoordinatorKind;
use crate::shards::coordinator_runtime::CoordinatorRuntime;
use crate::shards::image_view::ImageView;
use crate::shards::shard_gate::ShardGate;
use crate::shards::shard_handle::Write;
use crate::shards::shard_log::InTransaction;
use crate::shards::shard_metrics::LoadMetrics;

/// The group coordinator's `CoordinatorKind`, which holds the settings and metrics for its shards.
#[derive(Debug)]
pub(super) struct GroupKind {
    pub(super) config: GroupConfig,
    /// `offsets.commit.timeout.ms`
    pub(super) commit_timeout: Duration,
    /// `klamm.undo.keep.ms` in the broker's file.
    pub(super) file_undo_keep_ms: Option<i64>,
    pub(super) metrics: LoadMetrics,
    /// Receives the share groups whose state must be deleted.
    pub(super) share_deletions: watch::Sender<BTreeSet<String>>,
}

impl CoordinatorKind for GroupKind {
    type Shard = GroupShard;

    const TOPIC: &'static str = OFFSETS_TOPIC;

    fn new_shard(&self, _leader_epoch: LeaderEpoch) -> GroupShard {
        GroupShard::new(self.config)
    }

    fn cluster(image: &ImageView) -> &(dyn ClusterView + 'static) {
        image
    }

    fn first_view(&self) -> ImageView {
        ImageView {
            file_undo_keep_ms: self.file_undo_keep_ms,
            ..ImageView::default()
        }
    }

    /// The listener hears of a deletion too late: a commit for a new topic of that name may replace the offset first.
    fn deleted_between(older: &MetadataImage, newer: &MetadataImage) -> Vec<CommittedTopic> {
        if newer.has_same_kept_topics(older) {
            return Vec::new();
        }
        // An undelete counts, too: the successor gets the offsets before any member can ask for them.
        let changed = newer.kept_topics_that_may_differ(older).filter(|kept| {
            older
                .kept_topic(kept.id())
                .is_none_or(|before| before.is_undeleted != kept.is_undeleted)
        });
        changed.map(|kept| CommittedTopic::Id(kept.id())).collect()
    }

    fn commit_timeout(&self) -> Duration {
        self.commit_timeout
    }

    fn on_committed(&self, _partition: PartitionIndex, shard: &mut GroupShard) {
        for group_id in shard.share_groups_deleting_state() {
            self.share_deletions
                .send_if_modified(|groups| groups.insert(group_id.to_owned()));
        }
    }

    fn listed_bytes(response: &GroupResponse) -> usize {
        crate::shards::listed_replies::of_groups(response)
    }

    fn is_scrape(request: &GroupRequest) -> bool {
        matches!(request, GroupRequest::GroupProgress(()))
    }

    fn metrics(&self) -> LoadMetrics {
        self.metrics.clone()
    }
}

/// Coordinates the groups whose `__consumer_offsets` partition this broker leads.
///
/// Each broker has one instance. As an [`ImageListener`], it is notified of new metadata after the replicas have
/// applied it.
#[derive(Debug)]
pub struct GroupCoordinator {
    pub(super) runtime: CoordinatorRuntime<GroupKind>,
    file_undo_keep_ms: Option<i64>,
    share_deletions: watch::Sender<BTreeSet<String>>,
}

impl GroupCoordinator {
    /// Creates the coordinator. It loads its groups when the first metadata image arrives.
    #[must_use]
    pub fn new(replicas: Arc<ReplicaManager>, config: &ServerConfig, metrics: &CoordinatorMetrics) -> Arc<Self> {
        let share_deletions = watch::Sender::new(BTreeSet::new());
        let file_undo_keep_ms = config.defaults.number(metadata::undo::KEEP_MS);
        let kind = GroupKind {
            config: group_config(config),
            commit_timeout: config.groups.offsets_commit_timeout,
            file_undo_keep_ms,
            metrics: metrics.groups.clone(),
            share_deletions: share_deletions.clone(),
        };
        Arc::new(Self {
            runtime: CoordinatorRuntime::new(kind, replicas),
            file_undo_keep_ms,
            share_deletions,
        })
    }

    /// How long offsets are saved before a reset or a deletion.
    pub fn undo_keep_ms(&self, image: &MetadataImage) -> i64 {
        image.undo_keep_ms(self.file_undo_keep_ms)
    }

    /// The share groups whose state must be deleted, as the shards have reported them.
    pub fn share_deletions(&self) -> &watch::Sender<BTreeSet<String>> {
        &self.share_deletions
    }

    /// Sends a request to the shard of a group and waits for its response, which may take as long as a rebalance.
    ///
    /// # Errors
    /// NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE.
    pub async fn ask(&self, group_id: &str, request: GroupRequest) -> Result<GroupResponse, ErrorCode> {
        self.ask_partition(self.partition_of(group_id)?, request).await
    }

    /// Like [`Self::ask`], for a listing. The answer counts towards `room`.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn read(
        &self,
        group_id: &str,
        request: GroupRequest,
        room: &replicas::ResponseRoom,
    ) -> Result<GroupResponse, ErrorCode> {
        self.ask_to_write(self.partition_of(group_id)?, request, Write::Listing(room.clone()))
            .await
    }

    /// Commits offsets. `turn` is dropped as soon as no later request can overtake this one.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn commit(
        &self,
        request: OffsetCommitRequest,
        turn: impl Send,
    ) -> Result<OffsetCommitResponse, ErrorCode> {
        let partition = self.partition_of(&request.group_id)?;
        match self
            .runtime
            .ask_in_turn(partition, GroupRequest::OffsetCommit(request), turn)
            .await?
        {
            GroupResponse::OffsetCommit(response) => Ok(response),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// The lock for creating `__consumer_offsets`.
    pub fn creation(&self) -> &tokio::sync::Mutex<()> {
        self.runtime.creation()
    }

    /// Pauses this coordinator's shards for a restore point.
    pub fn gate(&self) -> &ShardGate {
        &self.runtime.gate
    }

    /// The partition of `__consumer_offsets` that holds a group.
    ///
    /// # Errors
    /// NOT_COORDINATOR while the topic doesn't exist.
    pub fn partition_of(&self, group_id: &str) -> Result<PartitionIndex, ErrorCode> {
        self.runtime.partition_of(group_id)
    }

    /// Sends a request to the shard of one partition.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn ask_partition(
        &self,
        partition: PartitionIndex,
        request: GroupRequest,
    ) -> Result<GroupResponse, ErrorCode> {
        self.ask_to_write(partition, request, Write::Records).await
    }

    async fn ask_to_write(
        &self,
        partition: PartitionIndex,
        request: GroupRequest,
        write: Write,
    ) -> Result<GroupResponse, ErrorCode> {
        if matches!(
            request,
            GroupRequest::OffsetFetch(_) | GroupRequest::StreamsGroupHeartbeat(_)
        ) {
            // Boxed, so that other requests keep a small future.
            return Box::pin(self.runtime.ask_behind_barrier(partition, request, write)).await;
        }
        self.runtime.ask_to_write(partition, request, write).await
    }

    /// Sends a request to the shard of one partition, if that is still in this leader epoch.
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn ask_in_epoch(
        &self,
        partition: PartitionIndex,
        epoch: LeaderEpoch,
        request: GroupRequest,
    ) -> Result<GroupResponse, ErrorCode> {
        self.runtime
            .ask_in_epoch(partition, epoch, request, Write::Records)
            .await
    }

    /// Creates the verification guard (KIP-890) for a transactional offset commit. Returns `None` if the transaction is
    /// already open in the group's `__consumer_offsets` partition.
    ///
    /// # Errors
    /// NOT_COORDINATOR, or INVALID_PRODUCER_EPOCH for a fenced producer.
    pub fn begin_verification(
        &self,
        partition: PartitionIndex,
        producer: ProducerIdAndEpoch,
        version: TransactionVersion,
    ) -> Result<Option<VerificationGuard>, ErrorCode> {
        let partition = self.runtime.led_partition(partition).ok_or(ErrorCode::NotCoordinator)?;
        let guard = partition.begin_verification(producer, NO_SEQUENCE, version);
        guard.map_err(|error| match error.code() {
            ErrorCode::NotLeaderOrFollower => ErrorCode::NotCoordinator,
            code => code,
        })
    }

    /// Commits offsets in a transaction. `guard` comes from [`Self::begin_verification`].
    ///
    /// # Errors
    /// As [`Self::ask`].
    pub async fn commit_in_transaction(
        &self,
        partition: PartitionIndex,
        producer: ProducerIdAndEpoch,
        guard: Option<VerificationGuard>,
        request: OffsetCommitRequest,
    ) -> Result<OffsetCommitResponse, ErrorCode> {
        let request = GroupRequest::TxnOffsetCommit(request);
        let write = Write::RecordsIn(InTransaction { producer, guard });
        match self.runtime.ask_to_write(partition, request, write).await? {
            GroupResponse::TxnOffsetCommit(response) => Ok(response.0),
            _ => Err(ErrorCode::UnknownServerError),
        }
    }

    /// Writes a transaction's commit or abort marker to one `__consumer_offsets` partition, and waits until the marker
    /// is committed.
    ///
    /// # Errors
    /// The marker wasn't written or committed. The error code is one that WriteTxnMarkers may return.
    pub async fn write_marker(&self, partition: PartitionIndex, marker: TransactionMarker) -> Result<(), ErrorCode> {
        self.complete_transaction(partition, Write::Marker(marker)).await
    }

    /// Like [`Self::write_marker`], for a transaction whose marker is lost.
    pub(crate) async fn write_lost_marker(
        &self,
        partition: PartitionIndex,
        open: &ProducerEntry,
        committed: bool,
    ) -> Result<(), ErrorCode> {
        let open = Box::new(open.clone());
        self.complete_transaction(partition, Write::LostMarker { open, committed })
            .await
    }

    async fn complete_transaction(&self, partition: PartitionIndex, marker: Write) -> Result<(), ErrorCode> {
        let request = GroupRequest::CompleteTransaction(());
        let result = match self.runtime.ask_to_write(partition, request, marker).await {
            Ok(GroupResponse::CompleteTransaction(response)) => response.0,
            Ok(_) => Err(ErrorCode::UnknownServerError),
            Err(error) => Err(error),
        };
        result.map_err(|error| match error {
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress => {
                ErrorCode::NotLeaderOrFollower
            }
            _ => error,
        })
    }

    /// The members and offsets of the groups in all loaded shards.
    pub async fn progress(&self) -> Vec<GroupProgress> {
        let mut groups = Vec::new();
        for answer in self.runtime.ask_all(GroupRequest::GroupProgress(())).await {
            if let Ok(GroupResponse::GroupProgress(of_shard)) = answer {
                groups.extend(of_shard.0);
            }
        }
        groups
    }

    /// Lists the groups of every `__consumer_offsets` partition that this broker leads.
    pub async fn list_groups(
        &self,
        request: &ListGroupsRequest,
        room: &replicas::ResponseRoom,
    ) -> Vec<Result<GroupResponse, ErrorCode>> {
        self.runtime
            .write_to_all(GroupRequest::ListGroups(request.clone()), Write::Listing(room.clone()))
            .await
    }
}

impl ImageListener for GroupCoordinator {
    fn on_image(&self, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        self.runtime.on_image(image, delta);
        if !delta.topics_deleted.is_empty() {
            // Offsets without a topic id are removed by name, even if a new topic already has this name. A topic that
            // a rescue has set aside keeps its offsets.
            let is_rescued = |id| delta.topics_set_aside.contains(id);
            let deleted = delta.topics_deleted.iter().filter(|(id, _)| !is_rescued(*id));
            let deleted = deleted.flat_map(|(id, name)| [CommittedTopic::Id(*id), CommittedTopic::Name(name.clone())]);
            let deleted: Vec<CommittedTopic> = deleted.collect();
            self.runtime.on_topics_deleted(&deleted);
        }
    }
}

fn group_config(server: &ServerConfig) -> GroupConfig {
    let config = &server.groups;
    let share_defaults = MetadataImage::default().share_group_settings("", &server.share);
    GroupConfig {
        min_session_timeout_ms: milliseconds(config.min_session_timeout),
        max_session_timeout_ms: milliseconds(config.max_session_timeout),
        initial_rebalance_delay_ms: milliseconds(config.initial_rebalance_delay),
        max_size: i32::try_from(config.max_size).unwrap_or(i32::MAX),
        offsets_retention_ms: i64::try_from(config.offsets_retention.as_millis()).unwrap_or(i64::MAX),
        keeps_readable_offsets: !config.is_offsets_retention_set,
        offsets_retention_check_interval_ms: i64::try_from(config.offsets_retention_check_interval.as_millis())
            .unwrap_or(i64::MAX),
        offset_metadata_max_bytes: i32::try_from(config.offset_metadata_max_bytes).unwrap_or(i32::MAX),
        offset_commit_timeout_ms: milliseconds(config.offsets_commit_timeout),
        consumer_session_timeout_ms: milliseconds(config.consumer_session_timeout),
        consumer_heartbeat_interval_ms: milliseconds(config.consumer_heartbeat_interval),
        consumer_assignment_interval_ms: milliseconds(config.consumer_assignment_interval),
        consumer_max_size: i32::try_from(config.consumer_max_size).unwrap_or(i32::MAX),
        consumer_upgrade: config.consumer_upgrade,
        consumer_downgrade: config.consumer_downgrade,
        consumer_default_assignor: AssignorKind::from_name(config.consumer_default_assignor)
            .unwrap_or(AssignorKind::Uniform),
        share_session_timeout_ms: milliseconds(share_defaults.session_timeout),
        share_max_size: server.share.max_size as usize,
        streams: streams_config(server),
    }
}

/// A timeout as the coordinators and the protocol count it.
pub fn milliseconds(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX)
}
