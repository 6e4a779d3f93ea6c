//! DescribeTransactions (65): the state of transactional ids that this broker coordinates.

use std::collections::BTreeSet;
use std::sync::Arc;

use access::{Operation, Resource};
use coordinator::transaction::{TransactionRequest, TransactionResponse};
use types::ErrorCode;
use wire::messages::describe_transactions_response::{TopicData, TransactionState};
use wire::messages::{DescribeTransactionsRequest, DescribeTransactionsResponse};

use crate::apis::access::RequestAccess;
use crate::apis::exchange::{Handled, decode, wire_topic};
use crate::apis::listing::Listing;
use crate::context::{ApiRequest, BrokerContext};

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: DescribeTransactionsRequest = decode(&header, request.body)?;
    let mut states = Listing::new(&broker, &header, &request.room);
    // A repeated transactional id is answered only once, because each answer may list many partitions.
    let mut seen = BTreeSet::new();
    for id in body.transactional_ids {
        if !seen.insert(id.clone()) {
            continue;
        }
        let described = describe(&broker, access, &id).await;
        let state = described.unwrap_or_else(|error| TransactionState::default().with_error_code(error.code()));
        states.push(&state.with_transactional_id(id))?;
    }
    states.respond(|states| DescribeTransactionsResponse::default().with_transaction_states(states))
}

async fn describe(broker: &BrokerContext, access: RequestAccess<'_>, id: &str) -> Result<TransactionState, ErrorCode> {
    access.check(Operation::Describe, Resource::transactional_id(id))?;
    let asked = broker
        .transaction_calls
        .coordinator
        .ask(id, TransactionRequest::Describe(id.to_owned()));
    let TransactionResponse::Described(metadata) = asked.await? else {
        return Err(ErrorCode::UnknownServerError);
    };
    let topics = metadata
        .topics()
        .into_iter()
        .filter(|(topic, _)| access.may_see(Operation::Describe, Resource::topic(topic.as_str())))
        .map(|(topic, indexes)| {
            TopicData::default()
                .with_topic(wire_topic(topic))
                .with_partitions(indexes)
        });
    Ok(TransactionState::default()
        .with_transaction_state(metadata.state.name().into())
        .with_transaction_timeout_ms(metadata.timeout_ms)
        .with_transaction_start_time_ms(metadata.started.0)
        .with_producer_id(metadata.producer.id.0.into())
        .with_producer_epoch(metadata.producer.epoch.0)
        .with_topics(topics.collect()))
}
