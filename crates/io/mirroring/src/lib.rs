//! Mirrors: this broker follows other clusters as a Kafka consumer. The rules are in the crate `mirror`.
//!
//! - `source`: the connections to a source, and the questions that it is asked.
//! - `fetch`: each partition's leader copies its records.
//! - `sync`: one broker copies topics, configs and ACLs. Each coordinator copies the offsets of its groups.
//! - `calls`: the answers to `klamm mirror`, and to other brokers.
//!
//! MIR-10: no answer of the source ends a node, or delays partitions that aren't mirrored. Responses pass the decode
//! guard and the size limit of requests, every call has a deadline, and only a mirror's own tasks wait for its source.

mod aborts;
mod all_mirrors;
mod calls;
mod fetch;
mod metrics;
mod refusal;
mod running;
mod source;
mod sync;

pub use all_mirrors::{Mirrors, OffsetsTopic};
pub use calls::answer_call;
pub use metrics::{MirrorSnapshot, MirrorTopicSnapshot, mirror_snapshots};
pub use refusal::Refusal;
