//! Keeps the schema registry's highest id in the metadata, where it outlasts any loss in `_schemas` (SCH-1).

use types::TimestampMs;

use super::Decision;
use crate::image::MetadataImage;
use crate::proto::{MetadataRecord, SchemaIds, StoreSchemaIdResponse};

/// The highest id never falls.
pub(super) fn store_schema_id(image: &MetadataImage, highest_id: i32) -> Decision<StoreSchemaIdResponse> {
    let ids = image.schema_ids();
    let raised = (highest_id > ids.highest_id).then(|| SchemaIds { highest_id, ..ids }.into());
    Decision {
        records: raised.into_iter().collect(),
        response: StoreSchemaIdResponse {},
    }
}

/// Makes the registry leave a gap before its next id, because records may have ids that it has never seen.
pub(super) fn unknown_ids_record(image: &MetadataImage, now: TimestampMs) -> MetadataRecord {
    let ids = image.schema_ids();
    let unknown_ids_ms = now.0.max(ids.unknown_ids_ms.saturating_add(1));
    SchemaIds { unknown_ids_ms, ..ids }.into()
}
