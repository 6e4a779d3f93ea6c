//! The replicas on this broker: created, changed and removed as the metadata says.
//!
//! Start with `replica_manager`, the counterpart of Kafka's `ReplicaManager`. `maintenance`, `cleaner` and
//! `directory_watch` are its background tasks.

pub(crate) mod cleaner;
mod creation;
mod directories;
pub(crate) mod directory_watch;
pub(crate) mod maintenance;
mod missing_logs;
mod moves;
mod removal;
mod replica_manager;
mod role_news;

pub use replica_manager::ReplicaManager;
