//! Stores the outcome of a transaction for a topic whose logs are out of service.

use types::{ErrorCode, TopicId};

use crate::control::{ApiError, Decision};
use crate::image::MetadataImage;
use crate::proto::{StoreOutcomeResponse, StoredOutcome};
use crate::record::uuid_from;

/// Stores nothing for a topic that is gone for good. A repeated request succeeds.
pub(in crate::control) fn store_outcome(
    image: &MetadataImage,
    outcome: &StoredOutcome,
) -> Result<Decision<StoreOutcomeResponse>, ApiError> {
    let id = uuid_from(&outcome.topic_id).map_err(|error| ApiError::new(ErrorCode::InvalidRequest, error))?;
    if image.topic_by_id(TopicId(id)).is_some() {
        // The coordinator's metadata is too old to have the topic, which needs a real marker.
        return Err(ApiError::new(ErrorCode::TopicAlreadyExists, "the topic exists"));
    }
    Ok(Decision {
        records: Vec::from_iter(image.may_return(TopicId(id)).then(|| outcome.clone().into())),
        response: StoreOutcomeResponse {},
    })
}
