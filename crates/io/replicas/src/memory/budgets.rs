//! A broker's shares of the memory limit.

use std::sync::Arc;

use config::{MemoryConfig, MemoryShare};
use records::Decoders;

use super::MemoryPool;
use super::decoder_pool::DecoderPool;

/// The memory limit, and the pools that follow from it. Clones share the pools.
#[derive(Debug, Clone)]
pub struct MemoryBudgets {
    /// The limit and the sizes of its shares.
    pub limit: MemoryConfig,
    /// For the responses of all APIs.
    pub responses: Arc<MemoryPool>,
    /// For Produce requests.
    pub produce_requests: Arc<MemoryPool>,
    /// For all other requests, so that they never wait behind records.
    pub other_requests: Arc<MemoryPool>,
    /// For every decompression of a batch.
    pub decoders: Decoders,
}

impl MemoryBudgets {
    /// Unused pools.
    #[must_use]
    pub fn new(limit: MemoryConfig) -> Self {
        let pool = |share| MemoryPool::new(limit.bytes_for(share));
        Self {
            limit,
            responses: pool(MemoryShare::Responses),
            produce_requests: pool(MemoryShare::ProduceRequests),
            other_requests: pool(MemoryShare::OtherRequests),
            decoders: Decoders::new(Arc::new(DecoderPool::new(limit))),
        }
    }
}
