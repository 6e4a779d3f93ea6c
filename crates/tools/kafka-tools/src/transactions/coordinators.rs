//! The commands for transaction coordinators: `list`, `describe` and `forceTerminateTransaction`.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::error_advice::accepted;
use admin::groups::{at_transaction_coordinator, retrying};
use admin::message_fields::str_bytes;
use anyhow::{Context as _, Result};
use types::ErrorCode;
use wire::messages::describe_transactions_response::TransactionState as Description;
use wire::messages::list_transactions_response::TransactionState as Listing;
use wire::messages::{DescribeTransactionsRequest, InitProducerIdRequest, ListTransactionsRequest, TransactionalId};

use super::command::{now_ms, or_none, print_table, required_text};
use crate::toolkit::options::Options;

pub(super) async fn list(brokers: &mut Brokers, options: &Options) -> Result<()> {
    let pattern = options
        .value("transactional-id-pattern")?
        .filter(|pattern| !pattern.is_empty());
    let request = ListTransactionsRequest::default()
        .with_duration_filter(options.number::<i64>("duration-filter")?.unwrap_or(-1).max(-1))
        .with_transactional_id_pattern(pattern.map(str_bytes));
    let rows = listings(brokers, &request)
        .await?
        .into_iter()
        .map(|(coordinator, listing)| {
            [
                listing.transactional_id.to_string(),
                coordinator.to_string(),
                listing.producer_id.0.to_string(),
                listing.transaction_state.to_string(),
            ]
        });
    print_table(
        ["TransactionalId", "Coordinator", "ProducerId", "TransactionState"],
        rows,
    )
}

/// Lists the transactional ids on all brokers, each with its coordinator's broker id.
pub(super) async fn listings(brokers: &mut Brokers, request: &ListTransactionsRequest) -> Result<Vec<(i32, Listing)>> {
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

pub(super) async fn describe(brokers: &mut Brokers, options: &Options) -> Result<()> {
    let id = required_text(options, "transactional-id")?;
    let found = description(brokers, id).await?;
    let (coordinator, found) = found.with_context(|| format!("The transactional id `{id}` could not be found."))?;
    let mut partitions = Vec::new();
    for topic in &found.topics {
        partitions.extend(topic.partitions.iter().map(|index| (topic.topic.as_str(), *index)));
    }
    partitions.sort_unstable();
    let partitions: Vec<String> = partitions
        .iter()
        .map(|(topic, index)| format!("{topic}-{index}"))
        .collect();
    let start = found.transaction_start_time_ms;
    let columns = [
        ("CoordinatorId", coordinator.to_string()),
        ("TransactionalId", id.to_owned()),
        ("ProducerId", found.producer_id.0.to_string()),
        ("ProducerEpoch", found.producer_epoch.to_string()),
        ("TransactionState", found.transaction_state.to_string()),
        ("TransactionTimeoutMs", found.transaction_timeout_ms.to_string()),
        ("CurrentTransactionStartTimeMs", or_none(start)),
        (
            "TransactionDurationMs",
            or_none(if start < 0 { start } else { (now_ms()? - start).max(0) }),
        ),
        ("TopicPartitions", partitions.join(",")),
    ];
    print_table(
        columns.each_ref().map(|(name, _)| *name),
        [columns.map(|(_, cell)| cell)],
    )
}

/// The coordinator of a transactional id, and the id's state. `None` for an unknown id.
pub(super) async fn description(brokers: &mut Brokers, id: &str) -> Result<Option<(i32, Description)>> {
    let request = DescribeTransactionsRequest::default().with_transactional_ids(vec![transactional_id(id)]);
    at_transaction_coordinator(brokers, id, async |brokers, coordinator| {
        let found = brokers.call(coordinator, &request).await?.transaction_states.pop();
        let found = found.context("the response contains no transaction")?;
        if found.error_code == ErrorCode::TransactionalIdNotFound.code() {
            return Ok(None);
        }
        accepted(&format!("describing transactional id {id}"), found.error_code, None)?;
        Ok(Some((coordinator, found)))
    })
    .await
}

/// Sends InitProducerId for the transactional id, as a restarted producer would. The coordinator then aborts the open
/// transaction and fences the running producer.
pub(super) async fn terminate(brokers: &mut Brokers, options: &Options, timeout: Duration) -> Result<()> {
    let id = required_text(options, "transactionalId")?;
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
