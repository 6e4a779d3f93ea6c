//! `klamm transaction list`: the transactional ids that the coordinators know.

use std::time::Duration;

use admin::brokers::Brokers;
use admin::transactions::{ListedTransaction, listed_transactions};
use anyhow::Result;
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::duration::parse_duration;
use terminal::output::{Output, table};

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
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ListArgs {
    pub(super) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let only_open = self.open || self.older_than.is_some();
        let mut listed = listed_transactions(&mut brokers, self.older_than).await?;
        if only_open {
            listed.retain(ListedTransaction::is_open);
        }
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
