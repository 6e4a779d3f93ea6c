//! `klamm transaction list`: the transactional ids that the coordinators know.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::duration::parse_duration;
use admin::output::{Output, table};
use admin::transactions::list_transactions;
use anyhow::Result;
use clap::Args;
use serde::Serialize;
use wire::messages::ListTransactionsRequest;

/// The states in which a transaction still lacks markers.
const OPEN: [&str; 4] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/// `klamm transaction list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Only transactions that haven't ended
    #[arg(long)]
    open: bool,
    /// Only transactions that have been open for longer than this, as in 90s, 10m, 2h
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    older_than: Option<Duration>,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ListedTransaction {
    transactional_id: String,
    state: String,
    producer_id: i64,
    coordinator: i32,
}

impl ListArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let age_ms = self.older_than.map(|age| i64::try_from(age.as_millis())).transpose()?;
        let request = ListTransactionsRequest::default().with_duration_filter(age_ms.unwrap_or(-1));
        let only_open = self.open || age_ms.is_some();
        let mut listed: Vec<ListedTransaction> = list_transactions(&mut brokers, &request)
            .await?
            .into_iter()
            .filter(|(_, one)| !only_open || OPEN.contains(&one.transaction_state.as_str()))
            .map(|(coordinator, one)| ListedTransaction {
                transactional_id: one.transactional_id.to_string(),
                state: one.transaction_state.to_string(),
                producer_id: one.producer_id.0,
                coordinator,
            })
            .collect();
        listed.sort_by(|one, other| one.transactional_id.cmp(&other.transactional_id));
        self.output.write(&listed, |listed| {
            if listed.is_empty() {
                return if only_open {
                    "no such transactions"
                } else {
                    "no transactions"
                }
                .to_owned();
            }
            let rows = listed.iter().map(|one| {
                [
                    one.transactional_id.clone(),
                    one.state.clone(),
                    one.producer_id.to_string(),
                    one.coordinator.to_string(),
                ]
            });
            table(&["transactional id", "state", "producer id", "coordinator"], rows)
        })
    }
}
