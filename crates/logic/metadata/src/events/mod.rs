//! The cluster's recent events. They are metadata records, so each node has the same list, also after a restart.
//!
//! - EVENT-1: the event of a metadata change is in the same batch as the change. No decision depends on an event.
//! - EVENT-2: each kind has its own limit, and each text is bounded. A reply says which kinds may have lost events.
//! - EVENT-3: a client sees an event only if it may describe everything that the event names.

mod batch;
mod event;
mod list;

pub use batch::{BATCH_EVENTS_MAX, EventBatch};
pub use event::partition_count;
pub(crate) use event::{NAME_BYTES_MAX, TEXT_BYTES_MAX, shorten};
pub use list::{EventList, KIND_EVENTS_MAX};
