//! The follower's side of replication. `replica_fetchers` assigns each partition to a stream. `lane` runs one stream:
//! it appends the leader's records and acknowledges them.

mod arrivals;
mod commands;
mod cut_watch;
mod lane;
mod opening;
mod replica_fetchers;
mod routes;
mod to_leader;

pub use replica_fetchers::ReplicaFetchers;
