//! The node's memory limit, from which all of its memory budgets follow.
//!
//! Replicas may take half of the limit, and connections a quarter. What they leave is divided: the state of clients has a
//! quarter of it, and each [`MemoryShare`] has its part. The rest is for the program, the metadata and the page cache.
//! docs/reference/sizing.md has the table.

use std::ops::Range;

use crate::reader::Reader;

/// The memory that a node assumes if nothing tells it how much there is.
const ASSUMED_BYTES: u64 = 4 << 30;
/// The estimated memory of a replica, with its metadata.
const REPLICA_BYTES: u64 = 6 << 10;
/// The estimated memory of a connection, without its receive buffer.
const CONNECTION_BYTES: u64 = 32 << 10;
/// The bounds of a quiet connection's receive buffer: room for TCP's first flight, and Linux's default.
const QUIET_BUFFER_BYTES: Range<u64> = (32 << 10)..(128 << 10);

/// What a share of the memory is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemoryShare {
    /// Responses, until they are written.
    Responses,
    /// Produce requests, until their batches are appended.
    ProduceRequests,
    /// All other requests, until they are answered.
    OtherRequests,
    /// The decoded partitions of Produce requests, until they are answered. Fetches have a share of the same size.
    Entries,
    /// What busy connections add to their receive buffers.
    ReceiveBuffers,
    /// What busy connections add to their send buffers.
    SendBuffers,
    /// The newest batches of all logs.
    Tails,
    /// The checked pieces of segments that further consumers are about to read.
    SharedPieces,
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
    /// The work of the console, the schema registry and the metrics port.
    Http,
    /// The schemas by which produced records are checked.
    Schemas,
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
            MemoryShare::ProduceRequests | MemoryShare::Entries => part(16, 1024),
            MemoryShare::OtherRequests
            | MemoryShare::FetchSessions
            | MemoryShare::Mirrors
            | MemoryShare::SharedPieces => part(64, 256),
            MemoryShare::ReceiveBuffers => part(16, 2048),
            MemoryShare::SendBuffers => part(32, 1024),
            MemoryShare::Tails => part(32, 64),
            MemoryShare::Decoders => part(16, 1024),
            MemoryShare::Replication => part(32, 1024),
            MemoryShare::Cleaner => part(32, 128),
            MemoryShare::Queues => part(64, 64),
            MemoryShare::Downloads => part(16, 128),
            MemoryShare::Uploads => part(16, 320),
            MemoryShare::Http => part(8, 1024),
            MemoryShare::Schemas => part(16, 256),
        }
    }

    /// How many decoders of one kind may run at a time. The usual levels of zstd need a window of up to 8 MiB.
    #[must_use]
    pub fn decoders(&self) -> usize {
        (self.bytes_for(MemoryShare::Decoders) >> 23).max(1)
    }

    /// The most bytes that may wait in the socket of a client that doesn't read.
    #[must_use]
    pub fn unsent_bytes(&self) -> usize {
        self.part(8192).clamp(32 << 10, 4 << 20)
    }

    /// The most replicas that fit.
    #[must_use]
    pub fn replicas_max(&self) -> usize {
        self.part(2 * REPLICA_BYTES)
    }

    /// The most connections that fit.
    #[must_use]
    pub fn connections_max(&self) -> usize {
        self.part(4 * (CONNECTION_BYTES + QUIET_BUFFER_BYTES.start))
    }

    /// The receive buffer that each of so many connections has at least. Together they take at most an eighth.
    #[must_use]
    pub fn quiet_buffer_bytes(&self, connections: usize) -> usize {
        let each = self.part(8) / connections.max(1);
        1 << each
            .clamp(QUIET_BUFFER_BYTES.start as usize, QUIET_BUFFER_BYTES.end as usize)
            .ilog2()
    }

    /// The memory that is left for the shares. It changes in steps, and is at least a quarter of the limit.
    #[must_use]
    pub fn without(&self, replicas: usize, connections: usize) -> Self {
        let each = CONNECTION_BYTES + self.quiet_buffer_bytes(connections) as u64;
        let taken = replicas as u64 * REPLICA_BYTES + connections as u64 * each;
        let step = (self.limit_bytes() / 32).max(1);
        Self {
            configured_bytes: Some(self.limit_bytes().saturating_sub((taken / step).min(24) * step)),
            ..*self
        }
    }

    fn part(&self, divisor: u64) -> usize {
        usize::try_from(self.limit_bytes().max(Self::LEAST_BYTES) / divisor).unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_and_connections_take_their_memory_from_the_shares() {
        let memory = MemoryConfig {
            configured_bytes: None,
            detected_bytes: Some(512 << 20),
        };
        assert_eq!((memory.replicas_max(), memory.connections_max()), (43_690, 2_048));
        let buffers = [0, 512, 513, 2_048, 9_000].map(|count| memory.quiet_buffer_bytes(count) >> 10);
        assert_eq!(buffers, [128, 128, 64, 32, 32]);
        let left_mib = |replicas, connections| memory.without(replicas, connections).limit_bytes() >> 20;
        assert_eq!(left_mib(1_000, 50), 512);
        assert_eq!(left_mib(0, 2_048), 384);
        assert_eq!(left_mib(43_691, 2_048), 128);
        assert_eq!(left_mib(110_000, 2_048), 128);
    }
}
