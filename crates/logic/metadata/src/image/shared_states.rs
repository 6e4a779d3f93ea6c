//! Lets partitions in the same state share one allocation.
//!
//! A few brokers allow only a few lists of replicas, and a failed broker changes all partitions with the same list alike.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use imbl::OrdMap;

use super::PartitionRegistration;

/// At this number, all states are forgotten. It covers the lists of three replicas on eleven brokers.
const STATES_MAX: usize = 1_024;

/// The states that partitions have got recently, by their hash.
#[derive(Debug, Clone, Default)]
pub(super) struct SharedStates(OrdMap<u64, Arc<PartitionRegistration>>);

impl SharedStates {
    /// Returns `state`, in the allocation of an equal one if that is known.
    pub(super) fn share(&mut self, state: PartitionRegistration) -> Arc<PartitionRegistration> {
        let mut hasher = DefaultHasher::new();
        state.hash(&mut hasher);
        let hash = hasher.finish();
        if let Some(known) = self.0.get(&hash).filter(|known| ***known == state) {
            return Arc::clone(known);
        }
        if self.0.len() >= STATES_MAX {
            self.0.clear();
        }
        let state = Arc::new(state);
        self.0.insert(hash, Arc::clone(&state));
        state
    }
}

/// This cache makes no difference between two images.
impl PartialEq for SharedStates {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for SharedStates {}

#[cfg(test)]
mod tests {
    use types::BrokerId;

    use super::*;

    #[test]
    fn equal_states_are_shared_and_few_are_remembered() {
        let mut states = SharedStates::default();
        for id in (0..3_000).map(BrokerId) {
            let state = PartitionRegistration::new(vec![id], vec![id]);
            let first = states.share(state.clone());
            assert_eq!(*first, state);
            assert!(Arc::ptr_eq(&first, &states.share(state)));
            assert!(states.0.len() <= STATES_MAX);
        }
    }
}
