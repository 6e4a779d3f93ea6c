//! `klamm log discard`: deletes logs that brokers have set aside.

use admin::brokers::Brokers;
use admin::rescue::{aside_logs, call_about};
use anyhow::{Result, ensure};
use clap::Args;
use metadata::proto::set_aside_call::Call;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;

/// `klamm log discard`.
#[derive(Debug, Args)]
pub struct DiscardArgs {
    /// The topic whose set-aside logs are deleted. A topic of this name keeps the logs that it serves
    topic: String,
    /// Only the logs with this topic id, as `klamm log list` shows it
    #[arg(long, allow_hyphen_values = true)]
    id: Option<String>,
    /// Only the logs on this broker
    #[arg(long, value_name = "ID")]
    broker: Option<i32>,
    /// Only the logs of this partition
    #[arg(long)]
    partition: Option<i32>,
    /// Delete the logs. Without this option, the command only says what it would delete
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl DiscardArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let mut logs = aside_logs(&mut brokers).await?;
        logs.retain(|log| {
            log.topic == self.topic
                && self.id.as_ref().is_none_or(|id| id == log.id_text())
                && self.broker.is_none_or(|broker| broker == log.broker)
                && self.partition.is_none_or(|partition| partition == log.partition)
        });
        ensure!(
            !logs.is_empty(),
            "no such log of {} is set aside: see `klamm log list`",
            self.topic
        );
        let bytes: u64 = logs.iter().map(|log| log.size_bytes).sum();
        let what = format!("{} set-aside log(s) of {} with {bytes} bytes", logs.len(), self.topic);
        ensure!(self.yes, "nothing was changed: give --yes to delete {what} for good");
        call_about(&mut brokers, &logs, Call::Discard).await?;
        self.output.write(&logs, |_| format!("deleted {what}"))
    }
}
