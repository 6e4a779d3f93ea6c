//! ShareAcknowledge (79): a member accepts, releases, rejects or renews records that it holds, or closes its session.

use std::sync::Arc;

use queues::OPENING_EPOCH;
use share::AckBatch;
use types::{ErrorCode, Offset};
use wire::messages::share_acknowledge_response::{NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse};
use wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use super::member_request::{AckAnswer, Acknowledgements, MemberRequest, by_topic, partition_id};
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::apis::records::current_leader::NamedLeaders;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let body: ShareAcknowledgeRequest = decode(&request.header, request.body.clone())?;
    let response = answer(&broker, &request, &body).await;
    let response = response.unwrap_or_else(|error| ShareAcknowledgeResponse::default().with_error_code(error.code()));
    respond(&request.header, &response)
}

async fn answer(
    broker: &BrokerContext,
    request: &ApiRequest,
    body: &ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, ErrorCode> {
    let ids = (body.group_id.as_ref(), body.member_id.as_ref());
    let member = MemberRequest::admit(broker, request, ids, body.share_session_epoch)?;
    if body.share_session_epoch == OPENING_EPOCH {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    let turn = member.begin(Vec::new(), Vec::new())?;
    let acknowledgements = acknowledgements(body);
    let mut answers = member.acknowledge(&turn, &acknowledgements, body.is_renew_ack).await;
    if !acknowledgements.has_any() {
        answers.retain(|answer| answer.error != ErrorCode::None);
    }
    let mut leaders = NamedLeaders::default();
    let partitions = answers.into_iter().map(|AckAnswer { id, error, message }| {
        let mut partition = PartitionData::default()
            .with_partition_index(id.partition.0)
            .with_error_code(error.code())
            .with_error_message(message);
        if let Some(leader) = member.current_leader(&mut leaders, id, error) {
            partition.current_leader.leader_id = leader.id;
            partition.current_leader.leader_epoch = leader.epoch;
        }
        (id, partition)
    });
    let topics = by_topic(partitions).into_iter().map(|(topic_id, partitions)| {
        ShareAcknowledgeTopicResponse::default()
            .with_topic_id(topic_id)
            .with_partitions(partitions)
    });
    Ok(ShareAcknowledgeResponse::default()
        .with_acquisition_lock_timeout_ms(broker.share_partitions.lock_timeout_ms(member.group))
        .with_responses(topics.collect())
        .with_node_endpoints(node_endpoints(leaders)))
}

fn acknowledgements(body: &ShareAcknowledgeRequest) -> Acknowledgements<'_> {
    let mut acknowledgements = Acknowledgements::default();
    for topic in &body.topics {
        for partition in &topic.partitions {
            let batches = partition.acknowledgement_batches.iter().map(|batch| AckBatch {
                first: Offset(batch.first_offset),
                last: Offset(batch.last_offset),
                types: &batch.acknowledge_types,
            });
            acknowledgements.add(partition_id(topic.topic_id, partition.partition_index), batches);
        }
    }
    acknowledgements
}

fn node_endpoints(leaders: NamedLeaders) -> Vec<NodeEndpoint> {
    let endpoints = leaders.endpoints().map(|endpoint| {
        NodeEndpoint::default()
            .with_node_id(endpoint.node_id.0.into())
            .with_host(text(&endpoint.host))
            .with_port(endpoint.port)
            .with_rack(endpoint.rack.as_deref().map(text))
    });
    endpoints.collect()
}
