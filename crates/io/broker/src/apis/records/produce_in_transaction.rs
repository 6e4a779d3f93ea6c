//! The first batch of a transaction in a partition. It is appended after the coordinator has confirmed the transaction
//! (KIP-890).

use std::collections::BTreeSet;
use std::time::Duration;

use partition::VerificationGuard;
use records::Batch;
use tokio::time::{Instant, timeout_at};
use types::{ErrorCode, ProducerIdAndEpoch, TransactionVersion};
use wire::messages::produce_request::TopicProduceData;

use super::produce_failure::Failure;
use super::produce_outcome::Target;
use crate::context::BrokerContext;

/// From this version on, producers understand TRANSACTION_ABORTABLE.
const ABORTABLE_SINCE: i16 = 11;
/// From this Produce version on, the partition's leader adds the partition to the transaction (transaction version 2).
/// With older versions, the producer adds it with AddPartitionsToTxn.
const SECOND_PROTOCOL_SINCE: i16 = 12;
/// Minimum wait for the transaction coordinator's response. The Produce request's own timeout is meant for replication,
/// and may be 0.
const COORDINATOR_WAIT_MIN: Duration = Duration::from_secs(5);

/// A transaction's first batch in a partition. It is validated, and waits for the transaction coordinator.
pub(super) struct FirstBatch {
    pub(super) target: Target,
    pub(super) batch: Batch,
    pub(super) guard: VerificationGuard,
}

/// The transaction protocol (KIP-890) that this version of Produce uses.
pub(super) fn protocol_of(version: i16) -> TransactionVersion {
    TransactionVersion::v2_if(version >= SECOND_PROTOCOL_SINCE)
}

pub(super) fn producer_of(batch: &Batch) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch {
        id: batch.header.producer_id,
        epoch: batch.header.producer_epoch,
    }
}

/// Whether the transactional batches of a request differ in producer id or epoch.
pub(super) fn has_several_producers(topics: &[TopicProduceData]) -> bool {
    let batches = topics
        .iter()
        .flat_map(|topic| &topic.partition_data)
        .filter_map(|part| Batch::parse(part.records.as_ref()?).ok());
    let mut producers = batches
        .filter(|batch| batch.header.is_transactional())
        .map(|batch| producer_of(&batch));
    producers
        .next()
        .is_some_and(|first| producers.any(|other| other != first))
}

/// Asks the transaction coordinator to add or verify the partitions of `batches`. Returns one result per batch, in the
/// same order.
pub(super) async fn enlist(
    broker: &BrokerContext,
    transactional_id: &str,
    version: i16,
    batches: &[FirstBatch],
    deadline: Instant,
) -> Vec<Result<(), Failure>> {
    let Some(first) = batches.first() else {
        return Vec::new();
    };
    // Removes duplicates, because a request may repeat a partition any number of times.
    let names: BTreeSet<_> = batches.iter().map(|batch| batch.target.name.clone()).collect();
    let call = broker.transaction_calls.enlist(
        transactional_id,
        producer_of(&first.batch),
        protocol_of(version),
        Vec::from_iter(names),
    );
    let missing = timeout_at(deadline.max(Instant::now() + COORDINATOR_WAIT_MIN), call)
        .await
        .unwrap_or(Err(ErrorCode::RequestTimedOut))
        .map(BTreeSet::from_iter);
    let result = |batch: &FirstBatch| match &missing {
        Ok(missing) if missing.contains(&batch.target.name) => Err(failure(ErrorCode::TransactionAbortable, version)),
        Ok(_) => Ok(()),
        Err(error) => Err(failure(*error, version)),
    };
    batches.iter().map(result).collect()
}

/// Converts the coordinator's error to one that the producer expects from Produce.
fn failure(error: ErrorCode, version: i16) -> Failure {
    let code = match error {
        ErrorCode::TransactionAbortable => {
            let code = if version < ABORTABLE_SINCE {
                ErrorCode::InvalidTxnState
            } else {
                error
            };
            return Failure::new(code, "Partition was not added to the transaction");
        }
        ErrorCode::ProducerFenced => ErrorCode::InvalidProducerEpoch,
        ErrorCode::ConcurrentTransactions if version >= SECOND_PROTOCOL_SINCE => error,
        // These failures are temporary, so they become NOT_ENOUGH_REPLICAS, which every producer retries.
        ErrorCode::ConcurrentTransactions
        | ErrorCode::NetworkException
        | ErrorCode::NotCoordinator
        | ErrorCode::CoordinatorNotAvailable
        | ErrorCode::CoordinatorLoadInProgress => ErrorCode::NotEnoughReplicas,
        _ => error,
    };
    Failure::new(
        code,
        &format!("the coordinator didn't confirm the transaction: {error}"),
    )
}
