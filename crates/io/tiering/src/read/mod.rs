//! Reads of the records that only the bucket has.
//!
//! - REMOTE-1: a read of records never waits for the bucket. It starts a download, which wakes the partition's readers
//!   when it ends. So other partitions of a fetch aren't delayed, and the download outlives the fetch.
//! - REMOTE-2: a record that can't be downloaded is KAFKA_STORAGE_ERROR. It is never skipped, and never out of range.
//! - REMOTE-3: downloads get room in the cache in the order of their requests, and a block keeps its room until it is
//!   read or seconds have passed. So any number of partitions makes progress.

mod ahead;
mod block_cache;
mod downloads;
mod host;
mod index_cache;
mod records;
mod remote;
#[cfg(test)]
mod tests;

pub(crate) use remote::remote_records;
