//! Stores, settles and forgets the requests of `klamm erase`. `image/erasures.rs` has the rules of their records.

use prost::Message as _;
use types::{ErrorCode, TimestampMs};

use super::coordinator_topics::is_coordinator_topic;
use crate::control::{ApiError, Decision};
use crate::image::{DIGEST_BYTES, ERASED_KEYS_MAX, MetadataImage, TopicImage};
use crate::proto::{EraseRequest, EraseResponse, Erasure, ErasureChange, ErasureScope, MetadataRecord};
use crate::record::uuid_bytes;
use crate::schemas::is_registrys;

/// The limits of all stored requests. The size is that of about 500,000 keys, which take about 40 MB on each node.
const REQUESTS_MAX: usize = 10_000;
const STORED_BYTES_MAX: usize = 8 << 20;

/// Checks that the records of `key_count` keys may be erased from the topics of this name.
///
/// # Errors
/// There is no such topic, it is internal, or a limit is reached.
pub fn check_erasable(image: &MetadataImage, name: &str, key_count: usize) -> Result<(), ApiError> {
    if !(1..=ERASED_KEYS_MAX).contains(&key_count) {
        let message = format!("a request must have 1 to {ERASED_KEYS_MAX} keys");
        return Err(ApiError::new(ErrorCode::InvalidRequest, message));
    }
    if is_coordinator_topic(name) || is_registrys(image, name) {
        let message = "the topic is internal, and the cluster depends on its records";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    if image.topic(name).is_none() && image.kept_topics().all(|it| it.name != name || it.is_undeleted) {
        let message = "there is no such topic, and no deleted one is kept";
        return Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message));
    }
    check_room(image, key_count * DIGEST_BYTES)
}

fn check_room(image: &MetadataImage, bytes: usize) -> Result<(), ApiError> {
    let erasures = image.erasures();
    if erasures.requests().count() < REQUESTS_MAX && erasures.size_bytes() + bytes <= STORED_BYTES_MAX {
        return Ok(());
    }
    let message = "the cluster stores too many requests: drop the finished ones with `klamm erase --forget`";
    Err(ApiError::new(ErrorCode::PolicyViolation, message))
}

/// The request also covers the topic's predecessors, and the deleted topics of its name.
pub(in crate::control) fn erase(
    image: &MetadataImage,
    request: &EraseRequest,
    now: TimestampMs,
) -> Result<Decision<EraseResponse>, ApiError> {
    let (name, id) = (request.topic.as_str(), image.erasures().next_id());
    check_erasable(image, name, request.digests.len() / DIGEST_BYTES)?;
    let topic = image.topic(name);
    if topic.map(|topic| uuid_bytes(topic.id.0)).unwrap_or_default() != request.topic_id {
        let message = "the topic was deleted or created meanwhile";
        return Err(ApiError::new(ErrorCode::UnknownTopicId, message));
    }
    let erasure = Erasure {
        id,
        topic: request.topic.clone(),
        time_ms: now.0,
        digests: request.digests.clone(),
        keeps_tombstones: request.keeps_tombstones,
        settled_ms: 0,
    };
    let mut records = vec![MetadataRecord::from(erasure.clone())];
    if let Some(topic) = topic {
        check_ends(image, topic, request)?;
        records.push(MetadataRecord::from(ErasureScope {
            erasure_id: id,
            topic_id: request.topic_id.clone(),
            ends: request.ends.clone(),
            ..ErasureScope::default()
        }));
    }
    let kept = image.kept_topics().filter(|it| it.name == name && !it.is_undeleted);
    let mut former = Vec::from_iter(kept.map(|kept| kept.id()));
    let named = Vec::from_iter(former.iter().copied().chain(topic.map(|topic| topic.id)));
    former.extend(named.iter().flat_map(|id| image.predecessors(*id)));
    former.retain(|id| image.topic_by_id(*id).is_none());
    let covered = former.iter().copied().chain(topic.map(|topic| topic.id));
    records.extend(covered.flat_map(|id| image.erasures().made_up(id, &erasure)));
    records.extend(former.into_iter().map(|topic| {
        MetadataRecord::from(ErasureScope {
            erasure_id: id,
            topic_id: uuid_bytes(topic.0),
            is_whole: true,
            ..ErasureScope::default()
        })
    }));
    check_room(image, records.iter().map(MetadataRecord::encoded_len).sum())?;
    Ok(Decision {
        records,
        response: EraseResponse { id },
    })
}

/// A deposed leader's end would leave out the records of its successor. A mirrored log has the epochs of its source.
fn check_ends(image: &MetadataImage, topic: &TopicImage, request: &EraseRequest) -> Result<(), ApiError> {
    let is_mirrored = image.is_mirrored(topic.id);
    let mut pairs = topic.partitions.iter().zip(&request.ends);
    if topic.partitions.len() == request.ends.len()
        && pairs.all(|(partition, end)| is_mirrored || end.epoch == partition.leader_epoch.0)
    {
        return Ok(());
    }
    let message = "the topic has got another leader or partition meanwhile";
    Err(ApiError::new(ErrorCode::FencedLeaderEpoch, message))
}

/// Only settled requests can be forgotten.
pub(in crate::control) fn change_erasures(
    image: &MetadataImage,
    request: &ErasureChange,
    now: TimestampMs,
) -> Result<Decision<EraseResponse>, ApiError> {
    let all = image.erasures().requests_for(&request.topic);
    let concerned = Vec::from_iter(all.filter(|it| it.id <= request.through_id));
    let is_settled = concerned.iter().all(|it| it.settled_ms != 0);
    if request.forgets && !is_settled {
        let message = "the erasure isn't finished: see `klamm erase --status`";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    let id = concerned.last().map_or(0, |last| last.id);
    let change = ErasureChange {
        through_id: id,
        settled_ms: now.0.max(1),
        ..request.clone()
    };
    let is_news = id > 0 && (request.forgets || !is_settled);
    Ok(Decision {
        records: Vec::from_iter(is_news.then(|| change.into())),
        response: EraseResponse { id },
    })
}
