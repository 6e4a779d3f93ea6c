//! Runs a deferred read (`storage/log/deferred_read`) without blocking the async runtime.

use std::sync::Weak;

use bytes::Bytes;
use partition::ReadRefusal;
use storage::DeferredRead;

use super::partition::Partition;
use super::read::ReadError;
use crate::blocking::BlockingPool;

/// Records of a Fetch response that are read and checked while the response is sent.
#[derive(Debug, Clone)]
pub struct DeferredRecords {
    /// A slow consumer doesn't keep a removed replica in memory.
    pub(super) partition: Weak<Partition>,
    /// `None` while the pool has it.
    pub(super) read: Option<Box<DeferredRead>>,
    pub(super) pool: BlockingPool,
}

impl DeferredRecords {
    /// The size of the remaining records.
    #[must_use]
    pub fn size_bytes(&self) -> usize {
        self.read.as_ref().map_or(0, |read| read.size_bytes())
    }

    /// The most memory that a piece takes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.read.as_ref().map_or(0, |read| read.memory_bytes())
    }

    /// The next checked batches. Not cancel-safe.
    ///
    /// # Errors
    /// The disk has failed, or the log is damaged or truncated. The response can't be completed (DEFER-3).
    pub async fn next_piece(&mut self) -> Result<Bytes, ReadError> {
        if let Some(piece) = self.read.as_mut().and_then(|read| read.next_cached_piece()) {
            return Ok(piece);
        }
        if let Some(partition) = self.partition.upgrade() {
            partition.gate().prefetches.give_way().await;
        }
        let mut read = self.read.take().ok_or(ReadRefusal::NotLeader)?;
        let done = self.pool.run(move || (read.next_piece(), Some(read))).await;
        let piece;
        (piece, self.read) = done.ok_or(ReadRefusal::NotLeader)?;
        let Some(partition) = self.partition.upgrade() else {
            return Ok(piece?);
        };
        partition.note_file_read();
        Ok(partition.noting_damage(piece)?)
    }

    /// After the last piece, prepares a large batch for the consumer's next fetch, on another thread.
    pub async fn read_ahead(&mut self) {
        if let Some(mut read) = self.read.take_if(|read| read.has_piece_ahead()) {
            self.pool.run(move || read.read_ahead()).await;
        }
    }
}

impl Drop for DeferredRecords {
    fn drop(&mut self) {
        if let Some(read) = self.read.take_if(|read| read.is_last_user_of_file())
            && self.pool.has_threads()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn_blocking(move || drop(read));
        }
    }
}
