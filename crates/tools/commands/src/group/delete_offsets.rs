//! `klamm group delete-offsets`.

use admin::brokers::Brokers;
use admin::groups::{delete_offsets, listed_groups};
use admin::mirrors::counted;
use admin::printable::printable;
use anyhow::{Context as _, Result};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::ConnectionArgs;
use terminal::output::Output;

use super::undo::UndoHint;

/// `klamm group delete-offsets`.
#[derive(Debug, Args)]
pub struct DeleteOffsetsArgs {
    /// The group
    name: String,
    /// The topic. No member may subscribe to it, and a share group must have no members
    #[arg(short, long)]
    topic: String,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
struct DeletedOffsets {
    group: String,
    topic: String,
    partitions: Vec<i32>,
}

impl DeleteOffsetsArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        let groups = listed_groups(&mut brokers).await?;
        let group = groups.iter().find(|group| group.group == self.name);
        let group = group.with_context(|| {
            format!(
                "no group {}, or you may not describe it; see `klamm group list`",
                printable(&self.name)
            )
        })?;
        let hint = UndoHint::prepare(&mut brokers, &self.name).await;
        let result = DeletedOffsets {
            partitions: delete_offsets(&mut brokers, group, &self.topic).await?,
            group: self.name,
            topic: self.topic,
        };
        hint.show(&mut brokers).await;
        self.output.write(&result, |result| {
            let (group, topic) = (printable(&result.group), printable(&result.topic));
            let partitions = counted(result.partitions.len(), "partition");
            format!("deleted the offsets of {group} in {partitions} of {topic}")
        })
    }
}
