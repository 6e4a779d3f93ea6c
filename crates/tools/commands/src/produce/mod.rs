//! `klamm produce`. `produce_command` sends the records, and `input` turns each line into one. `encoding` applies schemas.

mod encoding;
mod input;
mod produce_command;

pub use produce_command::ProduceArgs;
