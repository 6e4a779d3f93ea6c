//! A replica's promise to sync records before it acknowledges them. A start that finds the promise on the disk knows that a power
//! cut has taken no acknowledged record, whatever the topic's settings are by then.
//!
//! The promise names the log end offset at which it began, because earlier records may still be unsynced. When the topic stops
//! syncing, the replica keeps the promise until it is removed from the disk.

use types::Offset;

/// The promise of one replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct SyncPromise {
    synced_from: Option<Offset>,
    may_be_stored: bool,
}

impl SyncPromise {
    /// Continues the promise that a start has found.
    #[must_use]
    pub fn found(synced_from: Option<Offset>) -> Self {
        Self {
            synced_from,
            may_be_stored: synced_from.is_some(),
        }
    }

    /// Follows a change of the topic's settings, or of the log end offset.
    pub fn update(&mut self, is_synced: bool, log_end_offset: Offset) {
        self.synced_from = is_synced.then(|| self.synced_from.unwrap_or(log_end_offset).min(log_end_offset));
        self.may_be_stored |= is_synced;
    }

    /// What the disk should have.
    #[must_use]
    pub fn synced_from(self) -> Option<Offset> {
        self.synced_from
    }

    /// Whether the replica may acknowledge only synced records.
    #[must_use]
    pub fn is_binding(self) -> bool {
        self.may_be_stored
    }

    /// Whether the promise only waits for its removal from the disk.
    #[must_use]
    pub fn is_ending(self) -> bool {
        self.may_be_stored && self.synced_from.is_none()
    }

    /// Notes that the disk no longer has the promise.
    pub fn on_removed(&mut self) {
        self.may_be_stored = self.synced_from.is_some();
    }
}
