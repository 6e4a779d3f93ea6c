//! Handles the transaction RPCs of other brokers, as the transaction coordinator or as a partition's leader.

use std::time::Duration;

use async_trait::async_trait;
use coordinator::transaction::{AddPartitions, OpenInLog, ProducerOperation, TransactionResponse, TransactionResult};
use metadata::record::uuid_from;
use replicas::{KafkaError, OFFSETS_TOPIC};
use rpc::proto::transaction_call::Call;
use rpc::proto::{FoundResult, NamedPartition, TransactionCall, TransactionReply};
use rpc::{Link, TransactionService};
use tokio::time::timeout;
use types::{
    ErrorCode, LeaderEpoch, MarkerAttempt, Offset, PartitionIndex, ProducerIdAndEpoch, TopicId, TopicIdPartition,
    TopicPartition, TransactionMarker, TransactionVersion,
};

use super::TransactionCalls;
use super::calls::{CallResult, from_message, topic_id_of};

/// How long the leader waits for the in-sync replicas to acknowledge a transaction marker.
const MARKER_TIMEOUT: Duration = Duration::from_secs(5);

#[async_trait]
impl TransactionService for TransactionCalls {
    async fn calls(&self, link: Link<TransactionReply, TransactionCall>) {
        self.leaders.serve(link, |call| self.answer(call)).await;
    }
}

impl TransactionCalls {
    /// Answers one call of this broker or of another one.
    pub async fn answer(&self, call: TransactionCall) -> Result<TransactionReply, ErrorCode> {
        let epoch = call.producer_epoch.try_into().map_err(|_| ErrorCode::InvalidRequest)?;
        let producer = ProducerIdAndEpoch::new(call.producer_id, epoch);
        let version = TransactionVersion::v2_if(call.second_protocol);
        let mut reply = TransactionReply::default();
        match call.call.ok_or(ErrorCode::UnsupportedVersion)? {
            Call::Enlist(enlist) => {
                // The topic ids must match this broker's metadata, because a marker is sent to a topic's
                // name. With stale metadata, this broker would send the marker to a deleted topic of the same name.
                let is_known = |named: &NamedPartition| topic_id_of(named) == self.topic_id(&named.topic);
                if !enlist.partitions.iter().all(is_known) {
                    return Err(ErrorCode::CoordinatorNotAvailable);
                }
                let request = AddPartitions {
                    connection: None,
                    producer,
                    partitions: enlist.partitions.iter().map(from_message).collect(),
                    topic_ids: enlist.partitions.iter().filter_map(topic_id_of).collect(),
                    version,
                };
                let missing = self
                    .add_here(&enlist.transactional_id, request, !call.second_protocol)
                    .await?;
                reply.missing = missing.iter().map(|partition| self.to_message(partition)).collect();
            }
            Call::WriteMarker(write) => {
                let named = write.partition.ok_or(ErrorCode::InvalidRequest)?;
                let marker = TransactionMarker {
                    producer,
                    committed: write.committed,
                    coordinator_epoch: write.coordinator_epoch,
                    version,
                    attempt: write.prepared_at.map(|offset| MarkerAttempt {
                        prepared_at: Offset(offset),
                        retries: write.retries,
                    }),
                };
                let leader_epoch = Some(LeaderEpoch(write.leader_epoch));
                self.end_revived_before(&marker, &named, write.is_tracked).await?;
                self.write_marker_by_id(topic_id_of(&named), PartitionIndex(named.index), marker, leader_epoch)
                    .await?;
            }
            Call::FindResult(find) => {
                let former = find.former_topics.iter().filter_map(|id| uuid_from(id).ok());
                let open = OpenInLog {
                    producer,
                    partition: from_message(&find.partition.ok_or(ErrorCode::InvalidRequest)?),
                    former_topics: former.map(TopicId).collect(),
                };
                let found = self.coordinator.find_result(PartitionIndex(find.shard), open);
                reply.found = found.await?.map(|result| FoundResult {
                    ended: matches!(result, TransactionResult::Committed | TransactionResult::Ended),
                    is_tracked: result == TransactionResult::Tracked,
                    committed: result == TransactionResult::Committed,
                });
            }
        }
        Ok(reply)
    }

    /// Asks this broker's transaction coordinator to add partitions to a transaction, or only to verify them.
    pub async fn add_here(&self, transactional_id: &str, request: AddPartitions, verify_only: bool) -> CallResult {
        let operation = if verify_only {
            ProducerOperation::Verify(request)
        } else {
            ProducerOperation::Add(request)
        };
        match self.coordinator.decide(transactional_id, operation, None).await? {
            TransactionResponse::Missing(missing) => Ok(missing),
            _ => Ok(Vec::new()),
        }
    }

    /// Writes a transaction marker that an operator has requested. It aborts only a transaction that hangs (LOST-5).
    pub async fn write_marker(&self, to: &TopicPartition, marker: TransactionMarker) -> Result<(), ErrorCode> {
        let topic_id = self.topic_id(to.topic.as_str());
        if let Some(topic_id) = topic_id.filter(|_| !marker.committed) {
            let id = TopicIdPartition {
                topic_id,
                partition: to.partition,
            };
            Box::pin(self.check_hangs(id, &marker)).await?;
        }
        self.write_marker_by_id(topic_id, to.partition, marker, None).await
    }

    /// Appends a marker to a partition that this broker leads, and waits until it is committed.
    async fn write_marker_by_id(
        &self,
        topic_id: Option<TopicId>,
        index: PartitionIndex,
        marker: TransactionMarker,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<(), ErrorCode> {
        let hosted = topic_id.and_then(|topic_id| {
            self.replicas.partition(TopicIdPartition {
                topic_id,
                partition: index,
            })
        });
        let partition = hosted.ok_or(ErrorCode::UnknownTopicOrPartition)?;
        if marker.producer.id.0 < 0 {
            return Err(ErrorCode::InvalidProducerIdMapping);
        }
        if partition.topic().as_str() == OFFSETS_TOPIC {
            if leader_epoch.is_some_and(|epoch| epoch != partition.status().leader_epoch) {
                return Err(ErrorCode::NotLeaderOrFollower);
            }
            return self.groups.write_marker(index, marker).await;
        }
        let appended = partition
            .append_marker(&marker, leader_epoch)
            .map_err(|error| error.code())?;
        timeout(MARKER_TIMEOUT, appended.committed())
            .await
            .unwrap_or(Err(ErrorCode::RequestTimedOut))
    }
}
