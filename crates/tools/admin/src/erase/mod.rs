//! The procedures of `klamm erase`. Only Klamm has their calls.
//!
//! `request` counts the keys' records, and stores the request. `status` asks every broker for its copies.

mod calls;
mod request;
mod status;

pub use request::Erasing;
pub use status::{ErasureStatus, Place, PlaceState, erased_topics, erasure_status, forget_erasures};
