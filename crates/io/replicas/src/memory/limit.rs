//! The memory limit while the node runs.
//!
//! The shares change when the cgroup is resized, and when replicas and connections take more or less memory. A user of a share
//! either asks for its size each time, or follows it. Nothing that is allocated is taken away: a smaller share only admits less.

use std::fmt;
use std::sync::Arc;

use config::{MemoryConfig, MemoryShare, ServerConfig};
use parking_lot::Mutex;
use rpc::Permits;

/// Unsynced records may fill one part in this many of the page cache. By default, Linux begins to block writers at 15 %.
const UNSYNCED_PARTS: u64 = 8;
/// The page cache is taken to have at least one part in this many of the memory, so that appends always advance.
const PAGE_CACHE_PARTS: u64 = 8;

type Follower = Box<dyn Fn(&MemoryConfig) + Send>;

/// The current memory limit. Clones share it.
#[derive(Clone)]
pub struct MemoryLimit(Arc<Mutex<State>>);

struct State {
    whole: MemoryConfig,
    page_cache_bytes: u64,
    replicas: usize,
    connections: usize,
    /// The eighths of the memory that go to the shares of optional features.
    optional_eighths: u64,
    followers: Vec<Follower>,
}

impl State {
    fn shares(&self) -> MemoryConfig {
        let mut shares = self.whole.without(self.replicas, self.connections);
        shares.configured_bytes = Some(shares.limit_bytes() / 8 * (8 - self.optional_eighths));
        shares
    }
}

impl MemoryLimit {
    pub(super) fn new(whole: MemoryConfig) -> Self {
        Self(Arc::new(Mutex::new(State {
            whole,
            page_cache_bytes: u64::MAX,
            replicas: 0,
            connections: 0,
            optional_eighths: 0,
            followers: Vec::new(),
        })))
    }

    /// The node's limit.
    #[must_use]
    pub fn whole(&self) -> MemoryConfig {
        self.0.lock().whole
    }

    /// The part of the limit that is divided into shares.
    #[must_use]
    pub fn shares(&self) -> MemoryConfig {
        self.0.lock().shares()
    }

    /// The current size of a share.
    #[must_use]
    pub fn bytes_for(&self, share: MemoryShare) -> usize {
        self.shares().bytes_for(share)
    }

    /// The bytes that all log directories may leave unwritten. Linux measures them against the memory that the heap and the
    /// sockets leave to the page cache, so a fixed part of the limit would be too much for a busy node.
    pub(crate) fn unsynced_bytes(&self) -> u64 {
        let state = self.0.lock();
        let most = state.shares().limit_bytes();
        state.page_cache_bytes.clamp(most / PAGE_CACHE_PARTS, most) / UNSYNCED_PARTS
    }

    /// Calls `resize` with [`Self::shares`], now and after each change. It must not call this limit.
    pub fn follow(&self, resize: impl Fn(&MemoryConfig) + Send + 'static) {
        let mut state = self.0.lock();
        resize(&state.shares());
        state.followers.push(Box::new(resize));
    }

    /// A semaphore that always has the `size` that the shares allow.
    pub fn permits(&self, size: impl Fn(&MemoryConfig) -> usize + Send + 'static) -> Permits {
        let permits = Permits::new(0);
        let followed = permits.clone();
        self.follow(move |shares| followed.resize(size(shares)));
        permits
    }

    /// Takes the limit of the cgroup or the machine, and the memory that is left to the page cache.
    pub fn on_measured(&self, detected_bytes: u64, page_cache_bytes: u64) {
        self.change(|state| {
            state.whole.detected_bytes = Some(detected_bytes);
            state.page_cache_bytes = page_cache_bytes;
        });
    }

    /// Takes the numbers of the broker's replicas and client connections.
    pub fn on_counted(&self, replicas: usize, connections: usize) {
        self.change(|state| (state.replicas, state.connections) = (replicas, connections));
    }

    /// Makes all shares an eighth smaller for each of the bucket and the registry, whose own shares take that much.
    pub(crate) fn make_room_for(&self, config: &ServerConfig) {
        let eighths = u64::from(config.bucket.is_some()) + u64::from(!config.security.registry.is_empty());
        self.change(|state| state.optional_eighths = eighths);
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.0.lock();
        let before = state.shares();
        change(&mut state);
        let shares = state.shares();
        if shares.limit_bytes() != before.limit_bytes() {
            for resize in &state.followers {
                resize(&shares);
            }
        }
    }
}

impl fmt::Debug for MemoryLimit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("MemoryLimit").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryBudgets;

    fn budgets(configured_bytes: Option<u64>) -> MemoryBudgets {
        MemoryBudgets::new(MemoryConfig {
            configured_bytes,
            detected_bytes: Some(512 << 20),
        })
    }

    #[tokio::test]
    async fn a_pool_follows_the_cgroup_unless_the_limit_is_configured() {
        for (configured, expected_mib) in [(None, [32, 128, 96]), (Some(512 << 20), [64, 64, 48])] {
            let MemoryBudgets { limit, responses, .. } = budgets(configured);
            let mut held = responses.reservation();
            assert!(held.try_grow(30 << 20));
            limit.on_measured(256 << 20, u64::MAX);
            let lowered = responses.size_bytes();
            assert_eq!(responses.reservation().try_grow(8 << 20), configured.is_some());
            limit.on_measured(1 << 30, u64::MAX);
            let raised = responses.size_bytes();
            limit.on_counted(0, limit.whole().connections_max());
            drop(held);
            assert_eq!(
                [lowered, raised, responses.size_bytes()].map(|it| it >> 20),
                expected_mib
            );
            assert_eq!(responses.used_bytes(), 0);
        }
    }

    #[test]
    fn unsynced_records_stay_below_the_threshold_at_which_linux_blocks_writers() {
        let limit = budgets(None).limit;
        for (page_cache_mib, expected_mib) in [(9_000, 64), (360, 45), (0, 8)] {
            limit.on_measured(512 << 20, page_cache_mib << 20);
            assert_eq!(limit.unsynced_bytes() >> 20, expected_mib);
        }
    }
}
