//! Code shared by the APIs of transactional producers.

use coordinator::transaction::{ProducerOperation, TransactionResponse};
use types::{ErrorCode, ProducerId, ProducerIdAndEpoch};

use crate::context::BrokerContext;

/// From this version on, clients understand PRODUCER_FENCED (KIP-588). InitProducerId has its own constant.
pub(super) const FENCED_SINCE: i16 = 2;

/// Sends an operation to this broker's transaction coordinator. Allocates a producer id if the coordinator needs one.
pub(super) async fn decide(
    broker: &BrokerContext,
    transactional_id: &str,
    operation: ProducerOperation,
) -> Result<TransactionResponse, ErrorCode> {
    let coordinator = &broker.transaction_calls.coordinator;
    let mut response = coordinator.decide(transactional_id, operation.clone(), None).await?;
    if response == TransactionResponse::NeedsProducerId {
        response = coordinator
            .decide(transactional_id, operation, Some(new_producer_id(broker).await?))
            .await?;
    }
    Ok(response)
}

/// The id and epoch with which the producer continues.
pub(super) fn next_producer(response: TransactionResponse) -> Result<ProducerIdAndEpoch, ErrorCode> {
    match response {
        TransactionResponse::Done(producer) => Ok(producer),
        _ => Err(ErrorCode::UnknownServerError),
    }
}

/// Allocates a producer id. If that fails, the error is one that every producer retries, as in Kafka.
pub(super) async fn new_producer_id(broker: &BrokerContext) -> Result<ProducerId, ErrorCode> {
    broker.apis.producer_ids.next(broker).await.map_err(|error| {
        tracing::debug!(%error, "failed to allocate a producer id");
        ErrorCode::CoordinatorLoadInProgress
    })
}

/// The error code for `outcome`. PRODUCER_FENCED becomes INVALID_PRODUCER_EPOCH for clients that don't know it.
pub(super) fn code_of<T>(outcome: &Result<T, ErrorCode>, knows_fenced: bool) -> i16 {
    let error = match outcome {
        Ok(_) => ErrorCode::None,
        Err(ErrorCode::ProducerFenced) if !knows_fenced => ErrorCode::InvalidProducerEpoch,
        Err(error) => *error,
    };
    error.code()
}
