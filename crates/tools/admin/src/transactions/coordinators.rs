//! Requests to transaction coordinators.

use std::time::Duration;

use anyhow::{Context as _, Result};
use types::ErrorCode;
use wire::messages::describe_transactions_response::TransactionState as Description;
use wire::messages::list_transactions_response::TransactionState as Listing;
use wire::messages::{DescribeTransactionsRequest, InitProducerIdRequest, ListTransactionsRequest, TransactionalId};

use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::groups::{TopicPartition, at_transaction_coordinator, retrying};
use crate::message_fields::str_bytes;
use crate::printable::printable;

/// Lists the transactional ids on all brokers, each with its coordinator's broker id.
pub async fn list_transactions(
    brokers: &mut Brokers,
    request: &ListTransactionsRequest,
) -> Result<Vec<(i32, Listing)>> {
    retrying(brokers, async |brokers| {
        let mut all = Vec::new();
        for broker in brokers.ids() {
            let response = brokers.call(broker, request).await?;
            accepted("listing transactions", response.error_code, None)?;
            let mut own = response.transaction_states;
            own.sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
            all.extend(own.into_iter().map(|listing| (broker, listing)));
        }
        Ok(all)
    })
    .await
}

/// The coordinator of a transactional id, and the id's state. `None` for an unknown id.
pub async fn describe_transaction(brokers: &mut Brokers, id: &str) -> Result<Option<(i32, Description)>> {
    let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![transactional_id(id)]);
    at_transaction_coordinator(brokers, id, async |brokers, coordinator| {
        let found = brokers.call(coordinator, &request).await?.transaction_states.pop();
        let found = found.context("the response contains no transaction")?;
        if found.error_code == ErrorCode::TransactionalIdNotFound.code() {
            return Ok(None);
        }
        accepted(
            &format!("describing transactional id {}", printable(id)),
            found.error_code,
            None,
        )?;
        Ok(Some((coordinator, found)))
    })
    .await
}

/// The partitions of a transaction, sorted.
pub fn partitions_of(transaction: &Description) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for topic in &transaction.topics {
        partitions.extend(topic.partitions.iter().map(|index| (topic.topic.to_string(), *index)));
    }
    partitions.sort_unstable();
    partitions
}

/// Sends InitProducerId for the transactional id, as a restarted producer would. The coordinator then aborts the open
/// transaction and fences the running producer.
pub async fn terminate_transaction(brokers: &mut Brokers, id: &str, timeout: Duration) -> Result<()> {
    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(transactional_id(id)))
        .with_transaction_timeout_ms(i32::try_from(timeout.as_millis())?);
    at_transaction_coordinator(brokers, id, async |brokers, coordinator| {
        let code = brokers.call(coordinator, &request).await?.error_code;
        accepted(&format!("terminating the transaction of {id}"), code, None)
    })
    .await
}

fn transactional_id(id: &str) -> TransactionalId {
    TransactionalId(str_bytes(id))
}
