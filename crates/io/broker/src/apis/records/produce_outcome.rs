//! The state of one partition's batch in a Produce request, and the partition's part of the response.

use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use replicas::{Appended, Partition, ReplicaManager};
use tokio::time::{Instant, timeout_at};
use types::{BrokerId, ErrorCode, LeaderEpoch, PartitionIndex, TimestampMs, TopicIdPartition, TopicPartition};
use wire::messages::produce_response::{BatchIndexAndErrorMessage, LeaderIdAndEpoch, PartitionProduceResponse};

use super::produce_checks::{BatchCheck, Checked};
use super::produce_failure::Failure;
use super::produce_in_transaction::FirstBatch;
use crate::apis::exchange::text;
use crate::clients::SharedTimer;

/// From this version on, the response lists the invalid records and their errors (KIP-467).
pub(super) const RECORD_ERRORS_SINCE: i16 = 8;
/// A batch that has waited this long for replication begins to check whether its leader is stranded (STALL-1).
const FIRST_CHECK: Duration = Duration::from_millis(300);
/// The interval of the further checks.
const NEXT_CHECK: Duration = Duration::from_millis(100);

/// One partition of the request, with the results so far.
pub(super) struct ProducedPartition {
    pub(super) index: PartitionIndex,
    /// `None` if the topic is unknown.
    pub(super) id: Option<TopicIdPartition>,
    pub(super) outcome: Result<BatchPosition, Failure>,
    /// The batch, while it waits for its check, for the transaction coordinator or for replication.
    pub(super) taken: Option<Taken>,
}

/// A batch that isn't refused so far.
pub(super) enum Taken {
    Appended(Appended),
    /// It waits for a thread that checks it.
    Unchecked(Box<(Target, BatchCheck)>),
    /// It waits for the min ISR, for the schema registry, or for a thread that reads it by its schemas.
    Held(Box<(Target, Checked)>),
    /// It waits for the transaction coordinator.
    Waiting(Box<FirstBatch>),
}

/// The position of the appended batch, as the response reports it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct BatchPosition {
    base_offset: i64,
    log_append_time: Option<TimestampMs>,
    log_start_offset: i64,
}

/// The partition for which a batch is meant, and the size in which the batch came.
pub(super) struct Target {
    pub(super) name: TopicPartition,
    pub(super) partition: Arc<Partition>,
    /// The batch's size in the request. As in Kafka, the metrics count this size and not the stored one.
    pub(super) sent_bytes: usize,
}

impl ProducedPartition {
    pub(super) fn new(index: PartitionIndex, id: Option<TopicIdPartition>, taken: Result<Taken, Failure>) -> Self {
        let outcome = match &taken {
            Ok(Taken::Appended(done)) => Ok(BatchPosition {
                base_offset: done.base_offset.0,
                log_append_time: done.log_append_time,
                log_start_offset: done.log_start_offset.0,
            }),
            Ok(Taken::Unchecked(_) | Taken::Held(_)) => {
                Err(Failure::new(ErrorCode::RequestTimedOut, "the batch wasn't checked"))
            }
            Ok(Taken::Waiting(_)) => Err(Failure::new(
                ErrorCode::RequestTimedOut,
                "the coordinator hasn't answered",
            )),
            Err(failure) => Err(failure.clone()),
        };
        Self {
            index,
            id,
            outcome,
            taken: taken.ok(),
        }
    }

    /// Whether this broker is the partition's stranded leader (STALL-1).
    pub(super) fn is_stranded(&self, replicas: &ReplicaManager) -> bool {
        let partition = self.id.and_then(|id| replicas.partition(id));
        partition.is_some_and(|partition| partition.is_stranded())
    }

    /// Waits until the batch is committed, if the request has acks=all. On a stranded leader the wait times out early.
    /// That error tells the producer that the batch may still be committed.
    pub(super) async fn commit(&mut self, replicas: &ReplicaManager, timer: &SharedTimer, waiting: Range<Instant>) {
        let Some(Taken::Appended(appended)) = self.taken.take() else {
            if let Err(Failure {
                gap_in: Some(epoch), ..
            }) = self.outcome
            {
                // Boxed, so that other requests keep a small future.
                Box::pin(self.confirm_gap(replicas, epoch, waiting.end)).await;
            }
            return;
        };
        let mut committed = pin!(appended.committed());
        let (mut check, deadline) = (waiting.start + FIRST_CHECK, waiting.end);
        let outcome = loop {
            match timer.timeout_at(check.min(deadline), &mut committed).await {
                None if check < deadline && !self.is_stranded(replicas) => check = Instant::now() + NEXT_CHECK,
                outcome => break outcome,
            }
        };
        let failure = match outcome {
            Some(Ok(())) => return,
            Some(Err(error)) => Failure::new(error, "the leadership ended before the batch was committed"),
            None => Failure::new(ErrorCode::RequestTimedOut, "the batch was not replicated in time"),
        };
        self.outcome = Err(failure);
    }

    /// Holds a refusal for a gap in the sequence until this leader has passed the read barrier. After a deposed leader's
    /// refusal, the producer would take a new epoch, and send records again that the successor already has.
    async fn confirm_gap(&mut self, replicas: &ReplicaManager, epoch: LeaderEpoch, deadline: Instant) {
        let is_policy = matches!(&self.outcome, Err(failure) if failure.error == ErrorCode::PolicyViolation);
        let is_confirmed = match self.id.and_then(|id| replicas.partition(id)) {
            Some(partition) => tokio::select! {
                biased;
                passes = timeout_at(deadline, async {
                    partition.read_barrier(epoch).await && (!is_policy || partition.all_committed(epoch).await)
                }) => passes == Ok(true),
                () = replicas.shared().lease.over() => false,
            },
            None => false,
        };
        if !is_confirmed {
            let why = "this broker may no longer lead the partition";
            self.outcome = Err(Failure::new(ErrorCode::NotLeaderOrFollower, why));
        }
    }

    pub(super) fn answer(self, version: i16, leader: Option<(BrokerId, LeaderEpoch)>) -> PartitionProduceResponse {
        let mut answer = PartitionProduceResponse::default().with_index(self.index.0);
        if let Some((leader, epoch)) = leader {
            let current = LeaderIdAndEpoch::default()
                .with_leader_id(leader.0.into())
                .with_leader_epoch(epoch.0);
            answer = answer.with_current_leader(current);
        }
        let failure = match self.outcome {
            Ok(place) => {
                let answer = answer
                    .with_base_offset(place.base_offset)
                    .with_log_append_time_ms(place.log_append_time.map_or(-1, |time| time.0));
                return if version >= 5 {
                    answer.with_log_start_offset(place.log_start_offset)
                } else {
                    answer
                };
            }
            Err(failure) => failure,
        };
        let mut answer = answer
            .with_error_code(failure.error.code())
            .with_base_offset(-1)
            .with_log_append_time_ms(-1);
        if version >= 5 {
            answer = answer.with_log_start_offset(failure.log_start_offset);
        }
        if version >= RECORD_ERRORS_SINCE {
            let at_fault = failure.records.iter().map(|(record, message)| {
                BatchIndexAndErrorMessage::default()
                    .with_batch_index(i32::try_from(*record).unwrap_or(i32::MAX))
                    .with_batch_index_error_message(Some(text(message)))
            });
            answer = answer
                .with_record_errors(at_fault.collect())
                .with_error_message(Some(text(&failure.message)));
        }
        answer
    }
}

/// Counts a batch in its topic's metrics, once it is appended or refused. A refusal for its sequence gets the leader epoch.
pub(super) fn counted(partition: &Partition, mut taken: Result<Taken, Failure>) -> Result<Taken, Failure> {
    match &mut taken {
        Ok(Taken::Appended(_)) => partition.traffic().on_produce(ErrorCode::None),
        Ok(Taken::Unchecked(_) | Taken::Held(_) | Taken::Waiting(_)) => {}
        Err(failure) => {
            partition.traffic().on_produce(failure.error);
            failure.note_gap(partition);
        }
    }
    taken
}
