//! `klamm mirror`: follows another cluster with the same offsets, for a move or as a standby.

mod arguments;
mod check;
mod configure;
mod copy_back;
mod describe;
mod mirror_command;
mod report;
mod start;
mod states;
mod stop;
mod waiting;

pub use mirror_command::MirrorCommand;
