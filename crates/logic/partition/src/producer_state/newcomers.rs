//! Makes unknown producers wait while the leader has no memory for their state (PID-4), and keeps their order.
//!
//! Memory may become free between two batches that are in flight together. The second one must not overtake the first,
//! but there is no memory to remember each refused producer. So the leader remembers only the lowest id that it has
//! refused in the last seconds. From that id on, an unknown producer must begin with sequence 0. Older producers,
//! whose state has expired, go on.
//!
//! That time may also end between two batches. It matters only for the few producers that may continue at any sequence
//! (PID-5), so the leader remembers the first refused batch of these.

use std::collections::BTreeMap;

use types::{ProducerId, ProducerIdAndEpoch, TimestampMs};

use super::ProducerStates;
use crate::admission::{AdmissionRefusal, UNSETTLED_MS};

/// The most producers whose first refused batch is remembered.
const CONTINUING_MAX: usize = 256;

/// A batch that arrives at the leader.
#[derive(Debug, Clone, Copy)]
pub struct Arrival {
    /// The batch's producer.
    pub producer: ProducerIdAndEpoch,
    /// The first sequence. It is negative in a coordinator's batch, which never waits.
    pub sequence: i32,
    /// The time by a clock without jumps.
    pub at: TimestampMs,
}

#[derive(Debug, Clone, Copy)]
struct Refusals {
    lowest_id: ProducerId,
    first_at: TimestampMs,
    last_at: TimestampMs,
}

/// The unknown producers that a leader has refused lately.
#[derive(Debug, Default)]
pub struct Newcomers {
    /// The last two periods with refusals. One endless period would keep its lowest id for ever.
    refusals: Vec<Refusals>,
    continuing: BTreeMap<ProducerIdAndEpoch, Arrival>,
}

impl Newcomers {
    /// Decides whether a batch may go on to the other checks. `has_room` is asked only for an unknown producer.
    ///
    /// # Errors
    /// The producer must retry.
    pub fn admit(
        &mut self,
        states: &ProducerStates,
        batch: Arrival,
        has_room: impl FnOnce() -> bool,
    ) -> Result<(), AdmissionRefusal> {
        let id = batch.producer.id;
        if id.0 < 0 || batch.sequence < 0 {
            return Ok(());
        }
        if let Some(entry) = states.entry(id) {
            // A follower may have shed the state and begun it again. A retry from before that would be out of order,
            // and the producer would send it again under a new epoch.
            let may_be_retry = states.may_have_shed(id)
                && entry.producer_epoch == batch.producer.epoch
                && batch.sequence != entry.last_sequence().wrapping_add(1) & i32::MAX
                && entry.last_batch().is_some()
                && entry.batches().all(|known| batch.sequence < known.first_sequence())
                && entry
                    .retriable_batches()
                    .all(|known| batch.sequence != known.first_sequence());
            return if may_be_retry {
                Err(AdmissionRefusal::NoMemory(id))
            } else {
                Ok(())
            };
        }
        let is_recent = |then: TimestampMs| batch.at.since(then) < UNSETTLED_MS;
        self.refusals.retain(|refusals| is_recent(refusals.last_at));
        self.continuing.retain(|_, first| is_recent(first.at));
        let first = self.continuing.get(&batch.producer);
        let is_behind = first.is_some_and(|first| first.sequence < batch.sequence);
        let refusal = if states.may_have_shed(id) || !has_room() {
            let period = self.refusals.pop_if(|period| is_recent(period.first_at));
            self.refusals.push(Refusals {
                lowest_id: period.map_or(id, |period| period.lowest_id.min(id)),
                first_at: period.map_or(batch.at, |period| period.first_at),
                last_at: batch.at,
            });
            AdmissionRefusal::NoMemory(id)
        } else if is_behind || (batch.sequence > 0 && self.refusals.iter().any(|refusals| refusals.lowest_id <= id)) {
            AdmissionRefusal::MayOvertake(id)
        } else {
            return Ok(());
        };
        let fits = first.is_some() || self.continuing.len() < CONTINUING_MAX;
        if fits && !is_behind && batch.sequence > 0 && states.may_have_forgotten(id) {
            self.continuing.insert(batch.producer, batch);
        }
        Err(refusal)
    }
}

#[cfg(test)]
mod tests {
    use super::AdmissionRefusal::{MayOvertake, NoMemory};
    use super::*;

    #[test]
    fn no_batch_overtakes_one_that_was_refused_for_memory() {
        let (mut newcomers, mut states) = (Newcomers::default(), ProducerStates::new());
        states.may_have_forgotten_below(ProducerId(100));
        let mut send = |id, sequence, at, has_room| {
            let (producer, at) = (ProducerIdAndEpoch::new(id, 0), TimestampMs(at));
            newcomers.admit(&states, Arrival { producer, sequence, at }, || has_room)
        };
        assert_eq!(send(7, 0, 0, false), Err(NoMemory(ProducerId(7))));
        assert_eq!(send(7, 1, 1, true), Err(MayOvertake(ProducerId(7))));
        assert_eq!(send(7, 0, 2, true), Ok(()));
        assert_eq!(send(6, 40, 3, true), Ok(()), "an older producer returns");
        assert_eq!(send(5, -1, 4, false), Ok(()), "a coordinator writes");

        assert_eq!(send(8, 40, UNSETTLED_MS - 1, true), Err(MayOvertake(ProducerId(8))));
        assert_eq!(send(8, 41, UNSETTLED_MS, true), Err(MayOvertake(ProducerId(8))));
        assert_eq!(send(8, 40, UNSETTLED_MS + 1, true), Ok(()));

        for second in 20..40 {
            assert!(send(second, 0, second * 1000, false).is_err());
        }
        assert_eq!(send(20, 9, 40_000, true), Ok(()), "it returns while newer ones wait");
        assert_eq!(send(39, 1, 40_000, true), Err(MayOvertake(ProducerId(39))));
    }
}
