//! Dead letters (KIP-1191): a record that a share group gives up is written to the group's dead-letter topic.
//!
//! The source partition's leader reads the records and builds the letters (`writer`, `letter`). The leader of the
//! dead-letter partition appends them (`append`). After a failure or a change of leader, a letter may be written twice.
//!
//! - LETTER-1: a write ends only when its letters are committed, or when the group names no dead-letter topic any more.
//!   The second case is logged and counted.
//! - LETTER-2: the size or the loss of a record never blocks its letter. The letter then names the record, and says what
//!   it lacks.

mod append;
mod letter;
mod metrics;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use append::append_letters;
pub use metrics::LetterMetrics;
pub(crate) use writer::{DeadLetterCause, DeadLetters, DeadRecords};
