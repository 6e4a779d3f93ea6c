//! All open transactions, and how far they hold back `read_committed` consumers.
//!
//! Nothing here is retried, and a broker that fails causes only a note. The answer is needed most during an outage.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Error, Result};
use wire::messages::{DescribeTransactionsRequest, ListTransactionsRequest};

use super::description::{DescribedTransaction, OPEN_STATES};
use crate::brokers::Brokers;
use crate::error_advice::accepted;
use crate::explain::causes;
use crate::groups::{FoundOffsets, LATEST, TopicPartition, offsets_at, stable_offsets};
use crate::message_fields::str_bytes;
use crate::partitions::leaders;

/// The most transactions that one coordinator is asked to describe. It bounds the response to about a megabyte.
const DESCRIBED_MAX: usize = 10_000;

/// The open transactions of a cluster.
#[derive(Debug, Default)]
pub struct OpenTransactions {
    /// The transactions, the oldest first.
    pub transactions: Vec<DescribedTransaction>,
    /// The partitions of these transactions that hold back records, sorted by topic and partition.
    pub blocked: Vec<BlockedPartition>,
    /// What is missing from this answer, and why.
    pub notes: Vec<String>,
}

/// A partition whose last stable offset is below its high watermark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedPartition {
    /// The topic's name.
    pub topic: String,
    /// The partition's number.
    pub partition: i32,
    /// The offset at which `read_committed` consumers wait.
    pub last_stable_offset: i64,
    /// The high watermark.
    pub end_offset: i64,
    /// The transactional id of the partition's oldest open transaction.
    pub oldest: String,
    /// The age of that transaction.
    pub open_for_ms: Option<i64>,
}

impl BlockedPartition {
    /// The number of offsets that `read_committed` consumers can't read yet.
    pub fn held_back(&self) -> i64 {
        self.end_offset.saturating_sub(self.last_stable_offset)
    }
}

/// Asks every coordinator, and then the leaders of the transactions' partitions. Fails only if no coordinator answers.
pub async fn open_transactions(brokers: &mut Brokers) -> Result<OpenTransactions> {
    let mut open = OpenTransactions::default();
    brokers.refresh(Some(&[])).await?;
    let coordinators = brokers.ids();
    let mut failures = 0;
    for coordinator in &coordinators {
        if let Err(error) = ask_coordinator(brokers, *coordinator, &mut open).await {
            failures += 1;
            if failures == coordinators.len() {
                return Err(error);
            }
            open.note(&format!("The transactions of broker {coordinator} are missing"), &error);
        }
    }
    open.transactions.sort_by_key(|one| Reverse(one.open_for_ms));
    match blocked_partitions(brokers, &open.transactions).await {
        Ok(blocked) => open.blocked = blocked,
        Err(error) => open.note("The blocked partitions are unknown", &error),
    }
    Ok(open)
}

impl OpenTransactions {
    fn note(&mut self, what: &str, error: &Error) {
        let reason = causes(error);
        self.notes
            .push(format!("{what}: {}", reason.lines().next().unwrap_or_default()));
    }
}

async fn ask_coordinator(brokers: &mut Brokers, coordinator: i32, open: &mut OpenTransactions) -> Result<()> {
    let request = ListTransactionsRequest::default().with_state_filters(OPEN_STATES.map(str_bytes).into());
    let response = brokers.call(coordinator, &request).await?;
    accepted("listing transactions", response.error_code, None)?;
    let listed = response.transaction_states;
    if listed.is_empty() {
        return Ok(());
    }
    if listed.len() > DESCRIBED_MAX {
        let count = listed.len();
        open.notes.push(format!(
            "Broker {coordinator} has {count} open transactions. Only {DESCRIBED_MAX} of them are described."
        ));
    }
    let ids = listed.into_iter().take(DESCRIBED_MAX).map(|one| one.transactional_id);
    let request = DescribeTransactionsRequest::default().with_transactional_ids(ids.collect());
    let described = brokers.call(coordinator, &request).await?.transaction_states;
    let now = brokers.connection().now_ms()?;
    // A transaction may have ended, or moved to another coordinator, since it was listed.
    let still_open = described
        .iter()
        .filter(|one| one.error_code == 0 && OPEN_STATES.contains(&one.transaction_state.as_str()));
    open.transactions
        .extend(still_open.map(|one| DescribedTransaction::new(coordinator, one, now)));
    Ok(())
}

async fn blocked_partitions(
    brokers: &mut Brokers,
    transactions: &[DescribedTransaction],
) -> Result<Vec<BlockedPartition>> {
    let oldest = oldest_by_partition(transactions);
    if oldest.is_empty() {
        return Ok(Vec::new());
    }
    let topics: BTreeSet<&str> = oldest.keys().map(|(topic, _)| topic.as_str()).collect();
    let topics: Vec<&str> = topics.into_iter().collect();
    let leaders = leaders(&brokers.refresh(Some(&topics)).await?);
    // The end is read first. Otherwise the records of a busy partition would seem to be held back.
    let ends = offsets_at(brokers, &leaders, oldest.keys(), LATEST).await?;
    let stable = stable_offsets(brokers, &leaders, oldest.keys()).await?;
    Ok(blocked(oldest, &stable, &ends))
}

/// The first of `transactions` in each partition.
fn oldest_by_partition(transactions: &[DescribedTransaction]) -> BTreeMap<TopicPartition, &DescribedTransaction> {
    let mut oldest = BTreeMap::new();
    for transaction in transactions {
        for one in &transaction.partitions {
            oldest.entry((one.topic.clone(), one.partition)).or_insert(transaction);
        }
    }
    oldest
}

fn blocked(
    oldest: BTreeMap<TopicPartition, &DescribedTransaction>,
    stable: &FoundOffsets,
    ends: &FoundOffsets,
) -> Vec<BlockedPartition> {
    let partitions = oldest.into_iter().filter_map(|(place, transaction)| {
        let offset = |found: &FoundOffsets| found.get(&place)?.ok()?;
        Some(BlockedPartition {
            last_stable_offset: offset(stable)?,
            end_offset: offset(ends)?,
            topic: place.0,
            partition: place.1,
            oldest: transaction.transactional_id.clone(),
            open_for_ms: transaction.open_for_ms,
        })
    });
    partitions.filter(|partition| partition.held_back() > 0).collect()
}

#[cfg(test)]
mod tests {
    use wire::messages::TransactionalId;
    use wire::messages::describe_transactions_response::{TopicData, TransactionState};

    use super::*;
    use crate::message_fields::topic_name;

    fn transaction(id: &str, start_ms: i64, partitions: &[i32]) -> DescribedTransaction {
        let topic = TopicData::default()
            .with_topic(topic_name("orders"))
            .with_partitions(partitions.to_vec());
        let found = TransactionState::default()
            .with_transactional_id(TransactionalId(str_bytes(id)))
            .with_transaction_start_time_ms(start_ms)
            .with_topics(vec![topic]);
        DescribedTransaction::new(1, &found, 10_000)
    }

    fn offsets(answers: [Result<Option<i64>, i16>; 4]) -> FoundOffsets {
        (0..).map(|index| ("orders".to_owned(), index)).zip(answers).collect()
    }

    #[test]
    fn a_partition_is_blocked_by_its_oldest_transaction_while_its_stable_offset_is_behind() {
        let transactions = [
            transaction("old", 1_000, &[0, 2]),
            transaction("new", 9_000, &[0, 1, 3]),
        ];
        let stable = offsets([Ok(Some(5)), Ok(Some(7)), Ok(Some(12)), Err(6)]);
        let ends = offsets([Ok(Some(50)), Ok(Some(8)), Ok(Some(10)), Ok(Some(3))]);
        let found = blocked(oldest_by_partition(&transactions), &stable, &ends);
        let found: Vec<_> = found
            .iter()
            .map(|one| (one.partition, one.held_back(), one.oldest.as_str(), one.open_for_ms))
            .collect();
        assert_eq!(found, [(0, 45, "old", Some(9_000)), (1, 1, "new", Some(1_000))]);
    }
}
