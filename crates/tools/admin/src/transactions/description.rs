//! The answers of `klamm transaction list` and `klamm transaction describe`, which the console shows, too.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, Result};
use serde::Serialize;
use wire::messages::ListTransactionsRequest;
use wire::messages::describe_transactions_response::TransactionState as Description;

use super::coordinators::{describe_transaction, list_transactions, partitions_of};
use crate::brokers::Brokers;

/// The states in which a transaction still lacks markers.
pub(super) const OPEN_STATES: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/// A transactional id as its coordinator lists it.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ListedTransaction {
    /// The producer's `transactional.id`.
    pub transactional_id: String,
    /// Kafka's name for the state, as in `Ongoing`.
    pub state: String,
    /// The id of the producer that holds the transactional id.
    pub producer_id: i64,
    /// The coordinator's broker id.
    pub coordinator: i32,
}

impl ListedTransaction {
    /// Whether the transaction still lacks markers.
    pub fn is_open(&self) -> bool {
        OPEN_STATES.contains(&self.state.as_str())
    }
}

/// A transactional id as its coordinator describes it.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct DescribedTransaction {
    /// The producer's `transactional.id`.
    pub transactional_id: String,
    /// Kafka's name for the state, as in `Ongoing`.
    pub state: String,
    /// The id of the producer that holds the transactional id.
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// The coordinator's broker id.
    pub coordinator: i32,
    /// The age at which the coordinator aborts an open transaction.
    pub timeout_ms: i32,
    /// `None` unless a transaction is open.
    pub open_for_ms: Option<i64>,
    /// The partitions that still lack a marker, sorted.
    pub partitions: Vec<TransactionPartition>,
}

/// A partition of a transaction.
#[derive(Debug, Clone, Serialize)]
pub struct TransactionPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
}

impl DescribedTransaction {
    pub(super) fn new(coordinator: i32, found: &Description, now_ms: i64) -> Self {
        let partitions = partitions_of(found);
        let start = found.transaction_start_time_ms;
        Self {
            transactional_id: found.transactional_id.to_string(),
            state: found.transaction_state.to_string(),
            producer_id: found.producer_id.0,
            producer_epoch: found.producer_epoch,
            coordinator,
            timeout_ms: found.transaction_timeout_ms,
            open_for_ms: (start >= 0 && !partitions.is_empty()).then(|| (now_ms - start).max(0)),
            partitions: partitions
                .into_iter()
                .map(|(topic, partition)| TransactionPartition { topic, partition })
                .collect(),
        }
    }
}

/// The transactional ids, sorted. With `older_than`, only those whose last transaction began at least this long ago.
pub async fn listed_transactions(
    brokers: &mut Brokers,
    older_than: Option<Duration>,
) -> Result<Vec<ListedTransaction>> {
    let age_ms = older_than.map(|age| i64::try_from(age.as_millis())).transpose()?;
    let request = ListTransactionsRequest::default().with_duration_filter(age_ms.unwrap_or(-1));
    let mut listed: Vec<ListedTransaction> = list_transactions(brokers, &request)
        .await?
        .into_iter()
        .map(|(coordinator, one)| ListedTransaction {
            transactional_id: one.transactional_id.to_string(),
            state: one.transaction_state.to_string(),
            producer_id: one.producer_id.0,
            coordinator,
        })
        .collect();
    listed.sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
    Ok(listed)
}

/// Describes one transactional id. An unknown id is an error.
pub async fn described_transaction(brokers: &mut Brokers, id: &str) -> Result<DescribedTransaction> {
    let found = describe_transaction(brokers, id).await?;
    let (coordinator, found) =
        found.with_context(|| format!("no transactional id {id}; see `klamm transaction list`"))?;
    Ok(DescribedTransaction::new(
        coordinator,
        &found,
        brokers.connection().now_ms()?,
    ))
}

/// The time in ms since 1970, to compare with the times of transactions.
pub fn now_ms() -> Result<i64> {
    Ok(i64::try_from(UNIX_EPOCH.elapsed()?.as_millis())?)
}
