//! `klamm bucket`: commands that read a node's settings, and talk to the bucket without a cluster.

mod advice;
mod arguments;
mod check;
#[cfg(test)]
mod check_tests;
mod describe;
mod needs;
mod own_node;
mod point_report;

pub(crate) use arguments::{BucketCommand, open_bucket};
