//! `klamm group redrive`: sends the dead letters of a share group back to their topics.
//!
//! `command` has the options and the course of a run. `letter` reads a letter, `reader` the topics, and `sender` writes.
//!
//! A consumer group of the command's own remembers which letters were sent. Its offsets are committed in the
//! transaction that writes the records, and the letters stay in their topic. So a killed run loses no letter.

mod command;
mod letter;
mod reader;
mod sender;

pub(super) use command::RedriveArgs;
