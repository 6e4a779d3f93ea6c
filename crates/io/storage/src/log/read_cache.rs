//! A cache for reads of a log's closed segments: the positions where earlier reads ended, and one open file.
//!
//! READ-3: a position is valid only in the file that it was found in. Before compaction or a truncation changes files,
//! the log replaces its cache. Reads that are still running keep the old cache, which stores no more positions.

use std::sync::Arc;

use parking_lot::Mutex;
use types::Offset;

use crate::file_system::File;

/// Maximum number of cached read positions. It is enough for the few consumers that read one log at a time.
const MAX_POSITIONS: usize = 8;

/// The file position of the batch that follows offset `next_offset - 1`. A read verifies it before relying on it.
#[derive(Debug, Clone, Copy)]
struct BatchPosition {
    segment: Offset,
    next_offset: Offset,
    position: u64,
}

#[derive(Debug, Default)]
struct Content {
    positions: Vec<BatchPosition>,
    /// The base offset and the open file of the most recently read closed segment.
    file: Option<(Offset, Arc<dyn File>)>,
    is_outdated: bool,
}

/// Cached read positions and one open segment file of a log. Clones share the content.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReadCache(Arc<Mutex<Content>>);

impl ReadCache {
    /// Drops the cached read positions, and closes the cached file.
    pub(crate) fn clear(&self) {
        let mut content = self.0.lock();
        (content.positions, content.file) = (Vec::new(), None);
    }

    /// Replaces the cache with an empty one. Reads that are still running can neither use the old positions nor add new
    /// ones (READ-3).
    pub(crate) fn replace(&mut self) {
        std::mem::take(self).outdate();
    }

    /// Makes all reads like those from before [`Self::replace`], while a file may be the old or the new one.
    pub(crate) fn outdate(&self) {
        *self.0.lock() = Content {
            is_outdated: true,
            ..Content::default()
        };
    }

    /// Whether compaction, a truncation or a move has replaced this cache.
    pub(crate) fn is_outdated(&self) -> bool {
        self.0.lock().is_outdated
    }

    pub(crate) fn has_file(&self) -> bool {
        self.0.lock().file.is_some()
    }

    pub(crate) fn file(&self, segment: Offset) -> Option<Arc<dyn File>> {
        let content = self.0.lock();
        let (_, file) = content
            .file
            .as_ref()
            .filter(|(base_offset, _)| *base_offset == segment)?;
        Some(Arc::clone(file))
    }

    pub(crate) fn keep_file(&self, segment: Offset, file: &Arc<dyn File>) {
        let mut content = self.0.lock();
        // The old file gives up its place in the budget of open files first.
        content.file = None;
        content.file = (!content.is_outdated && file.may_stay_open()).then(|| (segment, Arc::clone(file)));
    }

    /// Where the batch at `offset` starts, when an earlier read ended just before it.
    pub(crate) fn position(&self, segment: Offset, offset: Offset) -> Option<u64> {
        let content = self.0.lock();
        let mut positions = content.positions.iter();
        let known = positions.find(|known| known.segment == segment && known.next_offset == offset)?;
        Some(known.position)
    }

    /// Caches `position` as the file position of `next_offset`, where a read has ended. Drops the entry for `from`,
    /// where that read began.
    pub(crate) fn remember(&self, segment: Offset, from: Offset, next_offset: Offset, position: u64) {
        let mut content = self.0.lock();
        if content.is_outdated {
            return;
        }
        let positions = &mut content.positions;
        positions.retain(|known| known.segment != segment || known.next_offset != from);
        if positions.len() >= MAX_POSITIONS {
            positions.remove(0);
        }
        positions.push(BatchPosition {
            segment,
            next_offset,
            position,
        });
    }
}
