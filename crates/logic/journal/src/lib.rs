//! The rules of the journal, which makes the new records of all logs in a data directory durable with one sync.
//!
//! An append writes its segment at once. The journal gets a second copy, which is read only at a start. A *commit* writes the
//! copies of many logs as one *group*. A *checkpoint* is the ordinary sync of a log, after which its entries aren't needed.
//!
//! ```text
//! offsets of a log:  | in the synced segment | in the journal | only in the page cache |
//!                            recovery point ^     durable end ^                log end ^
//! ```
//! - JOURNAL-1: a log's records below its durable end are in a synced segment, or continue it in committed groups.
//! - JOURNAL-2: a group fills whole blocks, so a torn write damages no earlier group.
//! - JOURNAL-3: a file is reused only after all its entries are checkpointed or fenced, and the [`Head`] says so.
//! - JOURNAL-4: before a log loses records or leaves its directory, a durable *fence* voids its entries. A replay would
//!   otherwise bring these records back.
//! - JOURNAL-5: a replay only appends, and only batches that start at the log end. So it can be repeated.
//!
//! Large appends *bypass* the journal, and their log syncs its own segment. So do appends that begin a segment or follow an
//! offset gap. A replay therefore writes only to the last segment, and recreates the same bytes there.

mod group;
mod head;
mod ledger;
mod reader;
mod tail;

pub use group::{BLOCK_BYTES, Entry, Group, Salt, Sequence, groups};
pub use head::Head;
pub use ledger::{Erasure, Fate, FileNumber, HOLDS_MS, Held, Ledger, Limits, Place};
pub use tail::{Tail, Taken};
