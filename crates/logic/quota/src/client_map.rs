//! A map of per-client state that drops idle entries as it grows.

use std::collections::HashMap;
use std::hash::Hash;

/// Idle entries are removed only when the map has at least this many entries.
const SWEEP_AT: usize = 1_024;
/// The most entries. Further clients share one entry, so that a flood of client ids doesn't escape its quota.
const ENTRIES_MAX: usize = 100_000;
/// A full map looks for idle entries again after this many uses of the shared entry.
const SHARED_USES: usize = 4_096;

/// A map that removes its idle entries whenever it has doubled in size since the last removal.
#[derive(Debug)]
pub struct ClientMap<K, V> {
    entries: HashMap<K, V>,
    sweep_at: usize,
    shared: Option<V>,
    shared_uses_left: usize,
}

impl<K, V> Default for ClientMap<K, V> {
    fn default() -> Self {
        Self {
            entries: HashMap::new(),
            sweep_at: SWEEP_AT,
            shared: None,
            shared_uses_left: 0,
        }
    }
}

impl<K: Eq + Hash, V: Default> ClientMap<K, V> {
    /// Returns the entry of a key, and creates it if it is missing. If the map has doubled since the last cleanup, the
    /// entries that match `is_idle` are removed first.
    pub fn entry(&mut self, key: K, is_idle: impl Fn(&V) -> bool) -> &mut V {
        if self.entries.len() >= self.sweep_at && !self.entries.contains_key(&key) {
            if self.shared_uses_left == 0 || self.shared.as_ref().is_some_and(&is_idle) {
                self.entries.retain(|_, entry| !is_idle(entry));
                self.sweep_at = (2 * self.entries.len()).clamp(SWEEP_AT, ENTRIES_MAX);
                self.entries.shrink_to(self.sweep_at);
                self.shared.take_if(|shared| is_idle(shared));
                self.shared_uses_left = SHARED_USES.saturating_sub(ENTRIES_MAX - self.entries.len());
            }
            if self.entries.len() >= ENTRIES_MAX {
                self.shared_uses_left -= 1;
                return self.shared.get_or_insert_default();
            }
        }
        self.entries.entry(key).or_default()
    }

    /// The entry of a key, if there is one.
    pub fn get(&self, key: &K) -> Option<&V> {
        self.entries.get(key)
    }

    /// Like [`Self::get`], for a change.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        self.entries.get_mut(key)
    }

    /// The number of entries.
    #[must_use]
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Whether the map is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_beyond_the_limit_share_an_entry_until_others_are_idle() {
        let mut map = ClientMap::<usize, usize>::default();
        for key in 0..ENTRIES_MAX + 10 {
            *map.entry(key, |_| false) += 1;
        }
        assert_eq!(map.len(), ENTRIES_MAX);
        assert_eq!(*map.entry(0, |_| false), 1);
        assert_eq!(*map.entry(usize::MAX, |_| false), 10);
        assert_eq!(*map.entry(usize::MAX, |_| true), 0);
        assert_eq!(map.len(), 1);
    }

    #[test]
    fn a_sweep_removes_idle_entries_only() {
        let mut map = ClientMap::<usize, usize>::default();
        for key in 0..10 * SWEEP_AT {
            *map.entry(key, |used| key - used > 100) = key;
            assert!(map.len() <= SWEEP_AT);
        }
        assert_eq!(map.get_mut(&(10 * SWEEP_AT - 1)), Some(&mut (10 * SWEEP_AT - 1)));
        assert_eq!(map.get_mut(&0), None);
        // Without idle entries the map grows. Each entry is checked less than twice on average.
        let checks = std::cell::Cell::new(0);
        let mut map = ClientMap::<usize, usize>::default();
        for key in 0..10 * SWEEP_AT {
            map.entry(key, |_| {
                checks.set(checks.get() + 1);
                false
            });
        }
        assert_eq!(map.len(), 10 * SWEEP_AT);
        assert!(checks.get() < 20 * SWEEP_AT, "{}", checks.get());
    }
}
