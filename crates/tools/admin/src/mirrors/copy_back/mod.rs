//! The way back to a source that can't follow: produces the committed records since the stop, then sets the offsets.
//!
//! The source's log is the only record of progress. `writer` marks its batches with a producer id that every run
//! computes alike, and `mirror::copy_back` finds the records that earlier runs have copied.

mod groups;
mod partition;
mod readers;
mod returning_groups;
mod run;
mod unlinked;
mod writer;

pub use returning_groups::{Further, ReturningGroups};
pub use run::{CopiedBack, ReturnedTopic, copy_back};
