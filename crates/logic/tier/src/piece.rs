//! Builds the index of a piece while its batches are uploaded.
//!
//! ```text
//! | block | block | .. | trailer |
//! ```

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use records::{BatchError, Tail, batches};
use types::{Offset, TimestampMs};

use crate::encode;
use crate::proto::{Aborted, Block, EpochStart, Manifest, Piece, Trailer};

/// The size of a block, unless one batch is larger. A consumer's read costs one request for each block.
pub const BLOCK_BYTES: usize = 2 << 20;

/// The copy ends a piece inside the active segment after this time. Until then only journals have the records.
pub const PIECE_AGE: Duration = Duration::from_secs(3_600);

/// A piece that is being uploaded.
#[derive(Debug)]
pub struct PieceWriter {
    piece: Piece,
    blocks: Vec<Block>,
    epochs: Vec<EpochStart>,
}

impl PieceWriter {
    /// Begins the piece with this object name.
    #[must_use]
    pub fn new(name: String, start: Offset, now: TimestampMs) -> Self {
        let piece = Piece {
            name,
            start_offset: start.0,
            end_offset: start.0,
            max_timestamp: -1,
            uploaded_ms: now.0,
            ..Piece::default()
        };
        Self {
            piece,
            blocks: Vec::new(),
            epochs: Vec::new(),
        }
    }

    /// The offsets of the blocks so far.
    #[must_use]
    pub fn offsets(&self) -> Range<Offset> {
        Offset(self.piece.start_offset)..Offset(self.piece.end_offset)
    }

    /// Adds the next batches as one block.
    ///
    /// # Errors
    /// The bytes aren't whole batches.
    pub fn add_block(&mut self, bytes: &Bytes) -> Result<(), BatchError> {
        let piece = &mut self.piece;
        let mut max_timestamp = -1;
        for batch in batches(bytes, Tail::Whole) {
            let header = batch?.header;
            let (epoch, start_offset) = (header.leader_epoch.0, piece.end_offset);
            if self.epochs.last().is_none_or(|last| last.epoch != epoch) {
                self.epochs.push(EpochStart { epoch, start_offset });
            }
            max_timestamp = header.largest_timestamp().0.max(max_timestamp);
            if header.understates_timestamps() {
                // Retention must not delete the batch early.
                max_timestamp = piece.uploaded_ms.max(max_timestamp);
            }
            piece.end_offset = header.next_offset().0;
        }
        self.blocks.push(Block {
            end_offset: piece.end_offset,
            position: piece.size_bytes,
            size_bytes: bytes.len() as u64,
            max_timestamp,
            crc: types::crc32c(bytes),
        });
        piece.size_bytes += bytes.len() as u64;
        piece.max_timestamp = piece.max_timestamp.max(max_timestamp);
        Ok(())
    }

    /// Returns the trailer's bytes, and a manifest of only this piece.
    #[must_use]
    pub fn finish(mut self, aborted: Vec<Aborted>, producers: Bytes) -> (Bytes, Manifest) {
        let aborted = if bugs::is_planted(bugs::Bug::TierForgetsAborted) {
            Vec::new()
        } else {
            aborted
        };
        let trailer = encode(&Trailer {
            name: self.piece.name.clone(),
            blocks: self.blocks,
            aborted,
        });
        self.piece.trailer_bytes = trailer.len() as u64;
        let manifest = Manifest {
            pieces: vec![self.piece],
            epochs: self.epochs,
            producers,
            ..Manifest::default()
        };
        (trailer, manifest)
    }
}
