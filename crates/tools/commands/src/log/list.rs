//! `klamm log list`: the logs that brokers have set aside.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::cluster::{AsideLog, describe_brokers, distinct};
use admin::rescue::search;
use admin::words::join_ids;
use anyhow::Result;
use clap::Args;
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};

/// `klamm log list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// List each log of this topic with its path, instead of one line for each topic
    topic: Option<String>,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

impl ListArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut logs, mut check) = search(&mut Brokers::reach(&self.connection).await?).await?;
        let brokers = describe_brokers(&mut self.connection.connect().await?).await?.nodes;
        for down in brokers.iter().filter(|node| node.fenced == Some(true)) {
            check.miss(format!("the logs of broker {}", down.id), "it is down");
        }
        logs.retain(|log| self.topic.as_ref().is_none_or(|topic| *topic == log.topic));
        logs.sort_by(|a, b| (&a.topic, a.partition, a.broker).cmp(&(&b.topic, b.partition, b.broker)));
        self.output.write(&logs, |logs| match &self.topic {
            _ if logs.is_empty() && !check.is_yes() => "none found, but the search is incomplete".to_owned(),
            _ if logs.is_empty() => "no log is set aside".to_owned(),
            Some(_) => by_log(logs),
            None => by_topic(logs),
        })?;
        // Only an empty list is taken as a yes.
        if logs.is_empty() {
            return Ok(check.into_result()?);
        }
        for part in check.unchecked() {
            note(&format!("note: {part}"));
        }
        Ok(())
    }
}

fn by_log(logs: &[AsideLog]) -> String {
    let row = |log: &AsideLog| {
        [
            log.partition.to_string(),
            log.broker.to_string(),
            log.id_text().to_owned(),
            log.size_bytes.to_string(),
            log.path.clone(),
            log.reason.clone(),
        ]
    };
    let header = ["partition", "broker", "id", "bytes", "path", "reason"];
    table(&header, logs.iter().map(row))
}

fn by_topic(logs: &[AsideLog]) -> String {
    let mut topics: BTreeMap<(&str, &str), Vec<&AsideLog>> = BTreeMap::new();
    for log in logs {
        topics.entry((&log.topic, log.id_text())).or_default().push(log);
    }
    let rows = topics.into_iter().map(|((topic, id), logs)| {
        [
            topic.to_owned(),
            id.to_owned(),
            distinct(&logs, |log| log.partition).len().to_string(),
            join_ids(&distinct(&logs, |log| log.broker)),
            logs.iter().map(|log| log.size_bytes).sum::<u64>().to_string(),
            distinct(&logs, |log| log.reason.as_str()).join("; "),
        ]
    });
    table(&["topic", "id", "partitions", "brokers", "bytes", "reason"], rows)
}
