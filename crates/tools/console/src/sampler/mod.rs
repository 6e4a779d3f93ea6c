//! Polls the cluster for one principal while it has a visitor, and keeps an hour of samples.
//!
//! Each stage is a task with its own connections and its own pace, so a slow one delays no other. A stage replaces its
//! part of the [`Snapshot`], which pages read.
//!
//! * `handle`: what pages and event streams call. `stage`: when a stage polls, and how it publishes.
//! * `topology`: brokers and partitions. `events`: their differences. `kept_events`: the cluster's own list.
//! * `offsets`: start and end offsets. `history`, `trail`: their past, which gives rates and ages.
//! * `disks`: log directories and sizes. `control`: quorum, moves, min ISR and releases. `groups`: lag.
//! * `health`: the parts as one description, with the problems that `klamm cluster describe` shows.
//! * `link`: a connection to any broker. `fleet`: a connection to each.
//!
//! SAMPLER-1: without a visitor, no stage starts a poll.
//! SAMPLER-2: a sample from an earlier visit is shown only as the last state of a disconnected cluster.

mod control;
mod disks;
mod events;
#[cfg(test)]
pub(crate) mod fixture;
mod fleet;
pub(crate) mod groups;
mod handle;
mod health;
mod history;
mod kept_events;
mod link;
mod offsets;
mod snapshot;
mod stage;
mod topology;
mod trail;

pub(crate) use disks::Progress;
pub(crate) use events::{Change, Event};
pub(crate) use handle::{Sampler, Status};
pub(crate) use history::Estimate;
pub(crate) use snapshot::Snapshot;
pub(crate) use stage::{Stage, now_ms};
pub(crate) use topology::Broker;
