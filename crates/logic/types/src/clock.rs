//! The wall clock, for crates that do I/O. The crates in `logic` get the time as an argument instead.

use std::fmt::Debug;

use crate::TimestampMs;

/// A wall clock, for timestamps. The simulator provides its own implementation. Deadlines use the runtime's timer
/// instead.
pub trait Clock: Debug + Send + Sync + 'static {
    /// The current time.
    fn now(&self) -> TimestampMs;
}
