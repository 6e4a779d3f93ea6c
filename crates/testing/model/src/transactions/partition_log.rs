//! A partition's leader in the model. It runs the product's transaction rules, and keeps a plain list of records for
//! the checks.

use coordinator::transaction::{AddPartitions, ProducerOperation};
use partition::producer_state::{Admission, ProducerStates, SequenceError};
use partition::{TransactionGuards, UnreplicatedTransactions, VerificationGuard};
use records::{Attributes, BatchHeader, EndTransactionMarker, NO_SEQUENCE};
use types::TransactionVersion::{V1, V2};
use types::{ErrorCode, LeaderEpoch, Offset, ProducerId, ProducerIdAndEpoch, TimestampMs, TransactionMarker};

use super::events::{Batch, Caller, Event};

/// The partition's constant time. No clock is needed, because producers never expire in this model.
const NOW: TimestampMs = TimestampMs(0);

#[derive(Debug)]
pub(super) struct Record {
    pub(super) offset: Offset,
    pub(super) producer_id: ProducerId,
    pub(super) transaction: usize,
    /// The marker that ended this record's transaction: its offset, and whether it is a commit.
    pub(super) marker: Option<(Offset, bool)>,
}

#[derive(Debug, Default)]
pub(super) struct PartitionLog {
    pub(super) records: Vec<Record>,
    pub(super) end: Offset,
    pub(super) guards: TransactionGuards,
    producers: ProducerStates,
    ended: UnreplicatedTransactions,
}

impl PartitionLog {
    /// Handles a produced batch. Returns the response, or the leader's request to the coordinator to verify the batch.
    pub(super) fn on_produce(&mut self, batch: Batch) -> Event {
        let Batch { producer, version, .. } = batch;
        match self
            .guards
            .begin(&self.producers, producer, batch.sequence, version, NOW)
        {
            Ok(Some(guard)) => {
                let add = AddPartitions {
                    connection: None,
                    producer,
                    partitions: vec![batch.to.clone()],
                    topic_ids: Vec::new(),
                    version,
                };
                let operation = match version {
                    V1 => ProducerOperation::Verify(add),
                    V2 => ProducerOperation::Add(add),
                };
                Event::Request(Caller::Leader(batch, guard), operation)
            }
            Ok(None) => self.on_verified(&batch, None),
            Err(_) => Event::Response(batch.call, Err(ErrorCode::InvalidProducerEpoch)),
        }
    }

    /// Appends a batch that needs no further verification, if it is still valid. Returns the produce response.
    pub(super) fn on_verified(&mut self, batch: &Batch, guard: Option<VerificationGuard>) -> Event {
        let result = match self.append(batch, guard) {
            Ok(()) => Ok(batch.producer),
            Err(SequenceError::VerificationOutdated { .. }) => Err(ErrorCode::NotLeaderOrFollower),
            Err(_) => Err(ErrorCode::TransactionAbortable),
        };
        Event::Response(batch.call, result)
    }

    fn append(&mut self, batch: &Batch, guard: Option<VerificationGuard>) -> Result<(), SequenceError> {
        let header = self.next_header(batch.producer, batch.sequence);
        if self.producers.check(&header)? == Admission::Append {
            self.guards.check(&self.producers, &header, guard)?;
            self.guards.on_append(&header);
            self.producers.on_append(&header, NOW);
            self.records.push(Record {
                offset: self.end,
                producer_id: batch.producer.id,
                transaction: batch.transaction,
                marker: None,
            });
            self.end = self.end.next();
        }
        Ok(())
    }

    /// Handles a transaction marker. Returns whether the coordinator treats the marker as written, which includes a
    /// marker refused for its outdated producer epoch.
    pub(super) fn on_marker(&mut self, marker: &TransactionMarker) -> bool {
        let header = self.next_header(marker.producer, NO_SEQUENCE);
        let control = EndTransactionMarker {
            committed: marker.committed,
            coordinator_epoch: marker.coordinator_epoch,
        };
        let version = if marker.version == V2 { 2 } else { 1 };
        let checked = self.guards.check_marker(marker);
        if let Err(error) = checked.and_then(|()| self.producers.check_marker(&header, &control, version)) {
            return matches!(error, SequenceError::InvalidProducerEpoch { .. });
        }
        self.guards.on_marker(marker, NOW);
        if let Some(ended) = self.producers.on_marker(&header, &control, NOW) {
            self.ended.on_marker(&ended);
        }
        for record in self
            .records
            .iter_mut()
            .filter(|record| record.producer_id == marker.producer.id)
        {
            record.marker.get_or_insert((self.end, marker.committed));
        }
        self.end = self.end.next();
        true
    }

    /// The last stable offset of a replica with this high watermark.
    pub(super) fn last_stable_offset(&self, high_watermark: Offset) -> Offset {
        self.ended
            .last_stable_offset(&self.producers, Offset::ZERO, high_watermark)
    }

    fn next_header(&self, producer: ProducerIdAndEpoch, base_sequence: i32) -> BatchHeader {
        BatchHeader {
            base_offset: self.end,
            batch_length: 0,
            leader_epoch: LeaderEpoch(0),
            magic: 2,
            crc: 0,
            attributes: Attributes::default()
                .with_transactional(true)
                .with_control(base_sequence == NO_SEQUENCE),
            last_offset_delta: 0,
            base_timestamp: NOW,
            max_timestamp: NOW,
            producer_id: producer.id,
            producer_epoch: producer.epoch,
            base_sequence,
            record_count: 1,
        }
    }
}
