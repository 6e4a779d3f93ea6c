//! `klamm schema`. `show` has the commands that read, `change` those that write or check, and `arguments` what they share.

mod arguments;
mod change;
mod schema_command;
mod show;

pub use schema_command::SchemaCommand;
