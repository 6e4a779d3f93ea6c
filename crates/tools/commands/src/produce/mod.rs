//! `klamm produce`. `produce_command` sends the records, and `input` turns each line into one. `encoding` applies schemas.
//! `tombstones` finds the partitions that have a key.

mod encoding;
mod input;
mod produce_command;
mod tombstones;

pub use produce_command::ProduceArgs;
