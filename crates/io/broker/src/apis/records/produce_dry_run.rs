//! Takes a batch through the checks of Produce with acks=all, without appending it. No metric counts it.

use std::time::Duration;

use metadata::TopicImage;
use metadata::proto::DryAppend;
use partition::Acks;
use records::Batch;
use replicas::AppendError;
use tokio::time::Instant;
use types::{ErrorCode, PartitionIndex};

use super::check_threads::CheckQueue;
use super::produce_checks::{BatchCheck, Budget, REQUEST_DECOMPRESSED_BYTES_MAX};
use super::produce_failure::{Failure, check_writable};
use super::produce_policy;
use super::schemas::SchemaGate;
use crate::apis::controller_call::ApiError;
use crate::clients::ClientConnection;
use crate::context::BrokerContext;

/// The caller has checked the permission.
pub(in crate::apis) async fn check(
    broker: &BrokerContext,
    client: &ClientConnection,
    topic: &TopicImage,
    append: DryAppend,
) -> Result<(), ApiError> {
    let judged = judge(broker, client, topic, append).await;
    judged.map_err(|failure| ApiError::new(failure.error, failure.message))
}

async fn judge(
    broker: &BrokerContext,
    client: &ClientConnection,
    topic: &TopicImage,
    append: DryAppend,
) -> Result<(), Failure> {
    check_writable(topic)?;
    let (name, pool) = (topic.name.as_str(), broker.replicas.pool());
    let partition = broker
        .replicas
        .partition_by_name(name, PartitionIndex(append.partition));
    let partition = partition.map_err(|code| Failure::new(code, "this broker doesn't serve the partition"))?;
    let batch = Batch::from_produce(&append.batch)?;
    let queue = CheckQueue {
        waiting: [BatchCheck::new(batch, &partition.settings(), broker.shared.clock.now())].into(),
        done: Vec::new(),
        budget: Budget::new(REQUEST_DECOMPRESSED_BYTES_MAX),
        decoders: broker.shared.budgets.decoders.clone(),
    };
    let unchecked = || Failure::new(ErrorCode::RequestTimedOut, "the batch wasn't checked");
    let mut queue = broker
        .apis
        .check_threads
        .advance(pool, queue)
        .await
        .ok_or_else(unchecked)?;
    let checked = queue.done.pop().ok_or_else(unchecked)??;
    let mut gate = SchemaGate {
        broker,
        client,
        client_id: "",
        arrived: Instant::now(),
        waited: Duration::ZERO,
    };
    gate.dry_run(name, &checked).await?;
    produce_policy::refusal(&broker.shared.image.load(), name, &checked).map_or(Ok(()), Err)?;
    let admitted = pool
        .run(move || partition.find_duplicate(checked.batch, Acks::All))
        .await;
    match admitted.ok_or_else(unchecked)? {
        Ok(_) | Err(AppendError::NoDuplicate) => Ok(()),
        Err(refusal) => Err(refusal.into()),
    }
}
