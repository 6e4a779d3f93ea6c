//! Writes one log line for all partitions of a coordinator's topic that start loading together. A broker may become the
//! leader of fifty such partitions at once.

use parking_lot::Mutex;
use tokio::time::Instant;

/// Totals of the coordinator partitions (shards) that begin to load together. They are logged in one line when the last
/// shard has loaded or lost its leadership.
#[derive(Debug)]
pub(super) struct LoadRound {
    topic: &'static str,
    began: Instant,
    loaded: Mutex<Loaded>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Loaded {
    partitions: usize,
    records: u64,
    entries: usize,
}

impl LoadRound {
    pub(super) fn begin(topic: &'static str) -> Self {
        Self {
            topic,
            began: Instant::now(),
            loaded: Mutex::default(),
        }
    }

    /// Adds one loaded coordinator partition to the totals. `entries` counts its groups or transactional ids.
    pub(super) fn on_loaded(&self, records: u64, entries: usize) {
        let mut loaded = self.loaded.lock();
        loaded.partitions += 1;
        loaded.records += records;
        loaded.entries += entries;
    }
}

impl Drop for LoadRound {
    fn drop(&mut self) {
        let Loaded {
            partitions,
            records,
            entries,
        } = *self.loaded.lock();
        if partitions > 0 {
            let took_ms = self.began.elapsed().as_millis();
            tracing::info!(
                topic = self.topic,
                partition_count = partitions,
                replayed_records = records,
                group_or_transactional_id_count = entries,
                took_ms,
                "loaded the coordinator's state"
            );
        }
    }
}
