//! Finds transactions that are open in a partition, but for which no coordinator will write a marker.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use wire::messages::describe_producers_response::ProducerState;
use wire::messages::{ListTransactionsRequest, ProducerId};

use super::coordinators::{describe_transaction, list_transactions, partitions_of};
use super::producers::{Selection, selected_producers};
use crate::brokers::Brokers;
use crate::groups::{TopicPartition, current_leaders};

const STATE_TOPIC: &str = "__transaction_state";

/// The hanging transactions in the selected replicas whose last record is older than `before`, in ms since 1970.
pub async fn find_hanging(
    brokers: &mut Brokers,
    selection: Selection<'_>,
    before: i64,
) -> Result<Vec<(TopicPartition, ProducerState)>> {
    let mut open = selected_producers(brokers, selection).await?;
    open.retain(|(_, producer)| producer.current_txn_start_offset >= 0 && producer.last_timestamp < before);
    if !open.is_empty() {
        let known = coordinated(brokers, open.iter().map(|(_, producer)| producer.producer_id).collect()).await?;
        open.retain(|(partition, producer)| !known.contains_key(&(producer.producer_id, partition.clone())));
    }
    Ok(open)
}

/// For each of these producers, the partitions to which its coordinator will still write a transaction marker. Each
/// has the producer's transactional id.
pub async fn coordinated(
    brokers: &mut Brokers,
    producers: BTreeSet<ProducerId>,
) -> Result<BTreeMap<(ProducerId, TopicPartition), String>> {
    // Fail if a partition of `__transaction_state` has no leader, because no broker lists that partition's
    // transactions. These transactions would be reported as hanging, although they may be committed.
    for ((topic, index), leader) in current_leaders(brokers).await? {
        ensure!(
            topic != STATE_TOPIC || leader >= 0,
            "{topic}-{index} has no leader, so its transactions are unknown: start its replicas, then search again"
        );
    }
    let request = ListTransactionsRequest::default().with_producer_id_filters(producers.into_iter().collect());
    let mut known = BTreeMap::new();
    for (_, listing) in list_transactions(brokers, &request).await? {
        let found = describe_transaction(brokers, &listing.transactional_id).await?;
        for place in found.iter().flat_map(|(_, found)| partitions_of(found)) {
            known.insert((listing.producer_id, place), listing.transactional_id.to_string());
        }
    }
    Ok(known)
}
