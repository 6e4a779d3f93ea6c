//! A committed offset never goes back (GRP-1). Once the coordinator has returned or confirmed an offset, no later
//! OffsetFetch returns a lower one, and no later commit of a lower one succeeds. An offset that no member committed is
//! never returned.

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
