//! An in-memory disk that can simulate power cuts, and the conformance suite for every
//! [`FileSystem`](crate::FileSystem).
//!
//! The module is public because the simulator runs whole brokers on this disk. The same calls and seeds give the same
//! bytes.

mod conformance;
mod memory;

pub use conformance::file_system_conformance;
pub use memory::{CachedReads, DeviceWrite, MemoryFileSystem, Operation, Step};
