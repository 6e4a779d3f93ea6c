//! `klamm transaction find-hanging`: open transactions that no coordinator knows.

use std::time::Duration;

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::cluster::View;
use admin::command_line::CommandLine;
use admin::transactions::{Selection, find_hanging, now_ms};
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, table};

/// `klamm transaction find-hanging`.
#[derive(Debug, Args)]
pub struct FindHangingArgs {
    /// Search only this topic [default: all]
    #[arg(short, long)]
    topic: Option<String>,
    /// Search only this partition of --topic
    #[arg(short, long, requires = "topic", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Search the replicas on this broker [default: the leaders]
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Only transactions whose last record is older than this; use the brokers' transaction.max.timeout.ms
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_duration)]
    older_than: Duration,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct HangingTransaction {
    topic: String,
    partition: i32,
    start_offset: i64,
    producer_id: i64,
    producer_epoch: i32,
    last_timestamp: i64,
}

impl FindHangingArgs {
    pub(super) async fn run(self) -> Result<()> {
        let view = View::ask(&mut self.connection.connect().await?).await;
        let check = if self.topic.is_some() {
            view.of_named()
        } else {
            view.of_all_topics()
        };
        let mut brokers = Brokers::reach(&self.connection).await?;
        let selection = Selection {
            topic: self.topic.as_deref(),
            partition: self.partition,
            broker: self.broker,
        };
        let now = now_ms()?;
        let before = now - i64::try_from(self.older_than.as_millis())?;
        let hanging: Vec<HangingTransaction> = find_hanging(&mut brokers, selection, before)
            .await?
            .into_iter()
            .map(|((topic, partition), producer)| HangingTransaction {
                topic,
                partition,
                start_offset: producer.current_txn_start_offset,
                producer_id: producer.producer_id.0,
                producer_epoch: producer.producer_epoch,
                last_timestamp: producer.last_timestamp,
            })
            .collect();
        self.output.write(&hanging, |hanging| {
            let Some(first) = hanging.first() else {
                if !check.is_yes() {
                    return "none found, but the search is incomplete".to_owned();
                }
                return completed(
                    "no hanging transactions; `klamm transaction list --open` shows those that a coordinator will end",
                );
            };
            let rows = hanging.iter().map(|one| {
                [
                    one.topic.clone(),
                    one.partition.to_string(),
                    one.start_offset.to_string(),
                    one.producer_id.to_string(),
                    one.producer_epoch.to_string(),
                    (now.saturating_sub(one.last_timestamp) / 60_000).to_string(),
                ]
            });
            let abort = CommandLine::new(&self.connection, ["transaction", "abort"])
                .option("--topic", &first.topic)
                .option("--partition", first.partition)
                .option("--start-offset", first.start_offset);
            format!(
                "{}\nto abort the first: {abort}",
                table(
                    &[
                        "topic",
                        "partition",
                        "start offset",
                        "producer id",
                        "epoch",
                        "idle minutes"
                    ],
                    rows
                ),
            )
        })?;
        Ok(check.into_result()?)
    }
}
