//! Tests with the files of `testdata/make.sh`, and with connections on the loopback interface.

mod certificates;
mod handshakes;
mod like_java;
mod reloads;
mod stores;
pub(crate) mod support;
mod verdicts;
