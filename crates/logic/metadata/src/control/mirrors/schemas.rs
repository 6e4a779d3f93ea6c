//! What the changes of a mirror mean for the schema registry (SCH-1).

use super::change_mirror::invalid;
use crate::control::schema_ids::unknown_ids_record;
use crate::control::{ApiError, ControlContext, alter_configs};
use crate::image::MetadataImage;
use crate::proto::{MetadataRecord, Mirror};
use crate::schemas::{SCHEMAS_TOPIC, claim, copies_schemas, has_registry};

/// The version stays, because no running change becomes wrong.
pub(super) fn set_need(mirror: &Mirror, needs_schemas: bool) -> MetadataRecord {
    Mirror {
        needs_schemas,
        ..mirror.clone()
    }
    .into()
}

/// The records that follow those of a stop. They protect `_schemas` from the moment that it takes writes. They also ask
/// for a gap, unless all of the source's ids have arrived.
pub(super) fn after_stop(
    image: &MetadataImage,
    mirror: &Mirror,
    is_forced: bool,
    stop: &[MetadataRecord],
    context: &ControlContext<'_>,
) -> Result<Vec<MetadataRecord>, ApiError> {
    let mut records = Vec::new();
    let copy = image
        .topic(SCHEMAS_TOPIC)
        .filter(|topic| copies_schemas(image, &mirror.name) && image.is_mirrored(topic.id));
    if !stop.is_empty() && (is_forced || copy.is_none()) {
        records.push(unknown_ids_record(image, context.now));
    }
    if let Some(topic) = copy.filter(|topic| topic.partition_count() == 1 && has_registry(image)) {
        let mut stopped = image.clone();
        stopped.replay_all(stop).map_err(invalid)?;
        if !stopped.is_mirrored(topic.id) {
            let is_one = image.min_insync_replicas(&topic.name) == config::MinIsr::Set(1);
            records.extend(alter_configs(&stopped, &claim(image, is_one), context).records);
        }
    }
    Ok(records)
}
