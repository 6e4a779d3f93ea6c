//! `klamm bucket`: commands that read a node's settings, and talk to the bucket without a cluster.

mod advice;
mod arguments;
mod check;
mod describe;
mod latest_point;

pub(crate) use arguments::{BucketCommand, open_bucket};
