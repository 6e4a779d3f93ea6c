//! ShareFetch and ShareAcknowledge: one call of a share session, in the same form for both requests.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use client::{Client, ClientError};
use types::{ErrorCode, Uuid};
use wire::messages::share_fetch_response::AcquiredRecords;
use wire::messages::{
    ShareAcknowledgeRequest, ShareAcknowledgeResponse, ShareFetchRequest, ShareFetchResponse,
    share_acknowledge_request as acknowledge, share_fetch_request as fetch,
};
use wire::protocol::StrBytes;

use super::acks::AckRange;
use super::options::{AcquireMode, ShareOptions};
use super::routes::Place;
use crate::message_fields::group_id;

/// What all requests of a member have in common.
#[derive(Debug)]
pub(super) struct Member {
    pub(super) id: StrBytes,
    pub(super) options: ShareOptions,
}

/// A request in a session.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) epoch: i32,
    /// How long the leader may wait for records. `None` if the call only acknowledges.
    pub(super) wait: Option<Duration>,
    /// A limit that the leader must keep, in place of the member's mode and number of records.
    pub(super) record_limit: Option<i32>,
    pub(super) is_renewal: bool,
    /// The partitions that are new in the session or have acknowledgements.
    pub(super) listed: BTreeMap<Place, Vec<AckRange>>,
    pub(super) forgotten: BTreeSet<Place>,
}

/// The response to a [`Call`].
#[derive(Debug, Default)]
pub(super) struct Answer {
    pub(super) error_code: i16,
    pub(super) error_message: Option<StrBytes>,
    pub(super) lock_timeout_ms: i32,
    pub(super) partitions: Vec<PartitionAnswer>,
}

/// One partition of an [`Answer`].
#[derive(Debug, Default)]
pub(super) struct PartitionAnswer {
    pub(super) place: Place,
    pub(super) fetch_error_code: i16,
    pub(super) ack_error_code: i16,
    pub(super) batches: Bytes,
    pub(super) acquired: Vec<AcquiredRecords>,
}

impl Call {
    /// Sends the request. The response may take `timeout` more than the call's wait.
    pub(super) async fn send(
        self,
        client: &mut Client,
        member: &Member,
        timeout: Duration,
    ) -> Result<Answer, ClientError> {
        Ok(match self.wait {
            Some(wait) => {
                let request = self.fetch_request(member, wait);
                client.call(&request, timeout.saturating_add(wait)).await?.into()
            }
            None => {
                let mut request = self.acknowledge_request(member);
                // The codec refuses the flag in version 1. Without it, the leader only refuses partitions with a renewal.
                request.is_renew_ack &= client.version_of::<ShareAcknowledgeRequest>(i16::MAX) != Some(1);
                client.call(&request, timeout).await?.into()
            }
        })
    }

    fn fetch_request(self, member: &Member, wait: Duration) -> ShareFetchRequest {
        let forgotten = by_topic_id(self.forgotten).map(|(id, partitions)| {
            fetch::ForgottenTopic::default()
                .with_topic_id(id)
                .with_partitions(partitions)
        });
        let options = &member.options;
        let (mode, records) = self.record_limit.map_or((options.mode, options.max_records), |limit| {
            (AcquireMode::RecordLimit, limit)
        });
        ShareFetchRequest::default()
            .with_group_id(Some(group_id(&options.group)))
            .with_member_id(Some(member.id.clone()))
            .with_share_session_epoch(self.epoch)
            .with_max_wait_ms(i32::try_from(wait.as_millis()).unwrap_or(i32::MAX))
            .with_min_bytes(1)
            .with_max_bytes(options.max_bytes)
            .with_max_records(records)
            .with_batch_size(records)
            .with_share_acquire_mode(mode as i8)
            .with_topics(listed_topics(self.listed))
            .with_forgotten_topics_data(forgotten.collect())
    }

    fn acknowledge_request(self, member: &Member) -> ShareAcknowledgeRequest {
        ShareAcknowledgeRequest::default()
            .with_group_id(Some(group_id(&member.options.group)))
            .with_member_id(Some(member.id.clone()))
            .with_share_session_epoch(self.epoch)
            .with_is_renew_ack(self.is_renewal)
            .with_topics(acknowledged_topics(self.listed))
    }
}

fn listed_topics(listed: BTreeMap<Place, Vec<AckRange>>) -> Vec<fetch::FetchTopic> {
    let batch = |range: AckRange| {
        fetch::AcknowledgementBatch::default()
            .with_first_offset(range.first)
            .with_last_offset(range.last)
            .with_acknowledge_types(vec![range.kind])
    };
    let partitions = listed.into_iter().map(|((topic, index), ranges)| {
        let partition = fetch::FetchPartition::default()
            .with_partition_index(index)
            .with_acknowledgement_batches(ranges.into_iter().map(batch).collect());
        (topic, partition)
    });
    let topics = by_topic_id(partitions).map(|(id, partitions)| {
        fetch::FetchTopic::default()
            .with_topic_id(id)
            .with_partitions(partitions)
    });
    topics.collect()
}

fn acknowledged_topics(listed: BTreeMap<Place, Vec<AckRange>>) -> Vec<acknowledge::AcknowledgeTopic> {
    let batch = |range: AckRange| {
        acknowledge::AcknowledgementBatch::default()
            .with_first_offset(range.first)
            .with_last_offset(range.last)
            .with_acknowledge_types(vec![range.kind])
    };
    let partitions = listed.into_iter().map(|((topic, index), ranges)| {
        let partition = acknowledge::AcknowledgePartition::default()
            .with_partition_index(index)
            .with_acknowledgement_batches(ranges.into_iter().map(batch).collect());
        (topic, partition)
    });
    let topics = by_topic_id(partitions).map(|(id, partitions)| {
        acknowledge::AcknowledgeTopic::default()
            .with_topic_id(id)
            .with_partitions(partitions)
    });
    topics.collect()
}

fn by_topic_id<T>(items: impl IntoIterator<Item = (Uuid, T)>) -> impl Iterator<Item = (Uuid, Vec<T>)> {
    let mut topics: BTreeMap<Uuid, Vec<T>> = BTreeMap::new();
    for (id, item) in items {
        topics.entry(id).or_default().push(item);
    }
    topics.into_iter()
}

impl Answer {
    /// The result of a partition's acknowledgements. A leader that doesn't mention the partition has left it unknown.
    pub(super) fn ack_error(&self, place: Place) -> ErrorCode {
        let found = self.partitions.iter().find(|partition| partition.place == place);
        found.map_or(ErrorCode::UnknownServerError, |partition| {
            ErrorCode::from_code(partition.ack_error_code)
        })
    }
}

impl From<ShareFetchResponse> for Answer {
    fn from(response: ShareFetchResponse) -> Self {
        let partitions = response.responses.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |partition| PartitionAnswer {
                place: (topic.topic_id, partition.partition_index),
                fetch_error_code: partition.error_code,
                ack_error_code: partition.acknowledge_error_code,
                batches: partition.records.unwrap_or_default(),
                acquired: partition.acquired_records,
            })
        });
        Self {
            error_code: response.error_code,
            error_message: response.error_message,
            lock_timeout_ms: response.acquisition_lock_timeout_ms,
            partitions: partitions.collect(),
        }
    }
}

impl From<ShareAcknowledgeResponse> for Answer {
    fn from(response: ShareAcknowledgeResponse) -> Self {
        let partitions = response.responses.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |partition| PartitionAnswer {
                place: (topic.topic_id, partition.partition_index),
                ack_error_code: partition.error_code,
                ..PartitionAnswer::default()
            })
        });
        Self {
            error_code: response.error_code,
            error_message: response.error_message,
            lock_timeout_ms: response.acquisition_lock_timeout_ms,
            partitions: partitions.collect(),
        }
    }
}
