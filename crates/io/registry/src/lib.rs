//! Runs the schema registry. The meaning of its requests and records is in `logic/subjects`.
//!
//! ```text
//! http → front (cache, retries) → gRPC → service → leader: decide → append → answer when committed
//!                                                  shard: replays the committed records of `_schemas`
//! ```
//!
//! SCH-2: a registration is answered when it is committed. From then on every broker finds it. So the state has only
//! committed records, a new leader waits for all that it has inherited, and no broker caches a miss. An answer without
//! records needs the proof that no other broker leads (`leadership`).
//!
//! Every broker has a [`Registry`], because any of them may lead `_schemas`. Only the leader has tasks and reads
//! records, and only if a broker serves the registry or it gets a call.

mod answer;
mod cache;
mod changes;
mod front;
mod http;
mod ids;
mod leader;
mod leadership;
mod other_registry;
mod permissions;
mod registry;
mod service;
mod shard;
mod topic;

pub use answer::{Answer, Unavailable};
pub use http::{Port, serve};
pub use registry::{Registry, RegistryCounts};
