//! The share session on one leader: what the next call is, and what an answer means. It does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Error};
use types::{ErrorCode, Uuid};

use super::acks::{Ack, AckResult, Acks};
use super::acquired::{Origin, ShareRecord, take_acquired};
use super::call::{Answer, Call};
use super::consumer::Polled;
use super::routes::Place;
use crate::error_advice::refusal;

const OPENING: i32 = 0;
const CLOSING: i32 = -1;

/// The member's session on one leader. When the leader has lost it, it is opened again under the next `number`.
#[derive(Debug, Default)]
pub(super) struct Session {
    number: u64,
    /// The epoch of the next call.
    epoch: i32,
    /// The partitions that the leader remembers.
    partitions: BTreeSet<Place>,
    queued: BTreeMap<Place, Acks>,
    /// The acknowledgements of the call in flight. `None` while no call is in flight.
    sent: Option<BTreeMap<Place, Acks>>,
}

impl Session {
    pub(super) fn is_busy(&self) -> bool {
        self.sent.is_some()
    }

    /// Whether acknowledgements are queued or in flight.
    pub(super) fn has_acks(&self) -> bool {
        !self.queued.is_empty() || self.sent.as_ref().is_some_and(|sent| !sent.is_empty())
    }

    /// Queues an acknowledgement. SHARE-MEMBER-2: it is refused at once if the record's session is lost.
    pub(super) fn acknowledge(&mut self, record: &ShareRecord, ack: Ack, ready: &mut Polled) {
        if record.session == self.number {
            let queued = self.queued.entry((record.topic_id, record.partition));
            queued
                .or_insert_with(|| Acks::new(&record.topic))
                .add(record.offset(), ack);
            return;
        }
        let mut acks = Acks::new(&record.topic);
        acks.add(record.offset(), ack);
        let lost = AckResult::Refused(ErrorCode::ShareSessionNotFound);
        ready.outcomes.extend(acks.into_outcome(record.partition, lost));
    }

    /// Starts the next call: a fetch of the `wanted` partitions, with the queued acknowledgements. Without partitions,
    /// and with a renewal, the call only acknowledges. `None` if there is nothing to send, or a call is in flight.
    pub(super) fn next_call(&mut self, wanted: &BTreeSet<Place>, wait: Duration) -> Option<Call> {
        if self.is_busy() || (wanted.is_empty() && self.queued.is_empty()) {
            return None;
        }
        let acks = self.sent.insert(take(&mut self.queued));
        let mut call = Call {
            epoch: self.epoch,
            is_renewal: acks.values().any(Acks::has_renewal),
            listed: acks.iter().map(|(place, acks)| (*place, acks.ranges())).collect(),
            ..Call::default()
        };
        if wanted.is_empty() || call.is_renewal {
            return Some(call);
        }
        for added in wanted.difference(&self.partitions) {
            call.listed.entry(*added).or_default();
        }
        // A partition that is only listed for its acknowledgements enters the session, so it must be forgotten, too.
        let known = self.partitions.iter().chain(call.listed.keys());
        call.forgotten = known.filter(|place| !wanted.contains(place)).copied().collect();
        call.wait = Some(wait);
        if self.partitions != *wanted {
            self.partitions.clone_from(wanted);
        }
        Some(call)
    }

    /// Starts the call that closes the session, if it is open and idle.
    pub(super) fn last_call(&mut self) -> Option<Call> {
        if self.is_busy() || self.epoch == OPENING {
            return None;
        }
        self.sent = Some(BTreeMap::new());
        Some(Call {
            epoch: CLOSING,
            ..Call::default()
        })
    }

    /// Takes the records and outcomes of an answer without a top-level error. Returns the errors of its partitions.
    pub(super) fn on_answer(
        &mut self,
        leader: i32,
        answer: Answer,
        names: &BTreeMap<Uuid, Arc<str>>,
        ready: &mut Polled,
    ) -> Vec<Error> {
        self.epoch = self.epoch.checked_add(1).unwrap_or(1);
        for (place, acks) in self.sent.take().unwrap_or_default() {
            let result = AckResult::of(answer.ack_error(place));
            ready.outcomes.extend(acks.into_outcome(place.1, result));
        }
        let mut errors = Vec::new();
        for answer in answer.partitions {
            let (topic_id, partition) = answer.place;
            let Some(topic) = names.get(&topic_id) else { continue };
            let what = || format!("reading {topic}-{partition}");
            if answer.fetch_error_code != 0 {
                errors.extend(refusal(&what(), answer.fetch_error_code, None));
            }
            if answer.acquired.is_empty() {
                continue;
            }
            let origin = Origin {
                topic: Arc::clone(topic),
                topic_id,
                partition,
                leader,
                session: self.number,
            };
            let mut acks = self.queued.remove(&answer.place).unwrap_or_else(|| Acks::new(topic));
            let read = take_acquired(&origin, &answer.batches, answer.acquired, &mut ready.records, &mut acks);
            errors.extend(read.with_context(|| format!("{} failed", what())).err());
            if !acks.is_empty() {
                self.queued.insert(answer.place, acks);
            }
        }
        errors
    }

    /// Ends the session after the call in flight has failed as a whole. The leader releases the member's records.
    pub(super) fn on_failure(&mut self, error: ErrorCode, ready: &mut Polled) {
        let next = Self {
            number: self.number + 1,
            ..Self::default()
        };
        let lost = std::mem::replace(self, next);
        for (all, error) in [
            (lost.sent.unwrap_or_default(), error),
            (lost.queued, ErrorCode::ShareSessionNotFound),
        ] {
            let outcomes = all.into_iter();
            let outcomes = outcomes.filter_map(|(place, acks)| acks.into_outcome(place.1, AckResult::of(error)));
            ready.outcomes.extend(outcomes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::acquired::tests::{batch, range};
    use super::super::call::PartitionAnswer;
    use super::*;

    const FIRST: Place = (Uuid::nil(), 0);
    const SECOND: Place = (Uuid::nil(), 1);
    const WAIT: Duration = Duration::from_secs(1);

    fn answer(session: &mut Session, partition: PartitionAnswer) -> Polled {
        let answer = Answer {
            partitions: vec![partition],
            ..Answer::default()
        };
        let (names, mut ready) = (BTreeMap::from([(Uuid::nil(), "t".into())]), Polled::default());
        assert!(session.on_answer(1, answer, &names, &mut ready).is_empty());
        ready
    }

    /// An open session that holds the offsets 0 to 2 of the first partition.
    fn holding() -> (Session, Vec<ShareRecord>) {
        let mut session = Session::default();
        let opening = session.next_call(&[FIRST].into(), WAIT).unwrap();
        assert_eq!((opening.epoch, opening.listed), (0, [(FIRST, vec![])].into()));
        assert_eq!(session.next_call(&[FIRST].into(), WAIT), None);
        let partition = PartitionAnswer {
            batches: batch(0, 3).into(),
            acquired: vec![range(0, 2, 1)],
            ..PartitionAnswer::default()
        };
        let records = answer(&mut session, partition).records;
        (session, records)
    }

    fn results(ready: &Polled) -> Vec<(i64, AckResult)> {
        ready.outcomes.iter().map(|one| (one.acks[0].0, one.result)).collect()
    }

    #[test]
    fn a_revoked_partition_is_acknowledged_and_forgotten_in_one_fetch() {
        let (mut session, records) = holding();
        session.acknowledge(&records[0], Ack::Accept, &mut Polled::default());
        let call = session.next_call(&[SECOND].into(), WAIT).unwrap();
        assert_eq!((call.epoch, call.wait, call.forgotten), (1, Some(WAIT), [FIRST].into()));
        assert_eq!((call.listed[&FIRST].len(), call.listed[&SECOND].len()), (1, 0));
        let ready = answer(&mut session, PartitionAnswer::default());
        assert_eq!(results(&ready), [(0, AckResult::Acknowledged)]);
        assert!(session.next_call(&[SECOND].into(), WAIT).unwrap().listed.is_empty());
    }

    #[test]
    fn a_renewal_fetches_nothing_and_silence_about_it_is_no_success() {
        let (mut session, records) = holding();
        session.acknowledge(&records[1], Ack::Renew, &mut Polled::default());
        let call = session.next_call(&[FIRST].into(), WAIT).unwrap();
        assert_eq!((call.is_renewal, call.wait), (true, None));
        let other = PartitionAnswer {
            place: SECOND,
            ..PartitionAnswer::default()
        };
        let unknown = AckResult::Unknown(ErrorCode::UnknownServerError);
        assert_eq!(results(&answer(&mut session, other)), [(1, unknown)]);
        assert_eq!(session.last_call().unwrap().epoch, -1);
    }

    #[test]
    fn a_lost_connection_leaves_sent_acks_unknown_and_refuses_the_others() {
        let ((mut session, records), mut ready) = (holding(), Polled::default());
        session.acknowledge(&records[0], Ack::Accept, &mut ready);
        assert_eq!(session.next_call(&BTreeSet::new(), WAIT).unwrap().wait, None);
        session.acknowledge(&records[1], Ack::Accept, &mut ready);
        session.on_failure(ErrorCode::NetworkException, &mut ready);
        session.acknowledge(&records[2], Ack::Accept, &mut ready);
        let refused = AckResult::Refused(ErrorCode::ShareSessionNotFound);
        let unknown = AckResult::Unknown(ErrorCode::NetworkException);
        assert_eq!(results(&ready), [(0, unknown), (1, refused), (2, refused)]);
        assert!(!session.has_acks());
        let opening = session.next_call(&[FIRST].into(), WAIT).unwrap();
        assert_eq!((opening.epoch, opening.listed), (0, [(FIRST, vec![])].into()));
    }
}
