//! InitProducerId (22): allocates an id for an idempotent producer, or hands a transactional id over to a new producer
//! instance.

use std::sync::Arc;

use access::{Operation, Resource, ResourceType};
use coordinator::transaction::{InitProducerId, ProducerOperation};
use types::{ErrorCode, ProducerIdAndEpoch};
use wire::messages::{InitProducerIdRequest, InitProducerIdResponse};

use super::producer_call::{code_of, decide, new_producer_id, next_producer};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{ApiFault, Handled, decode, respond, timeout};
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, clients understand PRODUCER_FENCED (KIP-588).
const FENCED_SINCE: i16 = 4;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: InitProducerIdRequest = decode(&header, request.body)?;
    let outcome = init(&broker, access, &body).await;
    // After a retriable error, a client may ask the same broker for as long as that is cut off.
    let any_broker_can = body.transactional_id.is_none() && broker.shared.image.load().brokers().count() > 1;
    if any_broker_can && outcome == Err(ErrorCode::CoordinatorLoadInProgress) && broker.shared.lease.is_over() {
        return Err(ApiFault::Stranded);
    }
    let producer = outcome.unwrap_or(ProducerIdAndEpoch::NONE);
    let response = InitProducerIdResponse::default()
        .with_error_code(code_of(&outcome, header.api_version >= FENCED_SINCE))
        .with_producer_id(producer.id.0.into())
        .with_producer_epoch(producer.epoch.0);
    respond(&header, &response)
}

async fn init(
    broker: &BrokerContext,
    access: RequestAccess<'_>,
    body: &InitProducerIdRequest,
) -> Result<ProducerIdAndEpoch, ErrorCode> {
    match &body.transactional_id {
        Some(id) => access.check(Operation::Write, Resource::transactional_id(id))?,
        None if access.permits_any(Operation::Write, ResourceType::Topic) => {}
        None => return Err(ErrorCode::ClusterAuthorizationFailed),
    }
    let expected = match (body.producer_id.0, body.producer_epoch) {
        (-1, -1) => None,
        (-1, _) | (_, -1) => return Err(ErrorCode::InvalidRequest),
        (id, epoch) => Some(ProducerIdAndEpoch::new(id, epoch)),
    };
    let Some(id) = &body.transactional_id else {
        return Ok(ProducerIdAndEpoch::new(new_producer_id(broker).await?.0, 0));
    };
    if id.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let timeout_ms = body.transaction_timeout_ms;
    if timeout_ms <= 0 || timeout(timeout_ms) > broker.config.transactions.max_timeout {
        return Err(ErrorCode::InvalidTransactionTimeout);
    }
    decide(
        broker,
        id,
        ProducerOperation::Init(InitProducerId { timeout_ms, expected }),
    )
    .await
    .and_then(next_producer)
}
