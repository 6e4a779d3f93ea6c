//! `klamm topic list`.

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::mirrors::bytes_text;
use admin::topics::{KeptLogs, NO_UNDO, SizedTopic, kept_logs, list_with_sizes};
use admin::words::utc_text;
use anyhow::{Context as _, Result};
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, table};

/// `klamm topic list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Leave out internal topics, such as __consumer_offsets
    #[arg(long)]
    exclude_internal: bool,
    /// List the deleted topics that are kept for `klamm topic undelete`
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ListArgs {
    pub(crate) async fn run(self) -> Result<()> {
        if self.deleted {
            let kept = kept_logs(&mut Brokers::reach(&self.connection).await?, false)
                .await?
                .context(NO_UNDO)?;
            return self.output.write(&kept, |kept| deleted_table(kept));
        }
        let topics = list_with_sizes(&self.connection, self.exclude_internal).await?;
        self.output.write(&topics, |topics| {
            if topics.is_empty() {
                return completed("no topics that you may see; create one with `klamm topic create NAME`");
            }
            // The last column appears only if it marks a topic.
            let columns = 4 + usize::from(topics.iter().any(|topic| topic.listed.internal));
            let rows = topics.iter().map(
                |SizedTopic {
                     listed: topic,
                     size_bytes,
                 }| {
                    let cells = [
                        topic.topic.clone(),
                        topic.partitions.to_string(),
                        topic.replication_factor.to_string(),
                        size_bytes.map_or_else(|| "unknown".to_owned(), bytes_text),
                        if topic.internal { "yes" } else { "no" }.to_owned(),
                    ];
                    cells.into_iter().take(columns)
                },
            );
            table(
                &["topic", "partitions", "replicas", "size", "internal"][..columns],
                rows,
            )
        })
    }
}

fn deleted_table(all: &[KeptLogs]) -> String {
    if all.is_empty() {
        return "no deleted topic that you may describe is kept; klamm.undo.keep.ms sets the time".to_owned();
    }
    let row = |kept: &KeptLogs| {
        [
            kept.deleted.topic.clone(),
            kept.deleted.topic_id.to_string(),
            utc_text(kept.deleted.deleted_ms),
            utc_text(kept.deleted.kept_until_ms),
            kept.deleted.partitions.to_string(),
            kept.partitions_with_logs.to_string(),
            kept.size_bytes.to_string(),
        ]
    };
    table(
        &[
            "topic",
            "id",
            "deleted",
            "kept until",
            "partitions",
            "with logs",
            "bytes",
        ],
        all.iter().map(row),
    )
}
