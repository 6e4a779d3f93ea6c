//! `klamm produce`. `produce_command` sends the records, and `input` turns each line into one. `encoding` applies schemas.
//! `tombstones` finds the partitions that have a key.
//! `topic_rules` knows what the topic accepts.

mod encoding;
mod input;
mod produce_command;
mod tombstones;
mod topic_rules;

pub(crate) use encoding::fetch_encoder;
pub(crate) use input::from_hex;
pub use produce_command::ProduceArgs;
