//! `kafka-topics --list`, and the topics that match `--topic`.

use admin::connection::{Cluster, Connection};
use admin::topics::list_topics;
use anyhow::{Result, bail};
use terminal::output::write_line;

use crate::toolkit::options::Options;
use crate::toolkit::topic_filter::TopicFilter;

pub(super) async fn list(options: &Options, connection: &Connection) -> Result<()> {
    let mut cluster = connection.connect().await?;
    let topics = matching(&mut cluster, options).await?;
    write_line(&topics.join("\n"))
}

/// The names of the topics that match `--topic`, or of all topics.
async fn matching(cluster: &mut Cluster, options: &Options) -> Result<Vec<String>> {
    let filter = match options.value("topic")? {
        Some(pattern) => TopicFilter::parse(pattern)?,
        None => TopicFilter::all()?,
    };
    let topics = list_topics(cluster, options.has("exclude-internal")).await?;
    let names = topics.into_iter().map(|topic| topic.topic);
    Ok(names.filter(|name| filter.includes(name)).collect())
}

/// Like [`matching`], but fails if no topic matches `--topic`, unless `--if-exists` is given.
pub(super) async fn existing(cluster: &mut Cluster, options: &Options) -> Result<Vec<String>> {
    let found = matching(cluster, options).await?;
    let asked = options.value("topic")?.unwrap_or_default();
    if !asked.is_empty() && found.is_empty() && !options.has("if-exists") {
        bail!("Topic '{asked}' does not exist as expected");
    }
    Ok(found)
}
