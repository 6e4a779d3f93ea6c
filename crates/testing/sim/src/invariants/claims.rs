//! Checks that clients see only committed offsets (promise VIS). When a broker returns a high watermark or a
//! partition's latest offset, all records below that offset must really be committed.

use std::sync::Arc;

use ::metadata::MetadataImage;
use types::{PartitionIndex, TopicIdPartition};

use super::high_watermark::HighWatermarks;
use super::{CommittedLog, Violation};
use crate::clients::TOPIC;
use crate::history::History;

pub(super) fn check(
    history: &History,
    committed: &CommittedLog,
    copies: &HighWatermarks,
    image: Option<&Arc<MetadataImage>>,
) -> Result<(), Violation> {
    let claims = history.take_claims();
    let Some(topic) = image.and_then(|image| image.topic(TOPIC)) else {
        return Ok(());
    };
    for claim in claims {
        let id = TopicIdPartition {
            topic_id: topic.id,
            partition: PartitionIndex(claim.partition),
        };
        if claim.end > committed.end(id) && !copies.is_unseen(id, claim.node) {
            return Err(Violation::new(
                "VIS",
                format!("{claim:?}, but only records below {} were visible", committed.end(id)),
            ));
        }
    }
    Ok(())
}
