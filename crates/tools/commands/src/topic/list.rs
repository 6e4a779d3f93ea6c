//! `klamm topic list`.

use admin::connection::Connection;
use admin::output::{Output, table};
use admin::topics::list_topics;
use anyhow::Result;
use clap::Args;

/// `klamm topic list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Leave out internal topics, such as __consumer_offsets
    #[arg(long)]
    exclude_internal: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

impl ListArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        let topics = list_topics(&mut cluster, self.exclude_internal).await?;
        self.output.write(&topics, |topics| {
            if topics.is_empty() {
                return "no topics yet; create one with `klamm topic create NAME`".to_owned();
            }
            // The last column appears only if it marks a topic.
            let columns = 3 + usize::from(topics.iter().any(|topic| topic.internal));
            let rows = topics.iter().map(|topic| {
                let cells = [
                    topic.topic.clone(),
                    topic.partitions.to_string(),
                    topic.replication_factor.to_string(),
                    if topic.internal { "yes" } else { "no" }.to_owned(),
                ];
                cells.into_iter().take(columns)
            });
            table(&["topic", "partitions", "replicas", "internal"][..columns], rows)
        })
    }
}
