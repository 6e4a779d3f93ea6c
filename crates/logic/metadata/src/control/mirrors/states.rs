//! Pauses, resumes and stops mirrored topics.

use types::{ErrorCode, TopicId};

use super::change_mirror::invalid;
use super::epochs::stop_change;
use crate::control::ApiError;
use crate::image::{MetadataImage, TopicImage};
use crate::proto::{MetadataRecord, Mirror, MirrorState, MirrorTopic, SetMirrorState, StopTopics};
use crate::record::uuid_from;

/// A stopped topic stays stopped, because producers may have written to it.
pub(super) fn set_state(
    image: &MetadataImage,
    mirror: &Mirror,
    change: &SetMirrorState,
) -> Result<Vec<MetadataRecord>, ApiError> {
    if change.state() == MirrorState::Stopped {
        return Err(invalid("only a stop sets the state STOPPED"));
    }
    let state = change.state().into();
    let topics = change.topic_ids.iter().filter_map(|id| mirrored(image, mirror, id));
    let changed = topics.filter(|(_, topic)| topic.state != state);
    Ok(changed
        .map(|(_, topic)| MirrorTopic { state, ..topic.clone() }.into())
        .collect())
}

/// Opens all topics for producers in one Raft entry.
pub(super) fn stop(
    image: &MetadataImage,
    mirror: &Mirror,
    change: &StopTopics,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let mut records = Vec::new();
    for stopped in &change.topics {
        let Some((topic, state)) = mirrored(image, mirror, &stopped.topic_id) else {
            continue;
        };
        let is_checked = state.state() == MirrorState::Stopping && stopped.stop_offsets.len() == topic.partitions.len();
        if !is_checked && !change.force {
            let message = format!("topic {} was resumed or has grown since its check", topic.name);
            return Err(ApiError::new(ErrorCode::InvalidUpdateVersion, message));
        }
        let state = MirrorTopic {
            state: MirrorState::Stopped.into(),
            stop_offsets: stopped.stop_offsets.clone(),
            diverged: Vec::new(),
            ..state.clone()
        };
        records.push(state.into());
        records.extend(
            topic
                .partitions_with_ids()
                .map(|(id, partition)| stop_change(id, partition).into()),
        );
    }
    Ok(records)
}

/// The topic with this id, if it belongs to the mirror and isn't stopped.
fn mirrored<'a>(image: &'a MetadataImage, mirror: &Mirror, id: &[u8]) -> Option<(&'a TopicImage, &'a MirrorTopic)> {
    let id = TopicId(uuid_from(id).ok()?);
    let state = image
        .mirror_topic(id)
        .filter(|state| state.mirror == mirror.name && !state.is_stopped())?;
    Some((image.topic_by_id(id)?, state))
}
