//! Iterates over the batches of a produce request, a fetch response or a segment.

use bytes::Bytes;

use crate::{BATCH_HEADER_BYTES, Batch, BatchError};

/// Whether the last batch may be incomplete.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tail {
    /// The last batch may be truncated, as in a fetch response. The iteration then ends before that batch, without an
    /// error.
    MayBeTruncated,
    /// All batches must be complete, as in a produce request. A truncated batch yields [`BatchError::Truncated`].
    Whole,
}

/// Iterates over batches without copying. Ends after the first error.
#[derive(Debug, Clone)]
pub struct Batches {
    left: Bytes,
    tail: Tail,
}

/// The batches in `bytes`. CRCs aren't checked.
#[must_use]
pub fn batches(bytes: &Bytes, tail: Tail) -> Batches {
    Batches {
        left: bytes.clone(),
        tail,
    }
}

impl Batches {
    /// The bytes that the iterator hasn't returned yet. When the iteration has ended, a truncated last batch may
    /// remain. After an error nothing remains.
    #[must_use]
    pub fn remaining(&self) -> &Bytes {
        &self.left
    }
}

impl Iterator for Batches {
    type Item = Result<Batch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.left.is_empty() {
            return None;
        }
        match Batch::parse(&self.left) {
            Ok(batch) => {
                let _ = self.left.split_to(batch.bytes.len());
                Some(Ok(batch))
            }
            Err(BatchError::Truncated { .. }) if self.tail == Tail::MayBeTruncated => None,
            Err(error) => {
                self.left = Bytes::new();
                Some(Err(error))
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (0, Some(self.left.len().div_ceil(BATCH_HEADER_BYTES)))
    }
}
