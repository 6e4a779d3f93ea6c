//! The segments of a log whose indexes seem to be wrong. Reads add them without the log's lock, and the log's owner
//! checks them later.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use types::Offset;

/// The base offsets of the segments that await a check of their indexes.
#[derive(Debug, Default)]
pub(crate) struct SuspectSegments(Mutex<Content>);

#[derive(Debug, Default)]
struct Content {
    waiting: BTreeSet<Offset>,
    /// The segments whose rebuild has met a damaged batch. Otherwise each read would start another rebuild.
    damaged: BTreeSet<Offset>,
    numbers: u64,
}

impl SuspectSegments {
    pub(crate) fn add(&self, base_offset: Offset) {
        let mut content = self.0.lock();
        if !content.damaged.contains(&base_offset) {
            content.waiting.insert(base_offset);
        }
    }

    pub(crate) fn any(&self) -> bool {
        !self.0.lock().waiting.is_empty()
    }

    pub(crate) fn take(&self) -> Vec<Offset> {
        std::mem::take(&mut self.0.lock().waiting).into_iter().collect()
    }

    pub(crate) fn on_damaged(&self, base_offset: Offset) {
        self.0.lock().damaged.insert(base_offset);
    }

    pub(crate) fn on_repaired(&self, base_offset: Offset) {
        let mut content = self.0.lock();
        content.waiting.remove(&base_offset);
        content.damaged.remove(&base_offset);
    }

    /// Lets the segments whose rebuild has failed be checked again. Call it when a damaged batch may have left the log.
    pub(crate) fn retry_damaged(&self) {
        let content = &mut *self.0.lock();
        content.waiting.append(&mut content.damaged);
    }

    /// A number that no other check of this log gets, for the names of its temporary files.
    pub(crate) fn next_number(&self) -> u64 {
        let mut content = self.0.lock();
        content.numbers += 1;
        content.numbers
    }
}
