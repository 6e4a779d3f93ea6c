//! A deterministic simulation of a cluster and its clients. It injects faults and checks the cluster's guarantees.
//!
//! The real openraft, Raft store, controllers and brokers run on one thread, from one seed. Their disk is in memory,
//! and their network delays and loses messages and breaks connections. [`run()`] starts an empty cluster, injects the
//! faults of a [`Scenario`], and reports whether the guarantees held. `tests` runs many seeds.
//!
//! A seed always gives the same events, because the simulation controls every source of randomness:
//!
//! - time: each process has its own tokio timer, which is paused and so ignores real time (`clock`, `scope`);
//! - scheduling: tokio's seed;
//! - election timeouts: `controller::raft::seed_randomness`;
//! - ids: the node's seed (`node::Entropy`);
//! - keys of hash maps: `entropy`;
//! - order of messages: `fabric` delivers by arrival time;
//! - the disk: `storage::testing`;
//! - the order in which a dying process closes its connections: `fabric::TellOnDrop`.
//!
//! The clients speak Kafka's protocol. Their frames go over the simulated network into the broker's own connection
//! code, dispatch table and handlers (`entrance`). Consumer groups are included. The transactional clients are a
//! separate workload, in `transactions`. A third workload, in `keeping`, has damaged files and an administrator.
//! `queues` has a share group, and `streams` a streams group. `mirror` has several clusters, of which one follows another.
//! `tiering` has a bucket. In `balance`, brokers come and go. `reach` has lasting faults of the network.
//! `trust` judges the checks that say "complete" and "safe". `schemas` has the schema registry, and `audit` the audit trail.
//! In `combined`, a random subset of the features meets on the same topics.
//!
//! The operators run the product's own procedures, and interrupt them (`procedures`).

mod audit;
mod balance;
mod campaign;
mod clients;
mod clock;
mod combined;
mod dialer;
mod entrance;
mod entropy;
mod epochs;
mod fabric;
mod faults;
mod features;
mod history;
mod hosts;
mod inflict;
mod invariants;
mod keeping;
mod mirror;
mod missing_disks;
mod names;
mod network;
mod node;
mod overload;
mod panics;
mod procedures;
mod queues;
mod reach;
mod run;
mod scenario;
mod schemas;
mod scope;
mod steps;
mod stream;
mod streams;
mod tiering;
mod trace;
mod transactions;
mod trust;
mod view;
mod world;
mod wrong_clocks;

#[cfg(test)]
mod failover_tests;
#[cfg(test)]
mod policy_tests;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod upgrade_tests;

use workspace_hack as _;

pub use bugs::Bug;
pub use campaign::campaign;
pub use faults::FaultPlan;
pub use features::Features;
pub use invariants::Violation;
pub use run::{Report, run};
pub use world::{Scenario, Workload};
