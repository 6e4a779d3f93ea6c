//! VIS: a member gets the record that the log has at the acquired offset. With `read_committed` it gets no record of an
//! aborted transaction (TXN-2). A dead letter has the value of its record (SHR-5).

use super::story::{Content, Story};
use crate::invariants::Violation;

pub(super) fn check(story: &Story<'_>) -> Result<(), Violation> {
    for tale in &story.tales {
        let (promise, value) = match &tale.content {
            Content::Record(value) => ("VIS", Some(value.as_str())),
            Content::Marker => ("VIS", None),
            Content::Hidden => ("TXN-2", None),
        };
        let is_deleted = story.deleted_ms(tale.offset).is_some();
        let is_right = |found: Option<&[u8]>| found == value.map(str::as_bytes) || (is_deleted && found.is_none());
        if !tale
            .deliveries
            .iter()
            .all(|it| is_right(it.record.as_ref().and_then(|record| record.value.as_deref())))
        {
            return Err(story.broken(promise, tale, "was delivered with another content"));
        }
        if value.is_some() && !tale.letters.iter().all(|it| is_right(it.value.as_deref())) {
            return Err(story.broken("SHR-5", tale, "has a dead letter with another content"));
        }
    }
    Ok(())
}
