//! A committed offset never goes back (GRP-1). After a response with an offset, no later fetch returns a lower offset,
//! and no commit of a lower offset succeeds. An offset that no member committed is never returned.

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
