//! EndTxn (26): commits or aborts a transaction.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use access::{Operation, Resource};
use coordinator::transaction::{EndTransaction, ProducerOperation, TransactionResponse};
use types::{ProducerIdAndEpoch, TransactionVersion};
use wire::messages::{EndTxnRequest, EndTxnResponse};

use super::producer_call::{FENCED_SINCE, code_of, decide, next_producer};
use crate::apis::access::RequestAccess;
use crate::apis::exchange::{ApiFault, Handled, decode, respond};
use crate::context::{ApiRequest, BrokerContext};

/// From this version on, the response has the next transaction's producer id and epoch (KIP-890).
const SECOND_PROTOCOL_SINCE: i16 = 5;

pub(crate) async fn handle(broker: Arc<BrokerContext>, request: ApiRequest) -> Handled {
    let header = request.header;
    let access = RequestAccess::new(&broker, &request.client, header.api_key);
    let body: EndTxnRequest = decode(&header, request.body)?;
    let end = EndTransaction {
        next_connection: broker.apis.next_connection.load(Ordering::Relaxed),
        connection: Some(request.client.id),
        producer: ProducerIdAndEpoch::new(body.producer_id.0, body.producer_epoch),
        commit: body.committed,
        version: TransactionVersion::v2_if(header.api_version >= SECOND_PROTOCOL_SINCE),
    };
    let response = match access.check(Operation::Write, Resource::transactional_id(&body.transactional_id)) {
        Ok(()) => decide(&broker, &body.transactional_id, ProducerOperation::End(end)).await,
        Err(error) => Err(error),
    };
    if response == Ok(TransactionResponse::Reconnect) {
        return Err(ApiFault::LateCopy);
    }
    let outcome = response.and_then(next_producer);
    let mut response = EndTxnResponse::default().with_error_code(code_of(&outcome, header.api_version >= FENCED_SINCE));
    if let (Ok(next), TransactionVersion::V2) = (outcome, end.version) {
        response = response
            .with_producer_id(next.id.0.into())
            .with_producer_epoch(next.epoch.0);
    }
    respond(&header, &response)
}
