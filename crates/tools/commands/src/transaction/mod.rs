//! `klamm transaction …`.

mod abort;
mod describe;
mod find_hanging;
mod list;
mod transaction_command;

pub use transaction_command::TransactionCommand;
