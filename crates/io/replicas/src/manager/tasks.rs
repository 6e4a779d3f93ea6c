//! Starts the replica manager's background tasks.

use std::sync::Arc;

use config::ServerConfig;

use super::{
    ReplicaManager, cleaner, committer, directory_watch, disk_progress, erasure, kept_logs, maintenance, moved_logs,
    reconciler,
};
use crate::broker_shared::DiskQueues;
use crate::fault::FaultSink;
use crate::healing;

impl ReplicaManager {
    /// Starts the directory watch, the cleaner, the healer and the maintenance. They run until the async runtime shuts down.
    pub fn start_tasks(self: &Arc<Self>, config: &ServerConfig, faults: FaultSink, queues: DiskQueues) {
        directory_watch::start(self, faults);
        disk_progress::start(self);
        committer::start(self);
        cleaner::start(self, config);
        erasure::start(self);
        healing::start(self, config);
        tokio::spawn(reconciler::run(Arc::clone(self)));
        tokio::spawn(moved_logs::run(Arc::clone(self)));
        tokio::spawn(kept_logs::run(Arc::clone(self)));
        maintenance::start(self, config, queues.deletions);
    }
}
