//! POINT-1, for every complete point that reaches the bucket, and for the logs after a restore.
//!
//! The producers use KIP-890. So a producer id and epoch name one transaction, and its decision has the next epoch.

use std::collections::{BTreeMap, BTreeSet};

use coordinator::record::{CommittedOffset, RecordKey};
use coordinator::transaction::{TransactionMetadata, TransactionState};
use records::{Batch, Record};
use tier::proto::Point;
use types::{Offset, ProducerId, ProducerIdAndEpoch, TopicIdPartition};

use crate::features::Feature;
use crate::mirror::{Outcome, Written, ensure, records_of};
use crate::transactions::Place;
use crate::view::{OFFSETS_TOPIC, TRANSACTIONS_TOPIC};
use crate::world::World;

type Transaction = (ProducerId, i16);

/// The offset at which a partition ends in the point.
pub(super) fn end_in(point: &Point, id: TopicIdPartition) -> Offset {
    Offset(point.partition(id).map_or(0, |it| it.end_offset))
}

fn transaction_of(Batch { header, .. }: &Batch) -> Transaction {
    (
        header.producer_id,
        header.producer_epoch.0 - i16::from(header.is_control()),
    )
}

fn has_transactional_records(batch: &Batch) -> bool {
    batch.header.is_transactional() && !batch.header.is_control()
}

impl World {
    pub(super) fn check_point(&mut self, name: String) -> Outcome {
        let point: Point = self.load(&name)?;
        tracing::debug!(now = self.now_ms, name, ?point, "new point");
        if !point.is_complete {
            // A deletion after the cut has to make a point incomplete, and only the output has deletions.
            let output = self.id_of(Place::Output);
            let missed = point.partitions.iter().filter(|it| it.is_stale && it.id() != output);
            *self.faults.entry("partition that a point misses").or_default() += missed.count() as u64;
            self.tiering.seen.incomplete_ms = point.time_ms.max(self.tiering.seen.incomplete_ms);
            return Ok(());
        }
        *self.faults.entry("restore point").or_default() += 1;
        self.check_objects_of(&point)?;
        for (id, ends) in &self.tiering.seen.ends {
            if point.partition(*id).is_none()
                && self
                    .invariants
                    .newest()
                    .is_some_and(|image| image.partition(*id).is_none())
                && self.scenario.has(Feature::Undo)
            {
                // A point has no deleted topic.
                continue;
            }
            let due = ends
                .iter()
                .rfind(|(_, time)| time.0 < point.time_ms)
                .map(|(end, _)| *end);
            ensure(due <= Some(end_in(&point, *id)), "POINT-1", || {
                format!("{id} had reached {due:?} before {point:?}")
            })?;
        }
        // After an unclean election, a group may be ahead in the cluster itself.
        if self.tiering.plan.has_transactions && self.invariants.committed().saw_everything() {
            for place in self.places_in(&point) {
                let (offset, end) = (self.group_offset_in(&point, place), end_in(&point, self.id_of(place)));
                ensure(offset <= Some(end), "POINT-1", || {
                    format!("{name} has the group at {offset:?} of {place:?}, and ends at {end}")
                })?;
            }
            self.check_decisions(&name, &point)?;
        }
        let newest = &mut self.tiering.seen.newest_point;
        let order = |point: &Point| (point.ancestors.len(), point.sequence, point.time_ms);
        if newest.as_ref().is_none_or(|(_, known)| order(known) < order(&point)) {
            *newest = Some((name, point));
        }
        Ok(())
    }

    /// The partitions whose topic wasn't deleted at the point's time.
    fn places_in(&self, point: &Point) -> impl Iterator<Item = Place> {
        Place::ALL
            .into_iter()
            .filter(|place| !self.scenario.has(Feature::Undo) || point.partition(self.id_of(*place)).is_some())
    }

    /// The records that the point has of a coordinator's topic.
    fn records_in(&self, point: &Point, topic: &'static str) -> Vec<Record> {
        let Some(id) = self.tiering.ids.get(&(topic, 0)) else {
            return Vec::new();
        };
        let end = end_in(point, *id);
        let batches = Written(self.invariants.committed(), *id).batches(Offset::ZERO);
        batches
            .take_while(|batch| batch.header.base_offset < end)
            .flat_map(|batch| records_of(&batch))
            .collect()
    }

    pub(super) fn group_offset_in(&self, point: &Point, place: Place) -> Option<Offset> {
        self.records_in(point, OFFSETS_TOPIC)
            .into_iter()
            .rev()
            .find_map(|record| {
                let is_commit = matches!(RecordKey::decode(&record.key?), Ok(RecordKey::OffsetCommit { topic, partition, .. })
                    if topic.as_str() == place.topic() && partition.0 == place.index());
                Some(
                    CommittedOffset::decode(&record.value.filter(|_| is_commit)?)
                        .ok()?
                        .offset,
                )
            })
    }

    /// The point has all records of the transactions that its coordinator has committed, and no other commit marker. It has
    /// all markers of a completed transaction, and no records of one that its coordinator doesn't know.
    fn check_decisions(&self, name: &str, point: &Point) -> Outcome {
        use TransactionState::{CompleteAbort, CompleteCommit, Empty, Ongoing, PrepareCommit};
        let values = self
            .records_in(point, TRANSACTIONS_TOPIC)
            .into_iter()
            .filter_map(|record| record.value);
        let states: BTreeMap<Transaction, TransactionState> = values
            .filter_map(|value| TransactionMetadata::decode(&value).ok())
            .filter(|it| it.state != Empty)
            .map(|it| {
                (
                    (it.producer.id, it.producer.epoch.0 - i16::from(it.state != Ongoing)),
                    it.state,
                )
            })
            .collect();
        for place in self.places_in(point) {
            let (end, mut open) = (end_in(point, self.id_of(place)), BTreeMap::new());
            let mut with_records = BTreeSet::new();
            for batch in self
                .written(place)
                .batches(Offset::ZERO)
                .filter(|it| it.header.is_transactional())
            {
                // The marker for a stored outcome has the epoch of the records.
                let (header, own) = (batch.header, (batch.header.producer_id, batch.header.producer_epoch.0));
                let transaction = if header.is_control() && !with_records.remove(&own) {
                    transaction_of(&batch)
                } else {
                    own
                };
                with_records.extend((!header.is_control()).then_some(own));
                let state = states.get(&transaction);
                let is_committed = matches!(state, Some(PrepareCommit | CompleteCommit));
                let fits = match batch.end_transaction_marker().ok().flatten() {
                    marker if header.base_offset >= end => marker.is_some() || !is_committed,
                    Some(marker) => {
                        open.remove(&header.producer_id);
                        is_committed || !marker.committed
                    }
                    None => {
                        open.insert(header.producer_id, (header.producer_epoch, state));
                        true
                    }
                };
                ensure(fits, "POINT-1", || {
                    format!("{name} ends {place:?} at {end}, and has {state:?} for {header:?}")
                })?;
            }
            let hangs = open.iter().any(|(id, (epoch, state))| {
                let stored = self.stored_outcome(place, ProducerIdAndEpoch { id: *id, epoch: *epoch });
                matches!(state, None | Some(CompleteCommit | CompleteAbort))
                    && stored != Some(*state == Some(&CompleteCommit))
            });
            ensure(!hangs, "POINT-1", || {
                format!("{name} ends {place:?} at {end}, where nothing will end {open:?}")
            })?;
        }
        Ok(())
    }

    /// The outcome with which a leader ends a transaction that was open when the topic was deleted.
    fn stored_outcome(&self, place: Place, producer: ProducerIdAndEpoch) -> Option<bool> {
        let image = self.invariants.newest()?;
        let former = image.predecessors(self.id_of(place).topic_id);
        former.iter().find_map(|id| image.stored_outcome(*id, producer))
    }

    /// No visible transaction has records that are aborted, or that a restore has given up.
    pub(super) fn check_transactions(&self) -> Outcome {
        let mut visible = BTreeSet::new();
        let given_up = self
            .tiering
            .given_up
            .iter()
            .filter(|batch| has_transactional_records(batch));
        let mut hidden: BTreeSet<Transaction> = given_up.map(transaction_of).collect();
        for written in Place::ALL.map(|place| self.written(place)) {
            for batch in written.batches(Offset::ZERO).filter(has_transactional_records) {
                let side = if written.is_visible(&batch) {
                    &mut visible
                } else {
                    &mut hidden
                };
                side.insert(transaction_of(&batch));
            }
        }
        let torn = visible.intersection(&hidden).next();
        ensure(torn.is_none(), "POINT-1", || {
            format!("the transaction {torn:?} is torn")
        })
    }
}
