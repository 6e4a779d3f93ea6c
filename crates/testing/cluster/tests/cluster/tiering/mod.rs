//! Tiered storage with a directory as the bucket.

mod deletion;
mod faults;
mod reads;
mod tiered;
