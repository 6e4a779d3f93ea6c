//! Deletes topics by name or by id (KIP-516). Brokers delete partition directories by topic id, so a new topic with the
//! same name never inherits old data.

use std::collections::BTreeMap;

use thiserror::Error;
use types::TopicId;

use super::coordinator_topics::is_coordinator_topic;
use super::kept_topics::entry_of;
use crate::audit::AUDIT_TOPIC;
use crate::control::{ControlContext, Decision, QuotaUsedUp};
use crate::image::{MetadataImage, TopicImage};
use crate::proto::{DeleteTopicItem, DeleteTopicResult, DeleteTopicsRequest, DeleteTopicsResponse, RemoveTopic};
use crate::record::{uuid_bytes, uuid_from};
use crate::schemas::{PROTECTED, is_registrys};

/// Why DeleteRecords refuses a topic whose `cleanup.policy` is only `compact`.
pub const ONLY_COMPACTED: &str = "the topic is compacted, so brokers refuse to delete its records. Set \
    cleanup.policy=compact,delete with retention.ms=-1 and retention.bytes=-1, empty it, and set them back";

/// Why a topic isn't deleted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum DeleteTopicError {
    /// No topic of that name.
    #[error("no topic of that name")]
    UnknownName,
    /// No topic of that id.
    #[error("no topic of that id")]
    UnknownId,
    /// The request gives neither a name nor an id, gives both, or names the same topic twice.
    #[error("{0}")]
    Invalid(&'static str),
    /// The topic is the schema registry's.
    #[error("{}", PROTECTED)]
    Registry,
    /// A pattern such as `.*` matches these topics by accident, and their deletion can't be undone.
    #[error(
        "this internal topic holds the state of all groups or transactions; to erase that, run `klamm topic delete NAME --purge`"
    )]
    Coordinators,
    /// The topic has the audit trail.
    #[error("this internal topic holds the audit trail; to erase that, run `klamm topic delete NAME --purge`")]
    Audit,
    /// The client has exceeded its `controller_mutation_rate` quota.
    #[error(transparent)]
    QuotaUsedUp(#[from] QuotaUsedUp),
}

/// Handles DeleteTopics. Each topic succeeds or fails independently.
pub fn delete_topics(
    image: &MetadataImage,
    request: &DeleteTopicsRequest,
    context: &mut ControlContext<'_>,
) -> Decision<DeleteTopicsResponse> {
    let mut records = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    let found: Vec<_> = request.topics.iter().map(|item| find(image, item)).collect();
    let mut times: BTreeMap<TopicId, usize> = BTreeMap::new();
    for topic in found.iter().flatten() {
        *times.entry(topic.id).or_default() += 1;
    }
    for (item, found) in request.topics.iter().zip(found) {
        let decided = found.and_then(|topic| {
            // As in Kafka, a topic that appears twice in the request, by name and by id, isn't deleted. The client may
            // have meant two different topics.
            if times.get(&topic.id).is_some_and(|times| *times > 1) {
                let message = "The provided topic name maps to an ID that was already supplied.";
                return Err(DeleteTopicError::Invalid(message));
            }
            check_deletable(image, topic.name.as_str())?;
            context.charge(image, usize::try_from(topic.partition_count()).unwrap_or(0))?;
            Ok(())
        });
        let error = decided.err();
        let mut result = DeleteTopicResult {
            name: item.name.clone(),
            topic_id: item.topic_id.clone(),
            error_code: error.map_or(0, |error| error.code().code().into()),
            error_message: error.map(|error| error.to_string()).unwrap_or_default(),
        };
        if let Ok(topic) = found {
            result.topic_id = uuid_bytes(topic.id.0);
            result.name = topic.name.as_str().to_owned();
            if decided.is_ok() {
                let topic_id = result.topic_id.clone();
                records.push(match entry_of(image, topic, context) {
                    Some(kept) => kept.into(),
                    None => RemoveTopic { topic_id }.into(),
                });
            }
        }
        topics.push(result);
    }
    Decision {
        records,
        response: DeleteTopicsResponse { topics },
    }
}

/// Refuses the topics that DeleteTopics never deletes.
///
/// # Errors
/// The topic is the registry's or a coordinator's.
pub fn check_deletable(image: &MetadataImage, name: &str) -> Result<(), DeleteTopicError> {
    if is_registrys(image, name) {
        return Err(DeleteTopicError::Registry);
    }
    if name == AUDIT_TOPIC {
        return Err(DeleteTopicError::Audit);
    }
    if is_coordinator_topic(name) {
        return Err(DeleteTopicError::Coordinators);
    }
    Ok(())
}

fn find<'a>(image: &'a MetadataImage, item: &DeleteTopicItem) -> Result<&'a TopicImage, DeleteTopicError> {
    let topic = match (item.name.is_empty(), item.topic_id.is_empty()) {
        (false, true) => image.topic(&item.name).ok_or(DeleteTopicError::UnknownName)?,
        (true, false) => uuid_from(&item.topic_id)
            .ok()
            .and_then(|id| image.topic_by_id(TopicId(id)))
            .ok_or(DeleteTopicError::UnknownId)?,
        // The entry has both a name and an id, or neither. A broker refuses such an entry itself, with Kafka's message,
        // and doesn't forward it to the controller.
        _ => return Err(DeleteTopicError::Invalid("give either a topic name or a topic id")),
    };
    Ok(topic)
}
