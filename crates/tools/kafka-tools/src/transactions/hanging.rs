//! `find-hanging`: finds transactions that are open in a partition, but for which no coordinator will write a marker.

use admin::brokers::Brokers;
use admin::transactions::find_hanging;
use anyhow::{Result, ensure};

use super::command::{now_ms, print_table};
use super::producers::selection;
use crate::toolkit::options::Options;

const MINUTE_MS: i64 = 60_000;
/// The default of `--max-transaction-timeout`, which equals the default of the broker's `transaction.max.timeout.ms`.
const TIMEOUT_MINUTES: i32 = 15;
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
    let open = find_hanging(brokers, selection(options)?, before).await?;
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
