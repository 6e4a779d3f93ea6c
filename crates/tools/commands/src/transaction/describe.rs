//! `klamm transaction describe`: the state of transactional ids, according to their coordinators.

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::output::{Output, or_dash, table};
use admin::transactions::{describe_transaction, partitions_of};
use anyhow::{Context as _, Result};
use clap::Args;
use serde::Serialize;

use super::transaction_command::now_ms;

/// `klamm transaction describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Transactional ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DescribedTransaction {
    transactional_id: String,
    pub(super) state: String,
    pub(super) producer_id: i64,
    producer_epoch: i16,
    coordinator: i32,
    pub(super) timeout_ms: i32,
    /// `None` unless a transaction is open.
    open_for_ms: Option<i64>,
    pub(super) partitions: Vec<Partition>,
}

#[derive(Debug, Serialize)]
pub(super) struct Partition {
    pub(super) topic: String,
    pub(super) partition: i32,
}

impl DescribeArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let mut all = Vec::new();
        for id in &self.ids {
            all.push(describe(&mut brokers, id).await?);
        }
        self.output.write(&all, |all| {
            let rows = all.iter().map(|one| {
                [
                    one.transactional_id.clone(),
                    one.state.clone(),
                    one.producer_id.to_string(),
                    one.producer_epoch.to_string(),
                    one.coordinator.to_string(),
                    one.timeout_ms.to_string(),
                    or_dash(one.open_for_ms),
                    joined(&one.partitions),
                ]
            });
            let header = [
                "transactional id",
                "state",
                "producer id",
                "epoch",
                "coordinator",
                "timeout ms",
                "open for ms",
                "partitions",
            ];
            table(&header, rows)
        })
    }
}

pub(super) async fn describe(brokers: &mut Brokers, id: &str) -> Result<DescribedTransaction> {
    let found = describe_transaction(brokers, id).await?;
    let (coordinator, found) =
        found.with_context(|| format!("no transactional id {id}; see `klamm transaction list`"))?;
    let partitions = partitions_of(&found);
    let (start, now) = (found.transaction_start_time_ms, now_ms()?);
    Ok(DescribedTransaction {
        transactional_id: id.to_owned(),
        state: found.transaction_state.to_string(),
        producer_id: found.producer_id.0,
        producer_epoch: found.producer_epoch,
        coordinator,
        timeout_ms: found.transaction_timeout_ms,
        open_for_ms: (start >= 0 && !partitions.is_empty()).then(|| (now - start).max(0)),
        partitions: partitions
            .into_iter()
            .map(|(topic, partition)| Partition { topic, partition })
            .collect(),
    })
}

/// The partitions as in `orders-0,orders-1`, or `-` for none.
pub(super) fn joined(partitions: &[Partition]) -> String {
    let names: Vec<String> = partitions
        .iter()
        .map(|one| format!("{}-{}", one.topic, one.partition))
        .collect();
    or_dash((!names.is_empty()).then(|| names.join(",")))
}
