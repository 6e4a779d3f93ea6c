//! Appends dead letters on the leader of their partition.

use std::time::Duration;

use bytes::Bytes;
use partition::Acks;
use records::Batch;
use replicas::{KafkaError, ReplicaManager};
use tokio::time::timeout;
use types::{ErrorCode, TopicIdPartition};

/// How long the leader waits for the in-sync replicas. This is long enough for a dead follower to leave the ISR.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Appends a batch of letters with acks=all, and waits until it is committed.
///
/// # Errors
/// The code that Produce would return. POLICY_VIOLATION if the topic doesn't accept letters.
pub(crate) async fn append_letters(
    replicas: &ReplicaManager,
    to: TopicIdPartition,
    batch: Bytes,
) -> Result<(), ErrorCode> {
    let partition = replicas.partition(to).ok_or(ErrorCode::NotLeaderOrFollower)?;
    if !replicas.shared().image.load().accepts_dead_letters(partition.topic()) {
        return Err(ErrorCode::PolicyViolation);
    }
    let batch = Batch::parse(&batch).and_then(|batch| batch.check_crc().map(|()| batch));
    let batch = batch.map_err(|error| error.code())?;
    let appended = partition.append(batch, Acks::All, None).map_err(|error| error.code())?;
    let committed = timeout(COMMIT_TIMEOUT, appended.committed()).await;
    committed.unwrap_or(Err(ErrorCode::RequestTimedOut))
}
