//! What the other copies of a log need to know when it has removed records from its segments (promise ERASE).

use metadata::levels::Level;
use metadata::proto::Rewrites;

use super::partition::{Partition, State};

impl State {
    fn rewrites(&self) -> Rewrites {
        let compacted = Some(self.log.compacted_below()).filter(|end| *end > self.log.log_start_offset());
        Rewrites {
            compacted_below: compacted.unwrap_or_default().0,
            removal_horizon: self.log.removal_horizon().0,
            erasure: self.log.applied_erasure().unwrap_or(0).cast_signed(),
        }
    }
}

impl Partition {
    /// The log's rewrites, if marks can store them.
    pub(super) fn rewrites(&self, state: &State) -> Rewrites {
        if self.shared.image.load().level() >= Level::REWRITES && !bugs::is_planted(bugs::Bug::CopyIgnoresRewrites) {
            state.rewrites()
        } else {
            Rewrites::default()
        }
    }

    /// Whether compaction or a repair is replacing segments.
    #[must_use]
    pub fn is_rewriting(&self) -> bool {
        self.rewriting.try_lock().is_err()
    }

    /// Makes the journal and the bucket follow a finished pass.
    pub(crate) fn on_rewritten(&self) {
        let state = self.lock();
        if let Some(deadline_ms) = state.settings.log.compaction_deadline_ms() {
            state.log.erase_journal_within(deadline_ms);
        }
        drop(state);
        self.upload_soon();
    }

    pub(super) fn upload_soon(&self) {
        if self.gauges().is_leader && (self.shared.copies || self.gauges().remote_bytes > 0) {
            self.shared.prompt_uploads.add(self.id);
        }
    }
}
