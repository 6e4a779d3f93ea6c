//! Marks the start of an active controller's records (HISTORY-2).

use super::{ControlContext, Decision};
use crate::image::MetadataImage;
use crate::proto::{HistoryMark, MarkHistoryRequest, MarkHistoryResponse};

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
    Decision {
        records: vec![mark.into()],
        response: MarkHistoryResponse {},
    }
}
