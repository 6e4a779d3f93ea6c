//! The object store behind a cluster. This crate is the only door to `object_store`.

mod bucket;
pub mod catalogue;
mod load;
mod store;

pub use bucket::{Bucket, BucketError, Object, Upload};
pub use load::{load, load_block, load_blocks, load_exact, load_trailer};
pub use store::{PART_BYTES, open};
