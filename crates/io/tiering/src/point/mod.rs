//! Makes restore points. The rules are in `tier::points`.
//!
//! ```text
//! maker → round → calls → on each broker: service → journal
//!
//! prepare | pause the shards, cut, resume | write journals and snapshot | write the point
//! ```
//! Each step begins when all brokers have answered the previous one. So there is a moment at which all coordinator
//! shards are paused, and every cut comes after it (POINT-1). Markers and dead letters go on during the pause. Each
//! follows from a committed record of a shard, so the restored shard writes those again that the point lacks.
//!
//! The pause waits for neither the bucket nor replication. `requests` and `stop` ask for a point outside the interval.

mod calls;
mod failure;
mod journal;
mod loss;
mod maker;
mod pace;
mod proof;
mod requests;
mod round;
mod service;
mod stop;
mod worker;

pub(super) use calls::Peer;
pub(super) use failure::Failure;
#[cfg(test)]
pub(super) use loss::lacks;
pub use worker::Points;
