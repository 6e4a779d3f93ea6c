//! What one replica leaves out of its restore, after `klamm log skip`.

use ::tier::proto::Aborted;
use ::tier::skip::stand_ins;
use bucket::BucketError;
use metadata::proto::Finding;
use replicas::{Partition, PushError};
use types::{LeaderEpoch, Offset};

/// The losses so far.
#[derive(Debug, Default)]
pub(super) struct Losses {
    /// Why the records after the log end are lost. The next batch shows where that loss ends.
    open: Option<(BucketError, Option<Vec<Aborted>>)>,
    /// The offsets that were given up, ascending.
    pub(super) skipped: Vec<Finding>,
}

impl Losses {
    /// Notes that the next records are lost. `aborted` is from the index of their piece.
    pub(super) fn begin(&mut self, error: BucketError, aborted: Option<Vec<Aborted>>) {
        self.open.get_or_insert((error, aborted));
    }

    /// Ends a loss at `end`, with batches of at least the epoch `lowest` (RESTORE-8). Blocks on the disk.
    pub(super) fn end(
        &mut self,
        partition: &Partition,
        epoch: LeaderEpoch,
        lowest: LeaderEpoch,
        end: Offset,
    ) -> Result<(), PushError> {
        let Some((error, aborted)) = self.open.take() else {
            return Ok(());
        };
        let ((last_epoch, start), open) = (partition.log_end(), partition.open_in_recovery());
        if end <= start {
            return Ok(());
        }
        let batches = stand_ins(start..end, last_epoch.max(lowest), &open, aborted.as_deref())?;
        partition.append_recovered(epoch, &batches)?;
        let reason = match open.iter().map(|transaction| transaction.first_offset).min() {
            Some(first) if aborted.is_none() => {
                format!(
                    "{error}; the transactions that were open there are aborted, with records from offset {first} on"
                )
            }
            _ => error.to_string(),
        };
        self.skipped.push(Finding {
            topic: partition.topic().to_string(),
            partition: partition.id().partition.0,
            path: error.lost_object().unwrap_or_default().to_owned(),
            start_offset: start.0,
            end_offset: partition.log_end().1.0,
            reason,
            ..Finding::default()
        });
        Ok(())
    }

    /// Whether the markers of the last loss have taken the place of this batch. The loss then includes
    /// it. Blocks on the disk.
    pub(super) fn displaces(
        &mut self,
        partition: &Partition,
        epoch: LeaderEpoch,
        batch: &records::BatchHeader,
    ) -> Result<bool, PushError> {
        let Some(last) = self
            .skipped
            .last_mut()
            .filter(|last| batch.base_offset.0 < last.end_offset)
        else {
            return Ok(false);
        };
        let (last_epoch, start) = partition.log_end();
        if start < batch.next_offset() {
            partition.append_recovered(epoch, &stand_ins(start..batch.next_offset(), last_epoch, &[], None)?)?;
            last.end_offset = batch.next_offset().0;
        }
        Ok(true)
    }
}
