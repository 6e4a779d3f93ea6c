//! Avro through the crate's interface. Test threads have a stack of 2 MiB, like the threads of a node.

#![cfg(test)]

mod compatibility;
mod java;
mod limits;
mod records;
mod support;
mod texts;
