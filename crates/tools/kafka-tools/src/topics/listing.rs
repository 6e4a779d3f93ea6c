//! `kafka-topics --list`, and the topics that match `--topic`.

use admin::connection::{Cluster, Connection};
use admin::error_advice::accepted;
use admin::output::write_line;
use anyhow::{Result, bail};
use wire::messages::MetadataRequest;

use crate::toolkit::options::Options;
use crate::toolkit::topic_filter::TopicFilter;

/// A topic in the metadata.
#[derive(Debug)]
pub(crate) struct NamedTopic {
    pub(crate) name: String,
    pub(crate) id: types::Uuid,
    pub(crate) internal: bool,
}

pub(super) async fn list(options: &Options, connection: &Connection) -> Result<()> {
    let mut cluster = connection.connect().await?;
    let topics = matching(&mut cluster, options).await?;
    write_line(&topics.join("\n"))
}

/// All topics, ordered by name.
pub(crate) async fn all_topics(cluster: &mut Cluster) -> Result<Vec<NamedTopic>> {
    let request = MetadataRequest::default()
        .with_topics(None)
        .with_allow_auto_topic_creation(false);
    let response = cluster.call(&request).await?;
    accepted("listing topics", response.error_code, None)?;
    let named = response.topics.into_iter().filter_map(|topic| {
        Some(NamedTopic {
            name: topic.name?.to_string(),
            id: topic.topic_id,
            internal: topic.is_internal,
        })
    });
    let mut topics: Vec<NamedTopic> = named.collect();
    topics.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(topics)
}

/// The names of the topics that match `--topic`, or of all topics.
pub(super) async fn matching(cluster: &mut Cluster, options: &Options) -> Result<Vec<String>> {
    let filter = match options.value("topic")? {
        Some(pattern) => TopicFilter::parse(pattern)?,
        None => TopicFilter::all()?,
    };
    let without_internal = options.has("exclude-internal");
    let topics = all_topics(cluster).await?.into_iter();
    let meant = topics.filter(|topic| filter.includes(&topic.name) && !(topic.internal && without_internal));
    Ok(meant.map(|topic| topic.name).collect())
}

/// Refuses a `--topic` without any match, unless `--if-exists` is given.
pub(super) fn ensure_found(found: &[String], options: &Options) -> Result<()> {
    let asked = options.value("topic")?.unwrap_or_default();
    if !asked.is_empty() && found.is_empty() && !options.has("if-exists") {
        bail!("Topic '{asked}' does not exist as expected");
    }
    Ok(())
}
