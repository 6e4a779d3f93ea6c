//! ShareAcknowledge (79): a member accepts, releases, rejects or renews records that it holds, or closes its session.

use std::sync::Arc;

use queues::OPENING_EPOCH;
use types::ErrorCode;
use wire::messages::share_acknowledge_response::{PartitionData, ShareAcknowledgeTopicResponse};
use wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use super::member_request::{AckAnswer, Acknowledgements, MemberRequest, by_topic, node_endpoints};
use crate::apis::exchange::{Handled, decode, respond};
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
    let acknowledgements = Acknowledgements::of(&body.topics);
    let mut answers = member.acknowledge(&turn, &acknowledgements, body.is_renew_ack).await;
    if !acknowledgements.has_any() {
        answers.retain(|answer| answer.error != ErrorCode::None);
    }
    let mut leaders = NamedLeaders::default();
    let partitions = answers.into_iter().map(|AckAnswer { id, error, message }| {
        let leader = member.current_leader(&mut leaders, id, error).unwrap_or_default();
        let partition = PartitionData::default()
            .with_partition_index(id.partition.0)
            .with_error_code(error.code())
            .with_error_message(message)
            .with_current_leader(leader);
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
