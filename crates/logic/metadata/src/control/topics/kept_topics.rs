//! Begins and ends the keeping of deleted topics.

use std::cmp::Reverse;

use bytes::Bytes;
use types::{ErrorCode, TopicId};

use super::delete_topics::DeleteTopicError;
use crate::control::{ApiError, ControlContext, Decision};
use crate::image::{MetadataImage, TopicImage};
use crate::proto::{
    Config, DeletionPreview, ExpireKeptTopicsRequest, ExpireKeptTopicsResponse, ForgetTopic, KeptTopic, Message,
    MetadataRecord, Partition, PreviewDeletionRequest, PreviewDeletionResponse, PurgeTopicRequest, PurgeTopicResponse,
    RemoveTopic, TierMark,
};
use crate::record::{MAX_ENTRY_BYTES, uuid_bytes, uuid_from};
use crate::schemas::is_registrys;

/// Each kept partition costs memory on all nodes, and directories on its brokers.
const KEPT_PARTITIONS_MAX: usize = 100_000;
/// The records of an undelete must fit into one Raft entry. They repeat the entry, with the topic's id in each.
const KEPT_BYTES_MAX: usize = MAX_ENTRY_BYTES / 4;
/// The list of deletions is bounded (HISTORY-1), and the brokers must see each id in it.
const EXPIRED_AT_ONCE: usize = 500;

/// The entry for a topic that is deleted now. `None` if nothing is kept.
pub(super) fn entry_of(
    image: &MetadataImage,
    topic: &TopicImage,
    context: &mut ControlContext<'_>,
) -> Option<KeptTopic> {
    let keep_ms = Some(image.topic_keep_ms(topic, context.defaults.undo)).filter(|ms| *ms > 0)?;
    let configs = image.topic_config(&topic.name).iter().map(|(key, value)| Config {
        key: key.clone(),
        value: Some(value.clone()),
        ..Config::default()
    });
    let partitions = topic.partitions_with_ids().map(|(id, partition)| Partition {
        topic_id: Bytes::new(),
        ..partition.to_record(id)
    });
    let marks = topic
        .partitions
        .iter()
        .filter_map(|partition| partition.tier.as_deref());
    let marks = marks.map(|mark| TierMark {
        topic_id: Bytes::new(),
        ..mark.clone()
    });
    let kept = KeptTopic {
        topic_id: uuid_bytes(topic.id.0),
        name: topic.name.to_string(),
        deleted_ms: context.now.0,
        deadline_ms: context.now.0.saturating_add(keep_ms),
        configs: configs.collect(),
        partitions: partitions.collect(),
        marks: marks.collect(),
        successor_id: uuid_bytes(context.new_topic_id(image).0),
        ..KeptTopic::default()
    };
    (kept.encoded_len() <= KEPT_BYTES_MAX).then_some(kept)
}

pub(in crate::control) fn preview_deletion(
    image: &MetadataImage,
    request: &PreviewDeletionRequest,
    context: &mut ControlContext<'_>,
) -> Decision<PreviewDeletionResponse> {
    let previews = request.names.iter().map(|name| {
        let kept = image.topic(name).and_then(|topic| entry_of(image, topic, context));
        DeletionPreview {
            keep_ms: kept.map_or(0, |kept| kept.deadline_ms - kept.deleted_ms),
            ..image.preview_without_keeping(name)
        }
    });
    Decision::unchanged(PreviewDeletionResponse {
        previews: previews.collect(),
    })
}

/// Erases a topic that exists or is kept. A repeated request succeeds.
pub(in crate::control) fn purge_topic(
    image: &MetadataImage,
    request: &PurgeTopicRequest,
) -> Result<Decision<PurgeTopicResponse>, ApiError> {
    let refusal = |error: DeleteTopicError| ApiError::new(error.code(), error);
    let id = TopicId(uuid_from(&request.topic_id).unwrap_or_default());
    let records = match (image.topic_by_id(id), image.kept_topic(id)) {
        (Some(topic), _) if is_registrys(image, topic.name.as_str()) => {
            return Err(refusal(DeleteTopicError::Registry));
        }
        (Some(_), _) => vec![
            RemoveTopic {
                topic_id: uuid_bytes(id.0),
            }
            .into(),
            forget(id, true),
        ],
        (None, Some(kept)) if kept.is_undeleted => {
            return Err(ApiError::new(
                ErrorCode::InvalidRequest,
                "the topic was undeleted meanwhile, and nothing was erased",
            ));
        }
        (None, Some(_)) => vec![forget(id, true)],
        (None, None) if image.was_deleted(id) => Vec::new(),
        (None, None) => return Err(refusal(DeleteTopicError::UnknownId)),
    };
    Ok(Decision {
        records,
        response: PurgeTopicResponse {},
    })
}

/// Forgets the kept topics whose deadline has passed, and the oldest ones above the limit of partitions.
pub fn expire_kept_topics(
    image: &MetadataImage,
    request: &ExpireKeptTopicsRequest,
) -> Decision<ExpireKeptTopicsResponse> {
    let (mut due, mut others): (Vec<_>, Vec<_>) = image
        .kept_topics()
        .partition(|kept| kept.deadline_ms <= request.agreed_ms);
    others.sort_by_key(|kept| Reverse(kept.deleted_ms));
    let mut partitions = 0;
    due.extend(others.into_iter().filter(|kept| {
        partitions += kept.partitions.len();
        partitions > KEPT_PARTITIONS_MAX
    }));
    Decision {
        records: due
            .iter()
            .take(EXPIRED_AT_ONCE)
            .map(|kept| forget(kept.id(), false))
            .collect(),
        response: ExpireKeptTopicsResponse {},
    }
}

/// Notes a broker's unclean shutdown in the kept topics for which `is_unclean` holds. The broker may have missed their
/// deletion, and would have left their ISR now.
pub(in crate::control) fn unclean_records(
    image: &MetadataImage,
    broker: i32,
    is_unclean: impl Fn(&KeptTopic) -> bool,
) -> Vec<MetadataRecord> {
    let open = image
        .kept_topics()
        .filter(|kept| !kept.is_undeleted && !kept.unclean_brokers.contains(&broker));
    let hosted = open.filter(|kept| kept.partitions.iter().any(|it| it.replicas.contains(&broker)));
    let noted = hosted.filter(|kept| is_unclean(kept)).cloned().map(|mut kept| {
        kept.unclean_brokers.push(broker);
        MetadataRecord::from(kept)
    });
    noted.collect()
}

fn forget(id: TopicId, is_purge: bool) -> MetadataRecord {
    let topic_id = uuid_bytes(id.0);
    ForgetTopic { topic_id, is_purge }.into()
}
