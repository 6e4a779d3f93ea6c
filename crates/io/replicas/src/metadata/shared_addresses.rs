//! Warns when another broker advertises one of this broker's addresses.
//!
//! All connections to that address reach only one of the two brokers, so writes meant for the other broker time out.
//! The controller accepts such registrations, as Kafka's does, because the address may be about to move from one broker
//! to the other.

use std::collections::BTreeSet;
use std::sync::Arc;

use metadata::{ImageDelta, MetadataImage, SharedAddress, shared_addresses};
use parking_lot::Mutex;
use types::BrokerId;

use super::ImageListener;

/// Warns if another broker advertises one of this broker's addresses. Each such conflict is logged once while it lasts.
#[derive(Debug)]
pub struct SharedAddressWatch {
    local: BrokerId,
    known: Mutex<BTreeSet<SharedAddress>>,
}

impl SharedAddressWatch {
    /// Creates the watch for the broker `local`.
    pub fn new(local: BrokerId) -> Arc<Self> {
        let known = Mutex::default();
        Arc::new(Self { local, known })
    }
}

impl ImageListener for SharedAddressWatch {
    fn on_image(&self, image: &Arc<MetadataImage>, delta: &ImageDelta) {
        if delta.brokers_changed.is_empty() {
            return;
        }
        let shared = shared_addresses(image, self.local);
        let before = std::mem::replace(&mut *self.known.lock(), shared.clone());
        for SharedAddress { address, other } in shared.difference(&before) {
            tracing::warn!(
                address,
                other_broker_id = %other,
                effect = "clients reach only one of the two brokers",
                hint = "give each broker its own advertised.listeners",
                "another broker advertises an address of this broker"
            );
        }
    }
}
