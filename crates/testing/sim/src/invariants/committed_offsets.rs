//! Checks that a consumer group's committed offset never decreases (GRP-1). Once the coordinator has returned or
//! confirmed an offset, no later OffsetFetch returns a lower offset, and no later commit of a lower offset succeeds.
//! The coordinator never returns an offset that no member committed.

use super::Violation;
use crate::history::History;

pub(super) fn check(history: &History) -> Result<(), Violation> {
    for told in history.take_offsets_told() {
        if told.offset < told.at_least {
            return Err(Violation::new(
                "GRP-1",
                format!("the committed offset decreased: {told:?}"),
            ));
        }
        if told.offset > told.at_most {
            return Err(Violation::new(
                "GRP-1",
                format!("no client committed this offset: {told:?}"),
            ));
        }
    }
    Ok(())
}
