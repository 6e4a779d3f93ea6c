//! Loads a shard, a coordinator's state for one partition of its topic, by replaying that partition's log.
//!
//! LOAD-1: a shard replays all records that the log had when this broker became leader, and waits for each to be
//! committed. The shard can't stop at the high watermark, because the previous leader may have acknowledged records
//! above it to a client. While this broker leads, only the shard's task appends to the log, so the shard misses no
//! record.

use coordinator::CoordinatorShard;
use records::{Tail, batches};
use thiserror::Error;
use types::{Offset, PartitionIndex, ProducerId};

use super::coordinator_kind::CoordinatorKind;
use super::shard_log::ShardLog;

/// Why a shard couldn't be loaded.
#[derive(Debug, Error)]
pub(super) enum LoadError {
    /// Another broker leads the partition.
    #[error("this broker no longer leads the partition")]
    LeadershipOver,
    /// The log can't be read.
    #[error("the log cannot be read at offset {at}: {reason}")]
    Damaged {
        /// The first offset that can't be read.
        at: Offset,
        /// Why the log can't be read at that offset.
        reason: String,
    },
}

/// Replays the whole log into an empty shard, and returns the number of records.
///
/// # Errors
/// The leadership has ended, or the log is unreadable. The shard is then incomplete and must be dropped.
pub(super) async fn load<Kind: CoordinatorKind>(
    partition: PartitionIndex,
    log: &dyn ShardLog,
    shard: &mut Kind::Shard,
) -> Result<u64, LoadError> {
    let first = log.offsets().ok_or(LoadError::LeadershipOver)?;
    let end = first.log_end_offset;
    let mut at = first.log_start_offset;
    let (mut replayed, decoders) = (0, log.decoders());
    while at < end {
        log.arm();
        let offsets = log.offsets().ok_or(LoadError::LeadershipOver)?;
        if at >= offsets.high_watermark {
            log.woken().await;
            continue;
        }
        let chunk = log.read(at).await.map_err(|reason| LoadError::Damaged { at, reason })?;
        let mut next = at;
        for batch in batches(&chunk.records, Tail::MayBeTruncated) {
            let damaged = |error: records::BatchError| LoadError::Damaged {
                at: next,
                reason: error.to_string(),
            };
            let batch = batch.map_err(damaged)?;
            batch.check_crc().map_err(damaged)?;
            let producer = batch.header.producer_id;
            if let Some(marker) = batch.end_transaction_marker().map_err(damaged)? {
                if batch.header.base_offset >= at {
                    shard.replay_marker(producer, marker.committed, batch.header.base_offset);
                    replayed += 1;
                }
            } else if !batch.header.is_control() {
                let transaction = batch.header.is_transactional().then_some(producer);
                for record in batch.stream(&decoders) {
                    let record = record.map_err(damaged)?;
                    if record.offset >= at {
                        let (key, value) = (record.key.as_deref(), record.value.as_deref());
                        replay::<Kind>(partition, shard, transaction, key, value, record.offset);
                        replayed += 1;
                    }
                }
            }
            next = batch.header.next_offset();
        }
        let next = next.max(chunk.next);
        if next <= at {
            return Err(LoadError::Damaged {
                at,
                reason: "nothing could be read below the high watermark".to_owned(),
            });
        }
        at = next;
        // Yields between reads, because a partition may hold millions of records and loading would starve other tasks.
        tokio::task::yield_now().await;
    }
    // The leadership may have ended during the last read.
    log.offsets().map(|_| replayed).ok_or(LoadError::LeadershipOver)
}

/// Replays one record. A record that the coordinator can't read is logged and skipped.
pub(super) fn replay<Kind: CoordinatorKind>(
    partition: PartitionIndex,
    shard: &mut Kind::Shard,
    transaction: Option<ProducerId>,
    key: Option<&[u8]>,
    value: Option<&[u8]>,
    offset: Offset,
) {
    let Some(key) = key else {
        tracing::warn!(topic = Kind::TOPIC, %partition, %offset, "skipping a coordinator record without a key");
        return;
    };
    let result = match transaction {
        Some(producer) => shard.replay_in_transaction(producer, key, value, offset),
        None => shard.replay(key, value, offset),
    };
    if let Err(error) = result {
        tracing::error!(topic = Kind::TOPIC, %partition, %offset, %error, "skipping an unreadable coordinator record");
    }
}
