//! A disk in memory that can simulate power cuts, killed processes, failing calls and lack of space.

mod conditions;
mod inodes;
mod memory_file;
mod memory_file_system;
mod operations;
#[cfg(test)]
mod tests;

pub use conditions::{CachedReads, DeviceWrite};
pub use memory_file_system::MemoryFileSystem;
pub use operations::{Operation, Step};
