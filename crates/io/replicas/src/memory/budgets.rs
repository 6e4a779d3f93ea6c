//! A broker's shares of the memory limit.

use std::sync::Arc;

use config::{MemoryConfig, MemoryShare};
use records::Decoders;

use super::decoder_pool::DecoderPool;
use super::{MemoryLimit, MemoryPool};

/// The memory limit, and the pools that follow from it. Clones share the pools.
#[derive(Debug, Clone)]
pub struct MemoryBudgets {
    /// The limit and the sizes of its shares.
    pub limit: MemoryLimit,
    /// For the responses of all APIs.
    pub responses: Arc<MemoryPool>,
    /// For Produce requests.
    pub produce_requests: Arc<MemoryPool>,
    /// For all other requests, so that they never wait behind records.
    pub other_requests: Arc<MemoryPool>,
    /// For the decoded partitions of Produce requests, which may wait for followers.
    pub produce_entries: Arc<MemoryPool>,
    /// For the decoded partitions of fetches, which may wait for producers.
    pub fetch_entries: Arc<MemoryPool>,
    /// For every decompression of a batch.
    pub decoders: Decoders,
}

impl MemoryBudgets {
    /// Unused pools.
    #[must_use]
    pub fn new(limit: MemoryConfig) -> Self {
        let limit = MemoryLimit::new(limit);
        let pool = |share| {
            let pool = MemoryPool::new(0);
            let followed = Arc::clone(&pool);
            limit.follow(move |shares| followed.resize(shares.bytes_for(share)));
            pool
        };
        Self {
            limit: limit.clone(),
            responses: pool(MemoryShare::Responses),
            produce_requests: pool(MemoryShare::ProduceRequests),
            other_requests: pool(MemoryShare::OtherRequests),
            produce_entries: pool(MemoryShare::Entries),
            fetch_entries: pool(MemoryShare::Entries),
            decoders: Decoders::new(Arc::new(DecoderPool::new(limit))),
        }
    }
}
