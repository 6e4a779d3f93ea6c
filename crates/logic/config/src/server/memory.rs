//! The node's memory limit, from which all of its memory budgets follow.
//!
//! The state of clients has a quarter of the limit, and unsynced records have an eighth. The [`MemoryShare`]s add up to a
//! half. The last eighth is for connections, replicas and metadata. docs/reference/sizing.md has the table.

use crate::reader::Reader;

/// The memory that a node assumes if nothing tells it how much there is.
const ASSUMED_BYTES: u64 = 4 << 30;

/// What a share of the memory is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemoryShare {
    /// Responses, until they are written.
    Responses,
    /// Produce requests, until their batches are appended.
    ProduceRequests,
    /// All other requests, until they are answered.
    OtherRequests,
    /// The newest batches of all logs.
    Tails,
    /// The partitions of all fetch sessions.
    FetchSessions,
    /// The decompression of batches.
    Decoders,
    /// The key maps of compaction.
    Cleaner,
    /// The batches that followers haven't acknowledged.
    Replication,
    /// The batches that share-partitions have read ahead.
    Queues,
    /// The responses that mirrors await.
    Mirrors,
    /// The blocks from the bucket.
    Downloads,
    /// The pieces on their way to the bucket.
    Uploads,
}

/// The memory that a node may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryConfig {
    /// `klamm.memory.limit.bytes`.
    pub configured_bytes: Option<u64>,
    /// The limit of the cgroup, or else the machine's memory. The server sets it, because this crate can't read it.
    pub detected_bytes: Option<u64>,
}

impl MemoryConfig {
    /// The lowest value of `klamm.memory.limit.bytes`. The shares of a smaller node are those of this size.
    pub const LEAST_BYTES: u64 = 64 << 20;

    pub(super) fn read(reader: &Reader<'_>) -> Self {
        let configured = reader.number("klamm.memory.limit.bytes");
        Self {
            configured_bytes: configured.and_then(|bytes| u64::try_from(bytes).ok()),
            detected_bytes: None,
        }
    }

    /// The limit in effect.
    #[must_use]
    pub fn limit_bytes(&self) -> u64 {
        self.configured_bytes.or(self.detected_bytes).unwrap_or(ASSUMED_BYTES)
    }

    /// The size of a share. Each has a ceiling, because the page cache makes better use of more memory.
    #[must_use]
    pub fn bytes_for(&self, share: MemoryShare) -> usize {
        let part = |divisor, most_mib: usize| self.part(divisor).min(most_mib << 20);
        match share {
            MemoryShare::Responses => part(8, 2048),
            MemoryShare::ProduceRequests => part(16, 1024),
            MemoryShare::OtherRequests | MemoryShare::FetchSessions | MemoryShare::Mirrors => part(64, 256),
            MemoryShare::Tails => part(32, 64),
            MemoryShare::Decoders => part(16, 1024),
            MemoryShare::Replication => part(32, 1024),
            MemoryShare::Cleaner => part(32, 128),
            MemoryShare::Queues => part(64, 64),
            MemoryShare::Downloads => part(16, 128),
            MemoryShare::Uploads => part(16, 320),
        }
    }

    /// How many decoders of one kind may run at a time. The usual levels of zstd need a window of up to 8 MiB.
    #[must_use]
    pub fn decoders(&self) -> usize {
        (self.bytes_for(MemoryShare::Decoders) >> 23).max(1)
    }

    /// The bytes that may wait in the socket of a client that doesn't read. A thousand such clients take an eighth.
    #[must_use]
    pub fn unsent_bytes(&self) -> usize {
        self.part(8192).clamp(32 << 10, 4 << 20)
    }

    fn part(&self, divisor: u64) -> usize {
        usize::try_from(self.limit_bytes().max(Self::LEAST_BYTES) / divisor).unwrap_or(usize::MAX)
    }
}
