//! The metadata quorum: a replicated log of metadata records, and the image (the metadata in memory) that results from
//! them.
//!
//! Only this folder uses openraft and sled. The rest of the controller uses [`MetadataQuorum`]. Each of these
//! invariants has a test:
//!
//! - RAFT-1: a response (to a vote, append, truncation or snapshot) is sent after the data is on stable storage. After
//!   a failed sync [`MetadataQuorum::fatal`] reports the error, and the process must exit. The next process writes the
//!   unsynced data again, because a later sync may succeed without writing it.
//! - RAFT-2: a voter is a pair of node id and directory id. A node with a wiped disk has a new directory id and counts
//!   as a new voter, so no voter forgets its vote.
//! - RAFT-3: an entry is applied only if the image is still at the offset from which its records were computed.
//!   Otherwise the records are based on outdated metadata.
//! - RAFT-4: damage in the synced part of the log is never skipped. It causes an error that names the file and the
//!   offset. Only entries that weren't synced before a power cut are truncated.
//! - RAFT-5: sled only caches the applied image. The cache is deleted after any error, and the image is rebuilt from
//!   the snapshot and the log.
//! - RAFT-6: a node creates a cluster only if no listed voter has metadata. So no second cluster is created beside the
//!   first.
//! - RAFT-7: after an operator has forced the recovery of a quorum that lost its majority, the recovered quorum refuses
//!   the lost voters. They stop when they learn of the recovery.
//! - RAFT-8: a voter whose disk was restored from an older copy honours its earlier votes and acknowledgements. If
//!   every other voter is healthy, it joins again with another directory id. Otherwise it catches up first.
//! - RAFT-9: a learner can catch up even if its term is higher than the leader's, because the leader gets itself
//!   elected in a still higher term. Learners can raise the term at most once a minute, by 1000 at most.
//! - RAFT-10: a node connects to every member on the first of its own `controller.listener.names`, even if that member
//!   lists another listener first. A refused connection at a port that the leader no longer advertises doesn't prove
//!   that the leader is dead.
//! - RAFT-11: a member that recognises its directory as a copy neither votes nor acknowledges entries until all other
//!   voters have answered it. So it forms no majority with a voter that lags.
//! - RAFT-12: slow disks and busy nodes delay an election, but neither prevent nor cause one.

mod answers;
mod applied;
mod codec;
mod config;
mod election;
mod election_timer;
mod errors;
mod files;
mod handover;
mod leadership;
mod log_store;
mod members;
mod network;
mod node;
mod peers;
mod proto;
mod quorum;
mod runtime;
mod server;
mod start;
mod state_machine;
mod status;
mod transport;
mod type_config;

#[cfg(test)]
mod tests;

pub use applied::{AppliedBatch, AppliedImage};
pub use config::{LogIo, MemberListener, QuorumConfig, RaftThreads, VoterAddress};
pub use errors::{FatalError, MembershipError, QuorumError, ReadError, WriteError};
pub use leadership::Leadership;
pub use members::recover::Survivor;
pub use quorum::{MetadataQuorum, WriteOutcome};
pub use runtime::{ControlRuntime, seed_randomness};
pub(crate) use runtime::{run_blocking, run_for_records};
pub use status::{QuorumStatus, ReplicaStatus};
pub use transport::{RaftTransport, TransportError};
