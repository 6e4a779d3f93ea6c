//! `klamm topic empty`.

use admin::brokers::Brokers;
use admin::topics::{Emptying, describe_one};
use anyhow::{Result, ensure};
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

use crate::question::confirm;

/// `klamm topic empty`.
#[derive(Debug, Args)]
pub struct EmptyArgs {
    /// Name of the topic
    name: String,
    /// Empty only this partition
    #[arg(short, long, value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// Don't ask before the records are deleted
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl EmptyArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let topic = describe_one(&mut self.connection.connect().await?, &self.name).await?;
        let mut brokers = Brokers::reach(&self.connection).await?;
        let emptying = Emptying::plan(&mut brokers, &topic, self.partition).await?;
        if !self.yes {
            let part = self
                .partition
                .map(|partition| format!("partition {partition} of "))
                .unwrap_or_default();
            let (records, name, cluster) = (emptying.records, &self.name, self.connection.bootstrap());
            confirm(&format!(
                "Delete up to {records} records of {part}topic {name} at {cluster}? This can't be undone."
            ))?;
            // DeleteRecords knows a topic only by its name.
            let current = describe_one(&mut self.connection.connect().await?, name).await?;
            ensure!(
                current.topic_id == topic.topic_id,
                "topic {name} was deleted and created again since the question, so no record was deleted"
            );
        }
        let emptied = emptying.apply(&mut brokers, self.connection.timeout_ms()).await?;
        self.output.write(&emptied, |emptied| {
            let rows = emptied
                .iter()
                .map(|one| [one.partition.to_string(), one.start_offset.to_string()]);
            table(&["partition", "start offset"], rows)
        })
    }
}
