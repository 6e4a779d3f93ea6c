//! Transactional batches and markers on the leader. The rules are in `transaction_guard` and `admission` of `logic/partition`.

use partition::{Acks, AdmissionRefusal, VerificationGuard};
use records::{Batch, BatchBuilder, EndTransactionMarker};
use types::{LeaderEpoch, ProducerIdAndEpoch, TransactionMarker, TransactionVersion};

use super::append::{AppendError, Appended, BatchKind};
use super::partition::{Partition, Role};

impl Partition {
    /// Takes a guard, before the coordinator is asked about a batch. `None` if it needn't be asked: the transaction is open here, or the
    /// batch is a retry. A coordinator's own batch has the sequence -1.
    ///
    /// # Errors
    /// This broker doesn't lead, or the producer epoch is fenced.
    pub fn begin_verification(
        &self,
        producer: ProducerIdAndEpoch,
        base_sequence: i32,
        version: TransactionVersion,
    ) -> Result<Option<VerificationGuard>, AppendError> {
        let now = self.host.clock.now();
        let state = &mut *self.lock();
        let Role::Leader(_) = state.role else {
            return Err(AppendError::NotLeader);
        };
        let guard = state
            .guards
            .begin(state.log.producers(), producer, base_sequence, version, now);
        Ok(guard.map_err(AdmissionRefusal::from)?)
    }

    /// Appends a transactional batch, with the result of [`Partition::begin_verification`].
    ///
    /// # Errors
    /// Nothing was written.
    pub fn append_in_transaction(
        &self,
        batch: Batch,
        acks: Acks,
        leader_epoch: Option<LeaderEpoch>,
        guard: Option<VerificationGuard>,
    ) -> Result<Appended, AppendError> {
        self.append_as(BatchKind::Records(guard), batch, acks, leader_epoch)
    }

    /// Appends a marker with acks=all.
    ///
    /// # Errors
    /// Nothing was written.
    pub fn append_marker(
        &self,
        marker: &TransactionMarker,
        leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Appended, AppendError> {
        let record = EndTransactionMarker {
            committed: marker.committed,
            coordinator_epoch: marker.coordinator_epoch,
        };
        let builder =
            BatchBuilder::end_transaction(marker.producer.id, marker.producer.epoch, record, self.host.clock.now());
        let batch = Batch::parse(&builder.finish()?)?;
        self.append_as(BatchKind::Marker(marker), batch, Acks::All, leader_epoch)
    }
}
