//! The commands for partitions: `describe-producers` and `abort`.

use admin::brokers::Brokers;
use admin::transactions::{Selection, abort_in_partition, open_at, selected_producers};
use anyhow::{Context as _, Result};
use wire::messages::describe_producers_response::ProducerState;

use super::command::{or_none, print_table, required_number, required_text};
use crate::toolkit::options::Options;

/// The replicas that `--topic`, `--partition` and `--broker-id` select.
pub(super) fn selection(options: &Options) -> Result<Selection<'_>> {
    Ok(Selection {
        partition: options.number("partition")?,
        broker: options.number("broker-id")?,
        topic: options.value("topic")?,
    })
}

pub(super) async fn describe(brokers: &mut Brokers, options: &Options) -> Result<()> {
    options.require(&["topic", "partition"])?;
    let head = [
        "ProducerId",
        "ProducerEpoch",
        "LatestCoordinatorEpoch",
        "LastSequence",
        "LastTimestamp",
        "CurrentTransactionStartOffset",
    ];
    let producers = selected_producers(brokers, selection(options)?).await?;
    let rows = producers.iter().map(|(_, producer)| {
        [
            producer.producer_id.0.to_string(),
            producer.producer_epoch.to_string(),
            producer.coordinator_epoch.to_string(),
            producer.last_sequence.to_string(),
            producer.last_timestamp.to_string(),
            or_none(producer.current_txn_start_offset),
        ]
    });
    print_table(head, rows)
}

/// Writes an abort marker to one partition, without the coordinator.
pub(super) async fn abort(brokers: &mut Brokers, options: &Options) -> Result<()> {
    let (name, index) = (required_text(options, "topic")?, required_number(options, "partition")?);
    let producer = producer_to_abort(brokers, options, &format!("{name}-{index}")).await?;
    abort_in_partition(brokers, name, index, &producer).await
}

async fn producer_to_abort(brokers: &mut Brokers, options: &Options, partition: &str) -> Result<ProducerState> {
    if let Some(offset) = options.number::<i64>("start-offset")? {
        return open_at(brokers, selection(options)?, offset).await?.with_context(|| {
            format!("Could not find any open transactions starting at offset {offset} on partition {partition}")
        });
    }
    let id = options.number::<i64>("producer-id")?.context(
        "The transaction to abort must be identified either with --start-offset or with --producer-id, \
         --producer-epoch, and --coordinator-epoch",
    )?;
    Ok(ProducerState::default()
        .with_producer_id(id.into())
        .with_producer_epoch(required_number::<i16>(options, "producer-epoch")?.into())
        .with_coordinator_epoch(required_number(options, "coordinator-epoch")?))
}
