//! Reads the records of a topic with Fetch, in either direction, merged over partitions.
//!
//! `scan`, `lane` and `chunk` decide without a socket or a clock, except where a chunk has records with schemas.
//! `leaders` sends requests, and `reader` joins both. `late` ends a time range. `sizes` divides the memory.
//!
//! - LISTING-1: within a partition, rows come in the order of their offsets. Timestamps only choose among partitions.
//! - LISTING-2: a scan may stop at any time. Its cursor then divides each partition into offsets that were listed or
//!   didn't match, and all others. So the next scan misses no record and repeats none.
//! - LISTING-3: what can't be read is reported: a partition by its trouble, a batch by a row, and keys and values by
//!   their number.
//! - LISTING-4: a time range selects by each record's timestamp. Offsets that may hold such records are either read or
//!   reported.

mod chunk;
mod cursor;
mod lane;
mod late;
mod leaders;
mod reader;
mod record;
mod scan;
mod sizes;
#[cfg(test)]
mod tests;

pub(super) use cursor::Cursor;
pub(super) use lane::{Direction, Lane};
pub(super) use leaders::Leaders;
pub(super) use reader::{Reader, Start, on_scanner};
pub(super) use record::{Stored, read_record};
pub(super) use scan::{Counting, Listing, Progress, Rules};
