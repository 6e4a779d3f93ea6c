//! `klamm verify`: runs clients against a cluster, optionally with faults, and checks that no acknowledged record was
//! lost.
//!
//! The crate `history` checks the guarantees against a history, which is the log of all events of a run. This crate
//! contains the clients (librdkafka), the fault injection and the output files.
//!
//! * `producers`, `consumers`, `group_members`, `final_reader`: client threads. They send every operation to the
//!   `recorder`.
//! * `transactions`: transactional writers, and copy jobs that consume their records and produce copies. They use a
//!   second topic.
//! * `recorder`: a thread that writes the history, checks each event, and collects statistics over time.
//! * `chaos`: fault injection into a test cluster, into Docker Compose, or by the user's commands.
//! * `run`: a run from the creation of the topic to the verdict. `summary` and `report` present it.
//! * `stored`: checks a stored history again.

mod chaos;
mod consumers;
mod final_reader;
mod group_members;
mod history_file;
mod plan;
mod producers;
mod read_runs;
mod recorder;
mod report;
mod run;
mod stored;
mod summary;
mod test_cluster;
mod transactions;
mod verify_command;

pub use verify_command::VerifyArgs;
