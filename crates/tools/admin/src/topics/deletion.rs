//! Deletes a topic, for the command and for the console. The topic is looked up first, and then deleted by its id. So a
//! topic that takes the name in between stays.

use std::time::Duration;

use anyhow::{Context as _, Result};
use metadata::proto::PurgeTopicRequest;
use metadata::proto::kept_call::Call;
use metadata::record::uuid_bytes;
use types::{ErrorCode, TopicId};
use wire::messages::DeleteTopicsRequest;
use wire::messages::delete_topics_request::DeleteTopicState;

use super::changes::{VERSION_WITH_STATES, delete_topics};
use super::kept::{DeletedTopic, ask, ask_all, id_in, preview};
use crate::brokers::{Brokers, metadata_request};
use crate::connection::Cluster;
use crate::error_advice::accepted;
use crate::words::join_ids;

/// A broker that hangs delays a deletion by at most this time.
const ROOM_WITHIN: Duration = Duration::from_secs(3);

/// The deletion of one topic, before it is made.
#[derive(Debug, Clone, Default)]
pub struct Deletion {
    /// The topic's name.
    pub topic: String,
    /// `None` if the topic is missing, or if the cluster has no topic ids.
    pub id: Option<TopicId>,
    /// Whether a topic has this name.
    pub exists: bool,
    /// How long the cluster would keep the topic. 0 if the deletion can't be undone.
    pub keep_ms: i64,
    /// Whether the cluster has a bucket, whose copy outlasts a purge.
    pub has_bucket: bool,
    /// Whether a mirror copies the topic. Controllers of 0.5 don't tell.
    pub is_mirrored: bool,
    /// The brokers that would discard logs of it at once. Empty until [`check_room`] has run.
    pub without_room: Vec<i32>,
}

impl Deletion {
    /// Looks a topic up. It changes nothing.
    pub async fn plan(cluster: &mut Cluster, name: &str) -> Result<Self> {
        let (what, topic) = (format!("deleting topic {name}"), name.to_owned());
        if let Some(mut reply) = ask(cluster, &what, preview(vec![topic.clone()])).await? {
            let found = reply.previews.pop().context("the response doesn't name the topic")?;
            let id = id_in(&found.topic_id);
            return Ok(Self {
                topic,
                id,
                exists: id.is_some(),
                keep_ms: found.keep_ms,
                has_bucket: found.has_bucket,
                is_mirrored: found.is_mirrored,
                without_room: Vec::new(),
            });
        }
        // Any other error is left to DeleteTopics, which may not need Describe on the topic.
        let found = cluster
            .call(&metadata_request(Some(&[name])))
            .await?
            .topics
            .pop()
            .unwrap_or_default();
        Ok(Self {
            topic,
            id: Some(TopicId(found.topic_id)).filter(|id| *id != TopicId::ZERO),
            exists: found.error_code != ErrorCode::UnknownTopicOrPartition.code(),
            ..Self::default()
        })
    }

    /// Says that the logs don't fit.
    pub fn room_warning(&self) -> Option<String> {
        let (topic, brokers) = (&self.topic, join_ids(&self.without_room));
        (!self.without_room.is_empty()).then(|| {
            format!("Broker {brokers} has no room to keep topic {topic}, and discards its logs at once. An undelete may be impossible.")
        })
    }

    /// Deletes the topic. The cluster keeps it for [`Self::keep_ms`].
    pub async fn apply(&self, cluster: &mut Cluster, timeout_ms: i32) -> Result<()> {
        let what = format!("deleting topic {}", self.topic);
        let takes_ids = cluster.version_of::<DeleteTopicsRequest>() >= Some(VERSION_WITH_STATES);
        let mut results = match self.id.filter(|_| takes_ids) {
            _ if !self.exists => return accepted(&what, ErrorCode::UnknownTopicOrPartition.code(), None),
            Some(id) => {
                let topic = DeleteTopicState::default().with_name(None).with_topic_id(id.0);
                let request = DeleteTopicsRequest::default()
                    .with_topics(vec![topic])
                    .with_timeout_ms(timeout_ms);
                cluster.call(&request).await?.responses
            }
            None => delete_topics(cluster, std::slice::from_ref(&self.topic), timeout_ms).await?,
        };
        let result = results.pop().context("the response doesn't name the topic")?;
        if result.error_code == ErrorCode::UnknownTopicId.code() {
            let message = "it was deleted meanwhile, and a new topic of this name stays";
            return accepted(&what, ErrorCode::UnknownTopicOrPartition.code(), Some(message));
        }
        accepted(&what, result.error_code, result.error_message.as_deref())
    }

    /// Deletes the topic, and keeps nothing. Earlier topics of this name stay.
    pub async fn purge(&self, cluster: &mut Cluster, timeout_ms: i32) -> Result<()> {
        match self.id {
            Some(id) if purge(cluster, &self.topic, id).await? => Ok(()),
            _ => self.apply(cluster, timeout_ms).await,
        }
    }
}

impl DeletedTopic {
    /// Makes the brokers discard the kept logs.
    pub async fn purge(&self, cluster: &mut Cluster) -> Result<()> {
        purge(cluster, &self.topic, self.topic_id).await.map(drop)
    }
}

/// Asks the running brokers whether they have room for all these topics. Returns the brokers that haven't answered.
pub async fn check_room(brokers: &mut Brokers, deletions: &mut [Deletion]) -> Vec<i32> {
    let mut kept = Vec::from_iter(deletions.iter_mut().filter(|deletion| deletion.keep_ms > 0));
    let (names, mut silent) = (Vec::from_iter(kept.iter().map(|it| it.topic.clone())), Vec::new());
    if names.is_empty() {
        return silent;
    }
    for (broker, reply) in ask_all(brokers, "checking the free space", preview(names), ROOM_WITHIN).await {
        silent.extend(reply.is_err().then_some(broker));
        for (deletion, found) in kept.iter_mut().zip(reply.unwrap_or_default().previews) {
            deletion
                .without_room
                .extend((!found.without_room.is_empty()).then_some(broker));
        }
    }
    silent
}

/// The topics among `names` that a mirror copies. Unlike the list of mirrors, this needs only Describe on these topics.
pub(crate) async fn mirrored_among(cluster: &mut Cluster, names: Vec<String>) -> Result<Vec<String>> {
    let reply = ask(cluster, "looking for mirrored topics", preview(names.clone())).await?;
    let previews = names.into_iter().zip(reply.unwrap_or_default().previews);
    Ok(previews
        .filter_map(|(name, found)| found.is_mirrored.then_some(name))
        .collect())
}

/// False if the cluster has no purge, because it keeps nothing.
async fn purge(cluster: &mut Cluster, name: &str, id: TopicId) -> Result<bool> {
    let call = Call::Purge(PurgeTopicRequest {
        topic_id: uuid_bytes(id.0),
    });
    Ok(ask(cluster, &format!("purging topic {name}"), call).await?.is_some())
}
