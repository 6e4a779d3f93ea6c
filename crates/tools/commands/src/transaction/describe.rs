//! `klamm transaction describe`: the state of transactional ids, according to their coordinators.

use admin::brokers::Brokers;
use admin::transactions::{TransactionPartition, described_transaction};
use admin::words::or_dash;
use anyhow::Result;
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

/// `klamm transaction describe`.
#[derive(Debug, Args)]
pub struct DescribeArgs {
    /// Transactional ids
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl DescribeArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let mut all = Vec::new();
        for id in &self.ids {
            all.push(described_transaction(&mut brokers, id).await?);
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

/// The partitions as in `orders-0,orders-1`, or `-` for none.
pub(super) fn joined(partitions: &[TransactionPartition]) -> String {
    let names: Vec<String> = partitions
        .iter()
        .map(|one| format!("{}-{}", one.topic, one.partition))
        .collect();
    or_dash((!names.is_empty()).then(|| names.join(",")))
}
