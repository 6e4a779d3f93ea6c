//! The replicas on this broker: created, changed and removed as the metadata says.
//!
//! Start with `replica_manager`, the counterpart of Kafka's `ReplicaManager`. `table` has the state of each replica, and
//! `reconciler` changes it. `maintenance`, `cleaner` and `directory_watch` are background tasks.

mod checkpoints;
mod cleaner;
mod committer;
mod creation;
mod directories;
mod directory_watch;
mod disk_progress;
mod erasure;
mod erasure_status;
mod expired_logs;
mod idle_producers;
mod kept_logs;
mod kept_room;
mod key_memory;
mod log_dir;
mod lost_records;
mod maintenance;
mod missing_logs;
mod moved_logs;
mod moves;
mod reconciler;
mod removal;
mod replica_manager;
mod rescue;
mod retention;
mod role_news;
mod selection;
mod set_aside;
mod shutdown;
#[cfg(test)]
mod slow_disk_tests;
mod summaries;
mod sync_turns;
mod table;
mod tasks;
mod tiered_recovery;
mod undelete;
mod volumes;

pub use moves::FutureReplica;
pub use replica_manager::ReplicaManager;
pub use rescue::RescueError;
