//! What ShareFetch and ShareAcknowledge have in common: the checks of group and member, and the acknowledgements.

use std::collections::BTreeMap;

use access::{Operation, Resource};
use futures::future::join_all;
use metadata::features::serves_share_groups;
use queues::{AckFailure, CLOSING_EPOCH, PendingAck, SessionRequest, SessionTurn};
use share::{AckBatch, check_batches};
use types::{ErrorCode, PartitionIndex, TopicId, TopicIdPartition, Uuid};
use wire::messages::GroupId;
use wire::protocol::StrBytes;

use crate::apis::access::RequestAccess;
use crate::apis::exchange::text;
use crate::apis::records::current_leader::NamedLeaders;
use crate::clients::ClientConnection;
use crate::context::{ApiRequest, BrokerContext};

/// The longest member id, in characters. It is the length of a UUID.
const MEMBER_ID_MAX: usize = 36;

/// A request's acknowledgements by partition. A partition may be named without any.
#[derive(Debug, Default)]
pub(super) struct Acknowledgements<'a>(BTreeMap<TopicIdPartition, Vec<AckBatch<'a>>>);

impl<'a> Acknowledgements<'a> {
    /// Adds a partition of the request. Clients may name a topic or a partition more than once.
    pub(super) fn add(&mut self, id: TopicIdPartition, batches: impl Iterator<Item = AckBatch<'a>>) {
        self.0.entry(id).or_default().extend(batches);
    }

    /// Whether the request acknowledges any record.
    pub(super) fn has_any(&self) -> bool {
        self.0.values().any(|batches| !batches.is_empty())
    }

    /// The partitions that the request names.
    pub(super) fn partitions(&self) -> Vec<TopicIdPartition> {
        self.0.keys().copied().collect()
    }
}

/// The outcome of one partition's acknowledgements.
#[derive(Debug)]
pub(super) struct AckAnswer {
    pub(super) id: TopicIdPartition,
    pub(super) error: ErrorCode,
    pub(super) message: Option<StrBytes>,
}

/// A partition's leader in a response. -1 stands for unknown.
#[derive(Debug)]
pub(super) struct CurrentLeader {
    pub(super) id: i32,
    pub(super) epoch: i32,
}

/// A request of a member that may read its group.
pub(super) struct MemberRequest<'a> {
    broker: &'a BrokerContext,
    client: &'a ClientConnection,
    access: RequestAccess<'a>,
    pub(super) group: &'a str,
    member: &'a str,
    epoch: i32,
}

impl<'a> MemberRequest<'a> {
    /// Checks the request's group and member, in Kafka's order.
    pub(super) fn admit(
        broker: &'a BrokerContext,
        request: &'a ApiRequest,
        (group, member): (Option<&'a GroupId>, Option<&'a StrBytes>),
        epoch: i32,
    ) -> Result<Self, ErrorCode> {
        if !serves_share_groups(&broker.shared.image.load()) {
            return Err(ErrorCode::UnsupportedVersion);
        }
        let group = group.ok_or(ErrorCode::InvalidRequest)?.0.as_str();
        let access = RequestAccess::new(broker, &request.client, request.header.api_key);
        access.check(Operation::Read, Resource::group(group))?;
        let is_valid = |member: &&str| (1..=MEMBER_ID_MAX).contains(&member.chars().count());
        let member = member.map(StrBytes::as_str).filter(is_valid);
        Ok(Self {
            broker,
            client: &request.client,
            access,
            group,
            member: member.ok_or(ErrorCode::InvalidRequest)?,
            epoch,
        })
    }

    /// Opens, continues or closes the member's session.
    pub(super) fn begin(
        &self,
        named: Vec<TopicIdPartition>,
        forgotten: Vec<TopicIdPartition>,
    ) -> Result<SessionTurn, ErrorCode> {
        self.broker.share_partitions.begin(&SessionRequest {
            group: self.group,
            member: self.member,
            epoch: self.epoch,
            connection: self.client.id,
            named,
            forgotten,
        })
    }

    /// Checks that the partition exists, and that the client may read its topic.
    pub(super) fn may_read(&self, id: TopicIdPartition) -> Result<(), ErrorCode> {
        let image = self.broker.shared.image.load();
        let topic = image.topic_by_id(id.topic_id).ok_or(ErrorCode::UnknownTopicId)?;
        self.access
            .check(Operation::Read, Resource::topic(topic.name.as_str()))?;
        let partition = topic.partition(id.partition);
        partition.map(drop).ok_or(ErrorCode::UnknownTopicOrPartition)
    }

    /// Applies the acknowledgements and ends a closing session, both before the first wait, so that requests take effect
    /// in their order (CONN-1). Then waits until the acknowledgements are stored.
    pub(super) async fn acknowledge(
        &self,
        turn: &SessionTurn,
        acknowledgements: &Acknowledgements<'_>,
        is_renew_ack: bool,
    ) -> Vec<AckAnswer> {
        let share_partitions = &self.broker.share_partitions;
        let renewed = acknowledgements.partitions().into_iter().filter(|_| is_renew_ack);
        let cut_off =
            join_all(renewed.map(|id| async move { share_partitions.is_cut_off(id).await.then_some(id) })).await;
        let apply = |id: TopicIdPartition, batches: &[AckBatch<'_>]| {
            self.may_read(id).map_err(AckFailure::Code)?;
            check_batches(batches, is_renew_ack).map_err(AckFailure::Refused)?;
            if batches.is_empty() {
                return Ok(PendingAck::default());
            }
            if cut_off.contains(&Some(id)) {
                return Err(AckFailure::Code(ErrorCode::NotLeaderOrFollower));
            }
            share_partitions.acknowledge(turn, id, batches)
        };
        let applied = acknowledgements
            .0
            .iter()
            .map(|(id, batches)| (*id, apply(*id, batches)));
        let applied: Vec<_> = applied.collect();
        if self.epoch == CLOSING_EPOCH {
            share_partitions.end_session(turn);
        }
        let mut answers = Vec::with_capacity(applied.len());
        for (id, applied) in applied {
            let failure = match applied {
                Ok(pending) => pending.stored().await.err(),
                Err(failure) => Some(failure),
            };
            answers.push(AckAnswer {
                id,
                error: failure.map_or(ErrorCode::None, AckFailure::code),
                message: match failure {
                    Some(AckFailure::Refused(refusal)) => Some(text(&refusal.to_string())),
                    Some(AckFailure::Code(_)) | None => None,
                },
            });
        }
        answers
    }

    /// The id and epoch of the partition's leader, for an answer with this error (KIP-951).
    pub(super) fn current_leader(
        &self,
        leaders: &mut NamedLeaders,
        id: TopicIdPartition,
        error: ErrorCode,
    ) -> Option<CurrentLeader> {
        (error == ErrorCode::NotLeaderOrFollower).then(|| {
            replicas::misdirected::note_if_led_elsewhere(&self.broker.shared, id);
            let named = leaders.name(&self.broker.shared.image.load(), id, &self.client.listener);
            let (id, epoch) = named.map_or((-1, -1), |(leader, epoch)| (leader.0, epoch.0));
            CurrentLeader { id, epoch }
        })
    }
}

/// Converts a partition from the wire.
pub(super) fn partition_id(topic_id: Uuid, index: i32) -> TopicIdPartition {
    TopicIdPartition {
        topic_id: TopicId(topic_id),
        partition: PartitionIndex(index),
    }
}

/// Groups the partitions' answers by topic. Those of one topic must be adjacent.
pub(super) fn by_topic<T>(answers: impl IntoIterator<Item = (TopicIdPartition, T)>) -> Vec<(Uuid, Vec<T>)> {
    let mut topics: Vec<(Uuid, Vec<T>)> = Vec::new();
    for (id, answer) in answers {
        match topics.last_mut().filter(|(topic_id, _)| *topic_id == id.topic_id.0) {
            Some((_, partitions)) => partitions.push(answer),
            None => topics.push((id.topic_id.0, vec![answer])),
        }
    }
    topics
}
