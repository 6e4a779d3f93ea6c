//! What the changes of a mirror mean for the schema registry (SCH-1).

use super::change_mirror::invalid;
use crate::control::schema_ids::unknown_ids_record;
use crate::control::{ApiError, ControlContext, alter_configs};
use crate::image::MetadataImage;
use crate::levels::Level;
use crate::proto::{MetadataRecord, Mirror, MirrorSource};
use crate::schemas::{IGNORE_KEY, SCHEMAS_TOPIC, claim, copies_schemas, has_registry};

/// The version stays, because no running change becomes wrong.
pub(super) fn set_need(mirror: &Mirror, needs_schemas: bool) -> MetadataRecord {
    Mirror {
        needs_schemas,
        ..mirror.clone()
    }
    .into()
}

/// A broker of the previous release would stop the mirror at a key that it doesn't know.
pub(super) fn check_settings(image: &MetadataImage, source: &MirrorSource) -> Result<(), ApiError> {
    if image.level() < Level::RECOVERY && source.settings.iter().any(|setting| setting.key == IGNORE_KEY) {
        return Err(invalid(format!(
            "{IGNORE_KEY} needs a finished upgrade: run `klamm cluster upgrade finish`"
        )));
    }
    Ok(())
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
        records.extend(unknown_ids_record(image, context.now));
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
