//! Marks the start of an active controller's records (HISTORY-2).
//!
//! MIR-6: a new producer never gets an id of another cluster. With its first mark, a cluster moves its producer ids to a
//! random place. Otherwise a new producer's batch could pass as the duplicate of a mirrored one, and be lost.

use types::ProducerId;

use super::{ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{HistoryMark, MarkHistoryRequest, MarkHistoryResponse, ProducerIds};

/// Builds a mark that no other controller writes.
pub fn mark_history(
    image: &MetadataImage,
    _: &MarkHistoryRequest,
    context: &mut ControlContext<'_>,
) -> Decision<MarkHistoryResponse> {
    let mark = HistoryMark {
        // The time separates the marks of two processes with the same seed.
        id: ((context.random)() ^ context.now.0.cast_unsigned()).max(1),
        offset: image.offset().0,
    };
    let mut records = vec![mark.into()];
    let moves_ids = !image.next_producer_id().is_random();
    let moves_ids = moves_ids && !bugs::is_planted(bugs::Bug::MirrorSharesProducerIds);
    if moves_ids {
        let moved = ProducerIds {
            broker_id: -1,
            broker_epoch: -1,
            next_producer_id: ProducerId::random_start(mark.id).0,
        };
        records.push(moved.into());
    }
    Decision {
        records,
        response: MarkHistoryResponse {},
    }
}
