//! What the readers of one log share: the positions where their reads have ended, one open file, the division of segments into
//! pieces, and the checked pieces that another reader is about to need.
//!
//! Each read moves one position from its start to its end, so a position stands for one reader. A piece is kept only while an active
//! reader is close behind it. A lone reader thus keeps nothing, and its buffer stays in the CPU's cache.
//!
//! READ-3: a position is valid only in the file that it was found in. Before compaction or a truncation changes files,
//! the log replaces its cache. Reads that are still running keep the old cache, which stores nothing more.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use types::Offset;

use crate::file_system::File;
use crate::log::piece_starts::PieceStarts;
use crate::log::shared_pieces::Ticket;

/// The most readers of one log whose positions are cached. Others find theirs in the index.
const MAX_POSITIONS: usize = 128;
/// The most distant places of one log whose pieces are known.
const MAX_DIVISIONS: usize = 8;
/// A piece is kept for a reader that is at most this far behind it.
const NEAR_BYTES: u64 = 32 << 20;
/// A reader is active until this many calls of [`ReadCache::sweep`] have followed its last read.
const ACTIVE_SWEEPS: u8 = 2;

/// The file position of the batch that follows offset `next_offset - 1`. A read verifies it before relying on it.
#[derive(Debug, Clone, Copy)]
struct BatchPosition {
    segment: Offset,
    next_offset: Offset,
    position: u64,
    sweeps: u8,
}

/// Whole, checked batches of a segment.
#[derive(Debug, Clone)]
pub(super) struct Piece {
    pub(super) position: u64,
    pub(super) bytes: Bytes,
    pub(super) next_offset: Offset,
}

#[derive(Debug)]
struct KeptPiece {
    segment: Offset,
    bytes: Range<u64>,
    next_offset: Offset,
    ticket: Ticket,
}

#[derive(Debug, Default)]
struct Content {
    positions: Vec<BatchPosition>,
    /// The base offset and the open file of the most recently read closed segment.
    file: Option<(Offset, Arc<dyn File>)>,
    /// Only logs with deferred reads pay for it.
    pieces: Option<Box<Pieces>>,
    is_outdated: bool,
}

#[derive(Debug, Default)]
struct Pieces {
    divisions: Vec<Arc<PieceStarts>>,
    kept: Vec<KeptPiece>,
    /// The segments in which a deferred read has failed (DEFER-3).
    doubted: Vec<Offset>,
}

/// The cache of one log. Clones share the content.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReadCache(Arc<Mutex<Content>>);

impl ReadCache {
    /// Drops all content, and closes the cached file.
    pub(crate) fn clear(&self) {
        let mut content = self.0.lock();
        (content.positions, content.file, content.pieces) = (Vec::new(), None, None);
    }

    /// Drops the pieces that only stalled or departed readers want. Returns whether deferred reads go on.
    pub(crate) fn sweep(&self) -> bool {
        let mut content = self.0.lock();
        let Content { positions, pieces, .. } = &mut *content;
        for position in positions.iter_mut() {
            position.sweeps = position.sweeps.saturating_add(1);
        }
        pieces.as_mut().is_some_and(|pieces| {
            pieces.kept.retain(|it| is_wanted(positions, it.segment, &it.bytes));
            positions.iter().any(|position| position.sweeps < ACTIVE_SWEEPS)
        })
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

    /// Whether it holds a file or pieces, which a later sweep must release.
    pub(crate) fn has_upkeep(&self) -> bool {
        let content = self.0.lock();
        content.file.is_some() || content.pieces.is_some()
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
        let known = content.positions.iter().rfind(|known| known.is_at(segment, offset))?;
        Some(known.position)
    }

    /// Moves one reader from offset `from` to `next_offset`, which is at `position`. Frees the pieces that it was the last to want.
    pub(crate) fn remember(&self, segment: Offset, from: Offset, next_offset: Offset, position: u64) {
        let mut content = self.0.lock();
        if content.is_outdated {
            return;
        }
        let Content { positions, pieces, .. } = &mut *content;
        let own = positions.iter().rposition(|known| known.is_at(segment, from));
        let left = own.or((positions.len() >= MAX_POSITIONS).then_some(0));
        let start = left.map(|at| positions.remove(at).position).filter(|_| own.is_some());
        positions.push(BatchPosition {
            segment,
            next_offset,
            position,
            sweeps: 0,
        });
        if let (Some(pieces), Some(start)) = (pieces, start) {
            let is_passed = |it: &KeptPiece| it.segment == segment && start < it.bytes.end && it.bytes.end <= position;
            let kept = &mut pieces.kept;
            kept.retain(|it| !is_passed(it) || is_wanted(positions, segment, &it.bytes));
        }
    }

    /// The pieces for `bytes` of a segment whose index file has `index_entries`.
    pub(super) fn division(
        &self,
        segment: Offset,
        bytes: &Range<u64>,
        index_entries: Option<u64>,
    ) -> Option<Arc<PieceStarts>> {
        let content = self.0.lock();
        let mut divisions = content.pieces.as_ref()?.divisions.iter();
        divisions.rfind(|it| it.covers(segment, bytes, index_entries)).cloned()
    }

    pub(super) fn keep_division(&self, division: PieceStarts) {
        self.change_pieces(|pieces| {
            if pieces.divisions.len() >= MAX_DIVISIONS {
                pieces.divisions.remove(0);
            }
            pieces.divisions.push(Arc::new(division));
        });
    }

    /// The kept piece that has `position`.
    pub(super) fn piece(&self, segment: Offset, position: u64) -> Option<Piece> {
        let content = self.0.lock();
        let mut kept = content.pieces.as_ref()?.kept.iter();
        let found = kept.rfind(|it| it.segment == segment && it.bytes.contains(&position))?;
        Some(Piece {
            position: found.bytes.start,
            bytes: found.ticket.bytes()?,
            next_offset: found.next_offset,
        })
    }

    /// Whether an active reader is about to read `bytes` of the segment.
    pub(super) fn is_wanted(&self, segment: Offset, bytes: &Range<u64>) -> bool {
        is_wanted(&self.0.lock().positions, segment, bytes)
    }

    pub(super) fn keep_piece(&self, segment: Offset, piece: &Piece, ticket: Ticket) {
        let kept = KeptPiece {
            segment,
            bytes: piece.position..piece.end(),
            next_offset: piece.next_offset,
            ticket,
        };
        self.change_pieces(|pieces| {
            pieces.kept.retain(|it| it.segment != segment || it.bytes != kept.bytes);
            pieces.kept.push(kept);
        });
    }

    pub(super) fn is_doubted(&self, segment: Offset) -> bool {
        (self.0.lock().pieces.as_ref()).is_some_and(|pieces| pieces.doubted.contains(&segment))
    }

    pub(super) fn doubt(&self, segment: Offset) {
        self.change_pieces(|pieces| {
            pieces.doubted.retain(|it| *it != segment);
            pieces.doubted.push(segment);
        });
    }

    fn change_pieces(&self, change: impl FnOnce(&mut Pieces)) {
        let mut content = self.0.lock();
        if !content.is_outdated {
            change(content.pieces.get_or_insert_default());
        }
    }
}

impl BatchPosition {
    fn is_at(&self, segment: Offset, offset: Offset) -> bool {
        self.segment == segment && self.next_offset == offset
    }
}

impl Piece {
    pub(super) fn end(&self) -> u64 {
        self.position + self.bytes.len() as u64
    }
}

fn is_wanted(positions: &[BatchPosition], segment: Offset, bytes: &Range<u64>) -> bool {
    let near = bytes.start.saturating_sub(NEAR_BYTES)..bytes.end;
    let mut active = positions.iter().filter(|reader| reader.sweeps < ACTIVE_SWEEPS);
    active.any(|reader| reader.segment == segment && near.contains(&reader.position))
}
