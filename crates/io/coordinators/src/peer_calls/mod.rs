//! Calls from this broker to the leaders of partitions, for transactions and for share groups. Each kind of call has one
//! stream to each broker (`peer_stream`). `leader_calls` finds the leader, and serves the streams of other brokers.

mod leader_calls;
mod peer_call;
mod peer_stream;
mod retries;

pub use leader_calls::{LeaderCalls, Leadership};
pub use peer_call::PeerCall;
pub use retries::retry;
