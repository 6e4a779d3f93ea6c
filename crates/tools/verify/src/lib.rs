//! `klamm verify`: runs clients against a cluster, optionally with faults, and checks that no acknowledged record was
//! lost.
//!
//! A run is one execution of the command, and its history is the log of all its events. The crate `history` checks the
//! guarantees against that log. This crate contains the clients (librdkafka), the fault injection and the output files.
//!
//! * `producers`, `consumers`, `group_members`, `final_reader`: client threads. They report each operation to
//!   `recorder`.
//! * `transactions`: transactional writers, and jobs that consume and copy their records. They use a second topic.
//! * `queue`: a share group on the run's topic, with members that are killed.
//! * `administrator`: changes a third topic during the faults. `probe`: its client, which sends single requests.
//! * `mirror`: a second cluster that mirrors the first, and the cutover of all clients.
//! * `wipe_all`: a run of its own, in which all disks are lost and blank nodes restore from a bucket.
//! * `replica_files`: compares the replicas on disk. `rest`: checks at the end that the cluster needs no care.
//! * `closing`: closes a consumer, and checks that its last requests are answered.
//! * `recorder`: a thread that writes the history, checks each event, and collects statistics over time.
//! * `chaos`: fault injection into a test cluster, into Docker Compose, or by the user's commands.
//! * `run`: the steps of a run, from creating the topic to the verdict. `summary` and `report` present the results.
//! * `stored`: checks a stored history again.

mod administrator;
mod chaos;
mod chaos_args;
mod closing;
mod consumers;
mod fault_summary;
mod final_reader;
mod group_members;
mod history_file;
mod mirror;
mod plan;
mod probe;
mod producers;
mod queue;
mod read_runs;
mod recorder;
mod replica_files;
mod report;
mod rest;
mod run;
mod stored;
mod summary;
mod test_cluster;
mod transactions;
mod verify_command;
mod wipe_all;

pub use verify_command::VerifyArgs;
