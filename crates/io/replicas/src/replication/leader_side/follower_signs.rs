//! Which followers have sent a message on any replication stream.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use types::BrokerId;

/// Set by the streams of one follower's broker.
#[derive(Debug, Default)]
pub(super) struct Sign(AtomicBool);

impl Sign {
    pub(super) fn on_message(&self) {
        // Every acknowledgement comes here. A store would take the cache line from the other cores.
        if !self.0.load(Ordering::Relaxed) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
}

/// The signs of life of the followers with open streams.
#[derive(Debug, Default)]
pub(crate) struct FollowerSigns(Mutex<BTreeMap<BrokerId, Arc<Sign>>>);

impl FollowerSigns {
    /// The sign for a new stream.
    pub(super) fn of(&self, follower: BrokerId) -> Arc<Sign> {
        let mut signs = self.0.lock();
        signs.retain(|_, sign| Arc::strong_count(sign) > 1);
        Arc::clone(signs.entry(follower).or_default())
    }

    /// The followers that have sent a message since the last call.
    pub(super) fn take(&self) -> Vec<BrokerId> {
        let signs = self.0.lock();
        let heard = signs.iter().filter(|(_, sign)| sign.0.swap(false, Ordering::Relaxed));
        heard.map(|(follower, _)| *follower).collect()
    }
}
