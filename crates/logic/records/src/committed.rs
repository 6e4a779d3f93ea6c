//! What a reader of committed records gets.

use crate::{BatchHeader, Record};

/// A committed record.
#[derive(Debug, Clone)]
pub struct Committed {
    /// The record.
    pub record: Record,
    /// The header of its batch.
    pub header: BatchHeader,
    /// Whether compaction has removed an offset since the previous committed record.
    pub follows_gap: bool,
}
