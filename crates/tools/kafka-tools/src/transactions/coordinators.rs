//! The commands for transaction coordinators: `list`, `describe` and `forceTerminateTransaction`.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::message_fields::str_bytes;
use admin::transactions::{describe_transaction, list_transactions, partitions_of, terminate_transaction};
use anyhow::{Context as _, Result};
use wire::messages::ListTransactionsRequest;

use super::command::{now_ms, or_none, print_table, required_text};
use crate::toolkit::options::Options;

pub(super) async fn list(brokers: &mut Brokers, options: &Options) -> Result<()> {
    let pattern = options
        .value("transactional-id-pattern")?
        .filter(|pattern| !pattern.is_empty());
    let request = ListTransactionsRequest::default()
        .with_duration_filter(options.number::<i64>("duration-filter")?.unwrap_or(-1).max(-1))
        .with_transactional_id_pattern(pattern.map(str_bytes));
    let rows = list_transactions(brokers, &request)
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

pub(super) async fn describe(brokers: &mut Brokers, options: &Options) -> Result<()> {
    let id = required_text(options, "transactional-id")?;
    let found = describe_transaction(brokers, id).await?;
    let (coordinator, found) = found.with_context(|| format!("The transactional id `{id}` could not be found."))?;
    let partitions: Vec<String> = partitions_of(&found)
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

pub(super) async fn terminate(brokers: &mut Brokers, options: &Options, timeout: Duration) -> Result<()> {
    terminate_transaction(brokers, required_text(options, "transactionalId")?, timeout).await
}
