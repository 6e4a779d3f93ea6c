//! The rules of `klamm mirror copy-back`, which gives the source the records since a stop, each exactly once.

mod alignment;
mod deletions;
mod limits;
mod marks;
mod translation;

pub use alignment::{Alignment, Step};
pub use deletions::{DeletedKeys, deletion, is_deletion};
pub use limits::{Limits, size};
pub use marks::{CopySearch, producer_id, sequence_at};
pub use translation::Translation;
