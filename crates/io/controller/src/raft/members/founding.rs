//! Decides whether a new quorum starts empty or restores a point of the bucket, and so which cluster id it gets.
//!
//! A restored cluster has the id of the lost one, whose voters may return. So a restore counts as a forced recovery
//! (RAFT-7). The lost quorum's count is unknown, so the new count derives from the time. It also tells every voter that
//! the first records must come from a point.

use types::ClusterId;

use crate::raft::node::Node;

/// The lowest count of recoveries of a restored quorum.
const RESTORED: u64 = 1 << 62;

impl Node {
    /// The cluster id and the count of recoveries for a new quorum. The error says what the node is waiting for.
    pub(super) async fn first_identity(&self) -> Result<(ClusterId, u64), String> {
        let chosen = match &self.config.restore_source {
            Some(source) => source.choose().await?,
            None => None,
        };
        let Some(point) = chosen else {
            return Ok((self.wire.identity.choose_cluster_id(), 0));
        };
        let own = self
            .config
            .cluster_id
            .clone()
            .or_else(|| self.wire.identity.cluster_id());
        if let Some(own) = own.filter(|own| *own != point.cluster_id) {
            let reason = format!(
                "the restore point belongs to cluster {}, but node {} is configured or formatted for cluster {own}: \
                 check klamm.bucket.url, or start with empty directories and the point's cluster id",
                point.cluster_id,
                self.node_id()
            );
            self.report_fatal(reason.clone());
            return Err(reason);
        }
        Ok((point.cluster_id, RESTORED + point.read_ms))
    }
}

/// Whether a quorum with this count of recoveries was founded for a restore.
pub(crate) fn is_restored(recoveries: u64) -> bool {
    recoveries >= RESTORED
}
