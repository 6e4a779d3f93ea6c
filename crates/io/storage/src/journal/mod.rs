//! The journal of one log directory, on disk. The crate `journal` has its rules and formats.
//!
//! Its files are `klamm.journal`, the head, and `klamm.journal.<number>`. They exist only at level 5, from the first commit until a
//! clean shutdown. They are plain files, because Kafka refuses unknown folders in a log directory.
//!
//! The locks are taken in this order: `writer` or `stored`, `ledger`, a log's tail. Only the first two are held during I/O.

mod checkpoint;
mod commit;
mod fence;
mod log_tail;
mod reading;
mod state;

pub use journal::Erasure;
pub use log_tail::{JournalLink, LogTail};
pub use state::Journal;
