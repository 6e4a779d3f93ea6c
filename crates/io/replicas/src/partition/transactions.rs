//! Transactional batches and markers on the leader. The rules are in `transaction_guard` and `admission` of
//! `logic/partition`.

use partition::producer_state::ProducerEntry;
use partition::{Acks, AdmissionRefusal, VerificationGuard};
use records::{Batch, BatchBuilder, EndTransactionMarker};
use types::{ErrorCode, LeaderEpoch, Offset, ProducerId, ProducerIdAndEpoch, TransactionMarker, TransactionVersion};

use super::append::{AppendError, Appended, BatchKind};
use super::partition::{Partition, Role};

impl Partition {
    /// Takes a verification guard (KIP-890), before the transaction coordinator is asked about a batch. Returns `None`
    /// if no verification is needed, because the transaction is already open here or the batch is a retry. For a batch
    /// that a coordinator writes, `base_sequence` is -1.
    ///
    /// # Errors
    /// This broker doesn't lead, or the producer epoch is fenced.
    pub fn begin_verification(
        &self,
        producer: ProducerIdAndEpoch,
        base_sequence: i32,
        version: TransactionVersion,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        let now = self.shared.clock.now();
        let state = &mut *self.lock();
        let Role::Leader(_) = state.role else {
            return Err(AppendError::NotLeader);
        };
        self.admit_producer(state, producer, base_sequence, self.shared.steady.now())?;
        let guard = state
            .guards
            .begin(state.log.producers(), producer, base_sequence, version, now);
        Ok(guard.map_err(AdmissionRefusal::from)?)
    }

    /// Appends a transactional batch. `guard` is the result of [`Partition::begin_verification`].
    ///
    /// # Errors
    /// This broker isn't the leader, the batch is refused, or the log can't be written. Nothing was appended.
    pub fn append_in_transaction(
        &self,
        batch: Batch,
        acks: Acks,
        leader_epoch: Option<LeaderEpoch>,
        guard: Option<VerificationGuard>,
    ) -> Result<Appended, AppendError> {
        self.append_as(BatchKind::Records(guard), batch, acks, leader_epoch)
    }

    /// Appends a transaction's commit or abort marker with acks=all.
    ///
    /// # Errors
    /// This broker isn't the leader, the marker is refused, or the log can't be written. Nothing was appended.
    pub fn append_marker(
        &self,
        marker: &TransactionMarker,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Appended, AppendError> {
        self.append_as(
            BatchKind::Marker(marker, None),
            self.batch_of(marker)?,
            Acks::All,
            leader_epoch,
        )
    }

    /// The producers whose open transaction began before the current leader epoch, or `below`. Empty on a follower.
    /// Mirrored transactions are left out, also after the stop (MIR-8), because their coordinator is in the source.
    pub fn inherited_transactions(&self, below: Offset) -> Vec<ProducerEntry> {
        let state = self.lock();
        let Role::Leader(leader) = &state.role else {
            return Vec::new();
        };
        if state.is_mirrored() {
            return Vec::new();
        }
        let mirrored_end = state.stop_offset().unwrap_or_default();
        let is_inherited = |entry: &&ProducerEntry| {
            entry
                .current_txn_first_offset
                .is_some_and(|first| (mirrored_end..leader.epoch_start().max(below)).contains(&first))
        };
        state.log.producers().entries().filter(is_inherited).cloned().collect()
    }

    /// The producer's open transaction, if it has records from before an undelete or a rescue, and isn't mirrored.
    pub fn revived_transaction(&self, producer: ProducerId) -> Option<ProducerEntry> {
        let state = self.lock();
        let entry = state.log.producers().entry(producer)?;
        let (first, epochs) = (entry.current_txn_first_offset?, state.log.epochs());
        let older = epochs.partition_point(|it| it.epoch < state.undelete_epoch);
        let is_revived = older > 0 && epochs.get(older).is_none_or(|own| first < own.start_offset);
        (is_revived && !state.is_mirrored() && first >= state.stop_offset().unwrap_or_default()).then(|| entry.clone())
    }

    /// Checks that lost markers can be replaced now.
    ///
    /// # Errors
    /// `NotEnoughReplicas` if the ISR is too small to append one. `KafkaStorageError` if the markers may be among
    /// damaged batches, which a repair brings back.
    pub fn may_replace_markers(&self) -> Result<(), ErrorCode> {
        let state = self.lock();
        match &state.role {
            Role::Follower(_) => Err(ErrorCode::NotLeaderOrFollower),
            Role::Leader(leader) if leader.is_under_min_isr() => Err(ErrorCode::NotEnoughReplicas),
            Role::Leader(_) if state.log.may_hide_markers() => Err(ErrorCode::KafkaStorageError),
            Role::Leader(_) => Ok(()),
        }
    }

    /// Appends a marker for an open transaction whose marker was lost, unless the producer's current state differs from
    /// `open` (LOST-1). The marker doesn't bump the producer epoch.
    pub fn append_lost_marker(
        &self,
        open: &ProducerEntry,
        committed: bool,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Appended, AppendError> {
        let marker = TransactionMarker {
            producer: ProducerIdAndEpoch {
                id: open.producer_id,
                epoch: open.producer_epoch,
            },
            committed,
            coordinator_epoch: open.coordinator_epoch.max(0),
            version: TransactionVersion::V1,
            attempt: None,
        };
        self.append_as(
            BatchKind::Marker(&marker, Some(open)),
            self.batch_of(&marker)?,
            Acks::All,
            leader_epoch,
        )
    }

    fn batch_of(&self, marker: &TransactionMarker) -> Result<Batch, AppendError> {
        let record = EndTransactionMarker {
            committed: marker.committed,
            coordinator_epoch: marker.coordinator_epoch,
        };
        let builder = BatchBuilder::end_transaction(
            marker.producer.id,
            marker.producer.epoch,
            record,
            self.shared.clock.now(),
        );
        Ok(Batch::parse(&builder.finish()?)?)
    }
}
