//! `find-hanging`: finds transactions that are open in a partition, but for which no coordinator will write a marker.

use std::collections::BTreeSet;

use admin::brokers::Brokers;
use admin::groups::{TopicPartition, current_leaders};
use anyhow::{Result, ensure};
use wire::messages::{ListTransactionsRequest, ProducerId};

use super::command::{now_ms, print_table};
use super::coordinators::{description, listings};
use super::producers::selected_producers;
use crate::toolkit::options::Options;

const MINUTE_MS: i64 = 60_000;
/// The default of `--max-transaction-timeout`, which equals the default of the broker's `transaction.max.timeout.ms`.
const TIMEOUT_MINUTES: i32 = 15;
const STATE_TOPIC: &str = "__transaction_state";
const HEAD: [&str; 8] = [
    "Topic",
    "Partition",
    "ProducerId",
    "ProducerEpoch",
    "CoordinatorEpoch",
    "StartOffset",
    "LastTimestamp",
    "Duration(min)",
];

pub(super) async fn find(brokers: &mut Brokers, options: &Options) -> Result<()> {
    ensure!(
        options.has("topic") || options.has("broker-id"),
        "The `find-hanging` command requires either --topic or --broker-id to limit the scope of the search"
    );
    ensure!(
        options.has("topic") || !options.has("partition"),
        "The --partition argument requires --topic to be provided"
    );
    let minutes = options.number("max-transaction-timeout")?.unwrap_or(TIMEOUT_MINUTES);
    let now = now_ms()?;
    let before = now - i64::from(minutes) * MINUTE_MS;
    let mut open = selected_producers(brokers, options).await?;
    open.retain(|(_, producer)| producer.current_txn_start_offset >= 0 && producer.last_timestamp < before);
    if !open.is_empty() {
        let known = coordinated(brokers, open.iter().map(|(_, producer)| producer.producer_id).collect()).await?;
        open.retain(|(partition, producer)| !known.contains(&(producer.producer_id, partition.clone())));
    }
    let rows = open.into_iter().map(|((topic, index), producer)| {
        [
            topic,
            index.to_string(),
            producer.producer_id.0.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.current_txn_start_offset.to_string(),
            producer.last_timestamp.to_string(),
            (now.saturating_sub(producer.last_timestamp) / MINUTE_MS).to_string(),
        ]
    });
    print_table(HEAD, rows)
}

/// For each of these producers, the partitions to which its coordinator will still write a transaction marker.
async fn coordinated(
    brokers: &mut Brokers,
    producers: BTreeSet<ProducerId>,
) -> Result<BTreeSet<(ProducerId, TopicPartition)>> {
    // Fail if a partition of `__transaction_state` has no leader, because no broker lists that partition's
    // transactions. These transactions would be reported as hanging, although they may be committed.
    for ((topic, index), leader) in current_leaders(brokers).await? {
        ensure!(
            topic != STATE_TOPIC || leader >= 0,
            "{topic}-{index} has no leader, so its transactions are unknown: start its replicas, then search again"
        );
    }
    let request = ListTransactionsRequest::default().with_producer_id_filters(producers.into_iter().collect());
    let mut known = BTreeSet::new();
    for (_, listing) in listings(brokers, &request).await? {
        let found = description(brokers, &listing.transactional_id).await?;
        for topic in found.iter().flat_map(|(_, found)| &found.topics) {
            let indexes = topic.partitions.iter();
            known.extend(indexes.map(|index| (listing.producer_id, (topic.topic.to_string(), *index))));
        }
    }
    Ok(known)
}
