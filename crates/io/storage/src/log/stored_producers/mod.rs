//! The states of idle producers that a log has moved from memory to `.producers` files (PID-4).
//!
//! A file never changes. Files of similar size are merged, so a log with N stored producers has about log N of them.
//!
//! - STORED-1: a snapshot and the files together have all states at the snapshot's offset. So a file is durable before
//!   its producers leave memory, and the snapshots are removed before an unexpired file is.
//! - STORED-2: a state in memory is never older than the producer's rows. It may lack their earlier batches, because
//!   followers and replays read no file. The leader reads the files once, before it checks the producer's next batch.
//! - STORED-3: a file's name has an end offset, and rows beyond it don't count. Whatever removes the snapshots above an
//!   offset also lowers these ends, and its replay restores the states. A rename needs no free space.
//! - STORED-4: only files below the high watermark are merged. A merge drops batches that five later ones have replaced,
//!   and a truncation could make them the last ones again.
//! - STORED-5: after damage to a file, the states are replayed from the log's first segment.

mod file;
mod files;
mod merge;
mod page;
mod recall;
mod store;

pub(crate) use file::is_producers_file;
pub(crate) use files::StoredFiles;
pub use merge::{MergedProducers, OpenMerge, ProducersMerge};
pub use page::{PageTask, ProducersPage};
pub use recall::RecallTask;
pub use store::{StoreTask, StoredProducers};
