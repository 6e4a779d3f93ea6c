//! The real stores, through `object_store`.
//!
//! A call passes `threads` and `window` → `objects` or `upload` → a store of `backends` → `guard` → `transport`.

mod backends;
mod errors;
mod guard;
mod objects;
mod silence;
#[cfg(test)]
pub(crate) mod tests;
mod threads;
mod transport;
mod upload;
mod window;

pub use objects::open;
pub use upload::PART_BYTES;
