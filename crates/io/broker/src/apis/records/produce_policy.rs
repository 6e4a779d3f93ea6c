//! Refuses the producers of topics whose policy has reached its bytes (POLICY-2).
//!
//! The error is final, so an idempotent producer then takes a new epoch and renumbers its open batches. A batch that the
//! log already has would be written twice, or be reported as failed. So a retry still gets its first answer. A refusal
//! waits until the earlier batches are committed, and until this broker has proved that it still leads.
//!
//! Transaction markers, dead letters and mirrors don't pass here. Tombstones free space, so they are accepted
//! up to twice the limit.

use metadata::MetadataImage;
use partition::Acks;
use replicas::AppendError;
use types::ErrorCode;

use super::produce_checks::Checked;
use super::produce_failure::Failure;
use super::produce_outcome::{Taken, Target};

/// The error for a batch that the log doesn't have yet, if a policy refuses it.
#[inline]
pub(super) fn refusal(image: &MetadataImage, topic: &str, checked: &Checked) -> Option<Failure> {
    let policy = image.full_policy_of(topic, checked.only_deletes)?;
    Some(Failure::new(ErrorCode::PolicyViolation, &policy.refusal()))
}

/// Answers a batch that has a [`refusal`].
pub(super) fn refuse(target: &Target, checked: Checked, acks: Acks, refusal: Failure) -> Result<Taken, Failure> {
    let is_idempotent = checked.batch.header.has_producer_id();
    let epoch = target.partition.status().leader_epoch;
    match target.partition.find_duplicate(checked.batch, acks) {
        Ok(appended) => Ok(Taken::Appended(appended)),
        Err(AppendError::NoDuplicate) => Err(Failure {
            gap_in: is_idempotent.then_some(epoch),
            ..refusal
        }),
        Err(other) => Err(other.into()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use metadata::proto::{Policy, PolicyFullness, RemovePolicy};
    use records::{BatchBuilder, NewRecord};
    use replicas::Partition;
    use types::{ProducerEpoch, ProducerId, TimestampMs};
    use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};
    use wire::messages::{ProduceRequest, TopicName};

    use super::super::stranded_tests::{commit_isr, leader};
    use super::*;
    use crate::apis::exchange::text;
    use crate::apis::fixture::LoneBroker;

    /// Sends one record, of an idempotent producer if it has a sequence.
    async fn produce(lone: &LoneBroker, sequence: Option<i32>, value: Option<&'static str>) -> ErrorCode {
        let mut batch = BatchBuilder::new();
        if let Some(sequence) = sequence {
            batch = batch.producer(ProducerId(1), ProducerEpoch(0), sequence);
        }
        let mut record = NewRecord::new(TimestampMs(1), "k", "v");
        record.value = value.map(Into::into);
        let data = PartitionProduceData::default().with_records(Some(batch.with(record).finish().unwrap()));
        let topic = TopicProduceData::default()
            .with_name(TopicName(text("a")))
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(-1)
            .with_timeout_ms(1_000)
            .with_topic_data(vec![topic]);
        ErrorCode::from_code(lone.ask(12, &request).await.responses[0].partition_responses[0].error_code)
    }

    /// A full policy, and one batch that the follower lacks.
    async fn full() -> (LoneBroker, Arc<Partition>) {
        let (lone, partition) = leader(Duration::from_secs(3_600)).await;
        assert_eq!(produce(&lone, Some(0), Some("v")).await, ErrorCode::RequestTimedOut);
        lone.replay(Policy::default().into()).await;
        let is_full = true;
        lone.replay(
            PolicyFullness {
                is_full,
                ..PolicyFullness::default()
            }
            .into(),
        )
        .await;
        (lone, partition)
    }

    #[tokio::test(start_paused = true)]
    async fn a_retry_gets_its_offset_and_a_refusal_waits_for_the_earlier_batches() {
        let (lone, partition) = full().await;
        assert_eq!(produce(&lone, Some(1), Some("v")).await, ErrorCode::NotLeaderOrFollower);
        assert_eq!(produce(&lone, None, Some("v")).await, ErrorCode::PolicyViolation);
        commit_isr(&partition, 9, &[1]);
        assert_eq!(produce(&lone, Some(0), Some("v")).await, ErrorCode::None);
        assert_eq!(produce(&lone, Some(1), Some("v")).await, ErrorCode::PolicyViolation);
        assert_eq!(partition.status().log_end_offset.0, 1);
        lone.replay(RemovePolicy::default().into()).await;
        assert_eq!(produce(&lone, Some(1), Some("v")).await, ErrorCode::None);
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_compacted_topic_still_takes_tombstones() {
        let (lone, partition) = full().await;
        commit_isr(&partition, 9, &[1]);
        assert_eq!(produce(&lone, None, None).await, ErrorCode::PolicyViolation);
        let mut settings = (*partition.settings()).clone();
        settings.compacted = true;
        partition.apply_settings(settings);
        assert_eq!(produce(&lone, None, None).await, ErrorCode::None);
        assert_eq!(produce(&lone, None, Some("")).await, ErrorCode::PolicyViolation);
        let policy = Policy {
            max_bytes: Some(0),
            ..Policy::default()
        };
        lone.replay(policy.into()).await;
        assert_eq!(produce(&lone, None, None).await, ErrorCode::PolicyViolation);
    }
}
