//! `klamm topic delete`.

use admin::connection::Connection;
use admin::error_advice::refusal;
use admin::mirrors::offsets_lost_with;
use admin::output::{Output, note, table};
use admin::topics::{delete_topics, deletion_warning};
use anyhow::{Result, ensure};
use clap::Args;
use serde::Serialize;
use types::ErrorCode;

use crate::question::ask;

/// `klamm topic delete`.
#[derive(Debug, Args)]
pub struct DeleteArgs {
    /// Names of the topics
    #[arg(required = true, value_name = "NAME")]
    names: Vec<String>,
    /// Succeed if a topic doesn't exist
    #[arg(long)]
    if_exists: bool,
    /// Don't ask on a terminal before an internal or mirrored topic is deleted
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DeletedTopic {
    topic: String,
    deleted: bool,
}

impl DeleteArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut cluster = self.connection.connect().await?;
        self.confirm().await?;
        let responses = delete_topics(&mut cluster, &self.names, self.connection.timeout_ms()).await?;
        let mut results = Vec::new();
        let mut failures = Vec::new();
        for topic in responses {
            let name = topic.name.map(|name| name.to_string()).unwrap_or_default();
            let is_missing = topic.error_code == ErrorCode::UnknownTopicOrPartition.code();
            if is_missing && self.if_exists {
                results.push(DeletedTopic {
                    topic: name,
                    deleted: false,
                });
                continue;
            }
            let what = format!("deleting topic {name}");
            match refusal(&what, topic.error_code, topic.error_message.as_deref()) {
                Some(error) => failures.push(error.to_string()),
                None => results.push(DeletedTopic {
                    topic: name,
                    deleted: true,
                }),
            }
        }
        if !results.is_empty() {
            self.output.write(&results, |results| {
                let word = |deleted: bool| if deleted { "yes" } else { "no" }.to_owned();
                table(
                    &["topic", "deleted"],
                    results.iter().map(|topic| [topic.topic.clone(), word(topic.deleted)]),
                )
            })?;
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    /// Says what is lost with each internal or mirrored topic. Asks only on a terminal, so that scripts keep working.
    async fn confirm(&self) -> Result<()> {
        let mut warnings: Vec<String> = self.names.iter().filter_map(|name| deletion_warning(name)).collect();
        warnings.extend(offsets_lost_with(&self.connection, &self.names).await);
        if warnings.is_empty() {
            return Ok(());
        }
        note(&warnings.join("\n"));
        ensure!(
            self.yes || ask("Delete anyway?")? != Some(false),
            "no topic was deleted"
        );
        Ok(())
    }
}
