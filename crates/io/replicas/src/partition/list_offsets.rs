//! The offsets that ListOffsets returns: earliest, latest, or by timestamp.
//!
//! LOOKUP-1: a look-up by timestamp reads on the blocking pool, without the partition's lock. So it doesn't delay
//! writes and acknowledgements.

use partition::{IsolationLevel, ReadRefusal};
use storage::TimeLookup;
use types::{LeaderEpoch, Offset, TimestampMs};

use super::partition::Partition;
use super::read::ReadError;
use crate::blocking::BlockingPool;

/// Maximum attempts of a look-up by timestamp. A look-up restarts if compaction or a truncation changed the log
/// meanwhile. These changes are usually minutes apart, so a few attempts are enough.
const LOOKUPS_MAX: usize = 5;

/// The offset that ListOffsets asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListOffsetsTarget {
    /// The log start offset.
    Earliest,
    /// The high watermark, or the last stable offset for `read_committed`.
    Latest,
    /// The record with the largest timestamp (KIP-734).
    MaxTimestamp,
    /// The first record at or after this time.
    At(TimestampMs),
}

/// Timestamp, offset and epoch of a record; `None` when there is no such record.
pub type ListedOffset = Option<(TimestampMs, Offset, LeaderEpoch)>;

enum Step {
    Answer(ListedOffset),
    Lookup(Box<TimeLookup>),
}

impl Partition {
    /// Looks up this partition's offset for a ListOffsets request.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn list_offset(
        &self,
        target: ListOffsetsTarget,
        isolation: IsolationLevel,
        leader_epoch: Option<LeaderEpoch>,
        pool: &BlockingPool,
    ) -> Result<ListedOffset, ReadError> {
        for _ in 0..LOOKUPS_MAX {
            let lookup = match self.begin_listing(target, isolation, leader_epoch)? {
                Step::Answer(answer) => return Ok(answer),
                Step::Lookup(lookup) => lookup,
            };
            let work = move || {
                let found = match target {
                    ListOffsetsTarget::At(timestamp) => lookup.find(timestamp),
                    _ => lookup.find_largest(),
                };
                (lookup, found)
            };
            let (lookup, found) = pool.run(work).await.ok_or(ReadRefusal::NotLeader)?;
            let state = self.lock();
            if !state.log.is_as_in(&lookup) {
                continue;
            }
            let view = state.view();
            view.check_leader(leader_epoch)?;
            let found = self
                .noting_damage(state.log.check_lookup(&lookup).and(found))?
                .filter(|(_, offset)| *offset < view.visible_end(isolation));
            let visible = view.offset_for_time(found.map(|(_, offset)| offset))?;
            return Ok(found
                .filter(|_| visible.is_some())
                .map(|(timestamp, offset)| (timestamp, offset, state.epoch_at(offset))));
        }
        Err(ReadRefusal::OffsetNotAvailable.into())
    }

    fn begin_listing(
        &self,
        target: ListOffsetsTarget,
        isolation: IsolationLevel,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Step, ReadError> {
        let state = self.lock();
        let view = state.view();
        view.check_leader(leader_epoch)?;
        let none = TimestampMs(-1);
        Ok(match target {
            ListOffsetsTarget::Earliest => {
                let start = view.log_start_offset;
                Step::Answer(Some((none, start, state.epoch_at(start))))
            }
            ListOffsetsTarget::Latest => {
                let latest = view.latest_offset()?.min(view.visible_end(isolation));
                Step::Answer(Some((none, latest, state.epoch_at_end())))
            }
            ListOffsetsTarget::MaxTimestamp | ListOffsetsTarget::At(_) => {
                Step::Lookup(Box::new(state.log.time_lookup()))
            }
        })
    }
}
