//! Checks and rebuilds the derived files of a partition's segments, without the partition's lock (promise HEAL).

use storage::LogError;
use types::Offset;

use super::partition::Partition;

impl Partition {
    /// Checks the indexes of the segment with this base offset against their checksums. Rebuilds them from the batches if
    /// they are missing or wrong, with one warning. Does nothing if there is no such segment. Blocks on the disk.
    ///
    /// # Errors
    /// The rebuild has met a damaged batch, or the disk has failed or is full.
    pub(crate) fn check_indexes(&self, base_offset: Offset) -> Result<(), LogError> {
        let Some(check) = self.lock().log.index_check(base_offset) else {
            return Ok(());
        };
        let Some(mut rebuilt) = check.run()? else {
            return Ok(());
        };
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        if state.retired {
            return Ok(());
        }
        state.log_writer().install_indexes(&mut rebuilt)
    }

    /// Checks the segments in which a read or the startup has met a missing or wrong index. Blocks on the disk.
    pub(crate) fn check_suspect_indexes(&self) {
        let suspects = self.lock().log.take_suspect_segments();
        for base_offset in suspects {
            match self.check_indexes(base_offset) {
                Ok(()) => {}
                // The segment stays suspect, so the next round tries again.
                Err(error) if error.is_passing() => {}
                Err(error) => {
                    self.report_fault(&error);
                    tracing::warn!(partition = %self.name(), %error, "failed to rebuild a segment's indexes");
                }
            }
        }
    }
}
