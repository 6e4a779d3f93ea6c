//! The proof that this broker's metadata was current at a given moment. Retention and compaction need it, because a
//! frozen or isolated broker doesn't know that a topic's settings have changed.
//!
//! CONFIRM-1: a heartbeat confirms the moment at which it was sent. Its reply must come from a controller that is sure
//! to be the active one, and this broker must have applied all metadata up to the reply's offset.
//!
//! CONFIRM-2: a replica first notes the time and the extent of its log, and then waits for a confirmation of that
//! moment. It deletes only what was due at that moment. So a pause of the process before or after any check can't
//! combine an old setting with a later time. The session lease can't give this proof, because it reaches into the
//! future.

use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};

/// A confirmation counts as recent for this time. It is also the limit of the wait for one.
pub(crate) const RECENT: Duration = Duration::from_secs(3);

/// The latest moment at which this broker's metadata is known to have been current.
#[derive(Debug)]
pub struct MetadataConfirmation {
    latest: watch::Sender<Option<Instant>>,
    /// Notified when a client waits for the next confirmation.
    pub(super) wanted: Notify,
}

impl Default for MetadataConfirmation {
    fn default() -> Self {
        Self {
            latest: watch::Sender::new(None),
            wanted: Notify::new(),
        }
    }
}

impl MetadataConfirmation {
    /// Notes that this broker has applied every change that was committed before `moment` (CONFIRM-1).
    pub fn confirm(&self, moment: Instant) {
        self.latest.send_modify(|latest| *latest = (*latest).max(Some(moment)));
    }

    /// Whether this broker has applied every change that was committed before `moment`.
    pub(crate) fn covers(&self, moment: Instant) -> bool {
        if bugs::is_planted(bugs::Bug::RetentionOnStaleMetadata) {
            return true;
        }
        *self.latest.borrow() >= Some(moment)
    }

    /// Asks for a heartbeat before the next regular one.
    pub(crate) fn hurry(&self) {
        self.wanted.notify_one();
    }

    /// Whether the latest confirmation is at most [`RECENT`] old.
    pub(crate) fn is_recent(&self) -> bool {
        let now = Instant::now();
        self.covers(now.checked_sub(RECENT).unwrap_or(now))
    }

    /// Waits for a confirmation of `moment`. Returns false if no recent one comes in time.
    pub async fn wait_for(&self, moment: Instant) -> bool {
        let mut changes = self.latest.subscribe();
        let covered = async { while !self.covers(moment) && changes.changed().await.is_ok() {} };
        timeout(RECENT, covered).await.is_ok() && self.is_recent()
    }
}
