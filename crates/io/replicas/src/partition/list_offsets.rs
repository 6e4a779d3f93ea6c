//! The offsets that ListOffsets returns: earliest, latest, or by timestamp.
//!
//! LOOKUP-1: a look-up by timestamp reads on the blocking pool, without the partition's lock. So it doesn't delay
//! writes and acknowledgements.

use std::sync::Arc;
use std::time::Duration;

use partition::{IsolationLevel, ReadRefusal};
use storage::TimeLookup;
use tokio::time::sleep;
use types::{LeaderEpoch, Offset, TimestampMs};

use super::partition::{Partition, State};
use super::read::ReadError;
use super::tiered::RemoteRead;
use crate::blocking::BlockingPool;

/// Maximum attempts of a look-up by timestamp. A look-up restarts if compaction or a truncation changed the log
/// meanwhile. These changes are usually minutes apart, so a few attempts are enough.
const LOOKUPS_MAX: usize = 5;
/// How often a look-up that has to restart checks whether the change of the log has ended.
pub(super) const CHANGE_PAUSE: Duration = Duration::from_millis(10);

/// The offset that ListOffsets asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ListOffsetsTarget {
    /// The log start offset. It has no epoch if only the bucket has its record.
    Earliest,
    /// The first offset on the leader's disk (KIP-405).
    EarliestLocal,
    /// The last offset in the tier (KIP-1005).
    LatestTiered,
    /// The first offset that isn't in the tier yet (KIP-1023).
    EarliestPendingUpload,
    /// The high watermark, or the last stable offset for `read_committed`.
    Latest,
    /// The local record with the largest timestamp (KIP-734).
    MaxTimestamp,
    /// The first local record at or after this time.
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
        for attempt in 0..LOOKUPS_MAX {
            while attempt > 0 && self.lock().log.is_changing() && !self.is_lost() {
                sleep(CHANGE_PAUSE).await;
            }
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
            if visible.is_none() && self.shared.may_have_successor(self.id) {
                return Err(ReadRefusal::NotLeader.into());
            }
            return Ok(found
                .filter(|_| visible.is_some())
                .map(|(timestamp, offset)| (timestamp, offset, state.epoch_at(offset))));
        }
        Err(ReadRefusal::OffsetNotAvailable.into())
    }

    /// The records that only the bucket has, if there are any.
    #[must_use]
    pub fn remote_records(&self) -> Option<RemoteRead> {
        let state = self.lock();
        let mark = Arc::clone(state.remote()?);
        let offsets = state.log_start()..state.log.log_start_offset().min(Offset(mark.tiered_end));
        (!offsets.is_empty()).then_some(RemoteRead { mark, offsets })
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
        let at = |offset| Step::Answer(Some((none, offset, state.local_epoch_at(offset))));
        let local_start = state.log.log_start_offset().max(view.log_start_offset);
        let tiered_end = Offset(state.tier.mark.as_ref().map_or(0, |mark| mark.tiered_end));
        Ok(match target {
            ListOffsetsTarget::Latest | ListOffsetsTarget::MaxTimestamp if self.shared.may_have_successor(self.id) => {
                return Err(ReadRefusal::NotLeader.into());
            }
            ListOffsetsTarget::Earliest => at(view.log_start_offset),
            ListOffsetsTarget::EarliestLocal => at(local_start),
            ListOffsetsTarget::LatestTiered => {
                // As in Kafka, the offset stays when its record is deleted, but loses its epoch.
                let epoch = state
                    .remote()
                    .map_or(LeaderEpoch::NONE, |mark| LeaderEpoch(mark.tiered_epoch));
                let is_known = state.is_tiered() && tiered_end > Offset::ZERO;
                Step::Answer(is_known.then(|| (none, tiered_end.plus(-1), epoch)))
            }
            ListOffsetsTarget::EarliestPendingUpload if state.is_tiered() && view.log_end_offset > Offset::ZERO => {
                at(local_start.max(tiered_end).min(view.log_end_offset))
            }
            ListOffsetsTarget::EarliestPendingUpload => Step::Answer(None),
            ListOffsetsTarget::Latest => {
                let latest = view.latest_offset()?.min(view.visible_end(isolation));
                Step::Answer(Some((none, latest, state.epoch_at_end())))
            }
            ListOffsetsTarget::MaxTimestamp | ListOffsetsTarget::At(_) => {
                Step::Lookup(Box::new(state.log.time_lookup().within(self.decoders().clone())))
            }
        })
    }
}

impl State {
    /// As [`Self::epoch_at`], but no epoch below the local log. A client would take a later one for a truncation.
    fn local_epoch_at(&self, offset: Offset) -> LeaderEpoch {
        if offset < self.log.log_start_offset() {
            LeaderEpoch::NONE
        } else {
            self.epoch_at(offset)
        }
    }
}
