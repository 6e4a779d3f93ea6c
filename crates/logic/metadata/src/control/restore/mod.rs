//! Turns the snapshot of a restore point into the first records of a cluster.
//!
//! The first step writes everything that needs no brokers. Then the brokers register, and the second step places the
//! topics on them. A step may need several Raft entries (BATCH-1). When it is repeated, it writes what is missing.
//!
//! - RESTORE-1: no broker registers before the ACLs and users are complete, and none is unfenced before the topics are.
//! - RESTORE-2: leader epochs and producer ids lie above those that the lost cluster has used after the point. They also
//!   lie above those of earlier restores from the bucket, whose clients may still run.
//! - RESTORE-3: the history marks aren't restored. So a broker with logs of the lost cluster is refused (HISTORY-2).

mod placement;
mod steps;
mod topics;

pub(super) use steps::restore;
