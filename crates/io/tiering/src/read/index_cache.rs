//! Decoded manifests or trailers. Readers of one object share its download.

use std::collections::BTreeMap;

use bucket::BucketError;
use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use tokio::time::Instant;

use super::block_cache::{FAILURE_KEPT, IDLE};

/// The size of an entry without its value.
const ENTRY_BYTES: usize = 512;

/// A download, which goes on if nobody waits for it.
pub(super) type Load<T> = Shared<BoxFuture<'static, Result<T, BucketError>>>;

#[derive(Debug)]
struct Entry<T> {
    load: Load<T>,
    used: Instant,
    failed: Option<Instant>,
}

/// The objects of one kind, by name. An eviction doesn't disturb those who wait for the entry.
#[derive(Debug)]
pub(super) struct IndexCache<T>(BTreeMap<String, Entry<T>>);

impl<T> Default for IndexCache<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: Clone + Send + Sync + 'static> IndexCache<T> {
    /// The entry's download. Spawns `download` if there is none.
    pub(super) fn get(
        &mut self,
        key: String,
        download: impl Future<Output = Result<T, BucketError>> + Send + 'static,
    ) -> Load<T> {
        let used = Instant::now();
        let entry = self.0.entry(key).or_insert_with(|| {
            let load = download.boxed().shared();
            tokio::spawn(load.clone());
            Entry {
                load,
                used,
                failed: None,
            }
        });
        entry.used = used;
        entry.load.clone()
    }

    /// Drops old failures, idle entries, and the least recently used ones above `max_bytes`. The newest may exceed it.
    pub(super) fn expire(&mut self, max_bytes: usize, size_of: impl Fn(&T) -> usize) {
        let now = Instant::now();
        self.0.retain(|_, entry| match entry.load.peek() {
            None => true,
            Some(Ok(_)) => now < entry.used + IDLE,
            Some(Err(_)) => now < *entry.failed.get_or_insert(now) + FAILURE_KEPT,
        });
        let loaded = self.0.iter().filter_map(|(key, entry)| {
            let value = entry.load.peek()?.as_ref().ok()?;
            Some((entry.used, key.clone(), ENTRY_BYTES + size_of(value)))
        });
        let mut loaded: Vec<_> = loaded.collect();
        loaded.sort_unstable();
        let mut kept_bytes = loaded.pop().map_or(0, |(_, _, bytes)| bytes);
        for (_, key, bytes) in loaded.into_iter().rev() {
            kept_bytes += bytes;
            if kept_bytes > max_bytes {
                self.0.remove(&key);
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
