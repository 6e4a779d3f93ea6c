//! ListTransactions (66): the transactional ids that this broker coordinates. Clients ask every broker.

use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::transaction::{ListTransactions, TransactionListing, TransactionResponse, TransactionState};
use types::{ErrorCode, ProducerId};
use wire::messages::list_transactions_response::TransactionState as Listed;
use wire::messages::{ListTransactionsRequest, ListTransactionsResponse};

use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, respond, text};
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: ListTransactionsRequest = decode(&header, request.body)?;
    let listings = match list(&broker, &body, &request.room).await {
        Ok(listings) => listings,
        Err(error) => {
            let response = ListTransactionsResponse::default().with_error_code(error.code());
            return respond(&header, &response);
        }
    };
    let visible = listings
        .iter()
        .filter(|listing| {
            access.may_see(
                Operation::Describe,
                Resource::transactional_id(&listing.transactional_id),
            )
        })
        .map(|listing| {
            Listed::default()
                .with_transactional_id(text(&listing.transactional_id).into())
                .with_producer_id(listing.producer_id.0.into())
                .with_transaction_state(listing.state.name().into())
        });
    let unknown = body
        .state_filters
        .into_iter()
        .filter(|name| !TransactionState::is_name(name));
    let response = ListTransactionsResponse::default()
        .with_transaction_states(visible.collect())
        .with_unknown_state_filters(unknown.collect());
    respond(&header, &response)
}

async fn list(
    broker: &BrokerContext,
    body: &ListTransactionsRequest,
    room: &replicas::ResponseRoom,
) -> Result<Vec<TransactionListing>, ErrorCode> {
    let pattern = match body.transactional_id_pattern.clone() {
        Some(pattern) if !pattern.is_empty() => {
            // The pattern is compiled on the blocking pool. Large character classes compile slowly, and would delay
            // this thread's other connections.
            let compiled = broker.replicas.pool().run(move || ListTransactions::compile(&pattern));
            Some(compiled.await.ok_or(ErrorCode::UnknownServerError)??)
        }
        _ => None,
    };
    let filters = ListTransactions {
        states: Arc::new(body.state_filters.iter().map(ToString::to_string).collect()),
        producer_ids: Arc::new(body.producer_id_filters.iter().map(|id| ProducerId(id.0)).collect()),
        longer_than_ms: Some(body.duration_filter).filter(|duration| *duration >= 0),
        pattern,
    };
    let mut listings = Vec::new();
    for answer in broker.transaction_calls.coordinator.list(filters, room).await {
        match answer {
            Ok(TransactionResponse::Listed(of_shard)) => listings.extend(of_shard),
            // NOT_COORDINATOR isn't reported. It means that a `__transaction_state` partition has moved, and the new
            // leader lists those transactional ids.
            Ok(_) | Err(ErrorCode::NotCoordinator) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(listings)
}
