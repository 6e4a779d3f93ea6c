//! `klamm bench machine`: what this machine can copy without any broker.
//!
//! * `command`: the options, the measurement and its result.
//! * `copies`: the way of the bytes through sockets and files.

mod command;
mod copies;

pub(crate) use command::MachineArgs;
