//! Finds damaged records, and repairs them from other replicas (promise HEAL).
//!
//! 1. A read that fails its checks, or the `scrub`, makes a segment suspect (`reports`).
//! 2. The `healer` checks the segment. If it is damaged, the replica *steps back*: it stops following, and the controller
//!    takes it out of the ISR.
//! 3. `repair` writes the segment anew. `peer_copies` gets the damaged offsets from any replica that has them.
//! 4. The replica follows again, and rejoins the ISR.
//!
//! HEAL-1: if the leader has no good copy either, the replica follows again with its damage, and keeps asking. The
//! damage is a finding until a copy turns up, retention deletes the segment, or an operator skips it.

mod healer;
mod peer_copies;
mod repair;
mod reports;
mod scrub;
mod skip;

use std::sync::Arc;

use config::ServerConfig;

use crate::manager::ReplicaManager;

pub(crate) use reports::DamageReports;

/// Starts the healer, and a scrub for each log directory. They run until the async runtime shuts down.
pub(crate) fn start(replicas: &Arc<ReplicaManager>, config: &ServerConfig) {
    tokio::spawn(healer::run(Arc::clone(replicas)));
    for directory in 0..replicas.logs().directory_count() {
        tokio::spawn(scrub::run(Arc::clone(replicas), directory, config.log.scrub_interval));
    }
}
