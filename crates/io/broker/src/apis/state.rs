//! State that the APIs keep between requests. The broker's context owns it.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use config::{MemoryConfig, MemoryShare, NetworkConfig};
use logging::RepeatedWarnings;

use crate::apis::own_calls::letter_search::LetterSearches;
use crate::apis::records::check_threads::CheckThreads;
use crate::apis::records::fetch_session_cache::FetchSessionCache;
use crate::apis::records::producer_ids::ProducerIdAllocator;
use crate::apis::records::schemas::{KnownSchemas, Misfits};
use crate::apis::topics::metadata_cache::MetadataCache;
use crate::clients::ThrottledReaders;

/// The state that the API handlers of one broker keep between requests.
#[derive(Debug)]
pub struct ApiState {
    pub(super) fetch_sessions: FetchSessionCache,
    pub(super) producer_ids: ProducerIdAllocator,
    pub(super) check_threads: CheckThreads,
    pub(super) schemas: Arc<KnownSchemas>,
    pub(crate) misfits: Misfits,
    pub(super) throttled_readers: ThrottledReaders,
    pub(super) creation_warnings: RepeatedWarnings,
    pub(super) join_warnings: RepeatedWarnings,
    pub(super) metadata: MetadataCache,
    pub(super) letter_searches: LetterSearches,
    /// The id of the next client connection.
    pub(crate) next_connection: AtomicU64,
}

impl ApiState {
    /// Creates the handlers' state for a broker that hasn't served a request yet.
    #[must_use]
    pub fn new(network: &NetworkConfig, memory: &MemoryConfig) -> Self {
        Self {
            fetch_sessions: FetchSessionCache::new(
                network.fetch_session_slots,
                memory.bytes_for(MemoryShare::FetchSessions),
            ),
            producer_ids: ProducerIdAllocator::default(),
            check_threads: CheckThreads::new(memory),
            schemas: Arc::default(),
            misfits: Misfits::default(),
            throttled_readers: ThrottledReaders::default(),
            creation_warnings: RepeatedWarnings::default(),
            join_warnings: RepeatedWarnings::default(),
            metadata: MetadataCache::default(),
            letter_searches: LetterSearches::default(),
            next_connection: AtomicU64::new(0),
        }
    }

    /// Follows a change of the memory's shares.
    pub(crate) fn resize(&self, memory: &MemoryConfig) {
        self.fetch_sessions.resize(memory.bytes_for(MemoryShare::FetchSessions));
        self.check_threads.resize(memory);
    }
}
