//! The time of each user's last disconnection.

use imbl::OrdMap;

use super::MetadataImage;
use crate::proto::{MetadataRecord, UserDisconnection};

/// The most users whose disconnection is remembered. The oldest gives way. None expires by age, because the cluster
/// doesn't know how long the identity provider's tokens live.
const USERS_MAX: usize = 100_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Disconnections(OrdMap<String, i64>);

impl MetadataImage {
    /// When the user was last disconnected.
    #[must_use]
    pub fn disconnected_at_ms(&self, user: &str) -> Option<i64> {
        self.security.disconnections.0.get(user).copied()
    }

    /// Whether a user may have been disconnected between `older` and this image. It takes constant time.
    #[must_use]
    pub fn may_have_disconnected_since(&self, older: &Self) -> bool {
        let own = &self.security.disconnections.0;
        !own.is_empty() && !own.ptr_eq(&older.security.disconnections.0)
    }
}

impl Disconnections {
    pub(super) fn set(&mut self, record: &UserDisconnection) {
        if self.0.len() >= USERS_MAX
            && !self.0.contains_key(&record.name)
            && let Some(oldest) = self
                .0
                .iter()
                .min_by_key(|(_, time_ms)| **time_ms)
                .map(|it| it.0.clone())
        {
            self.0.remove(&oldest);
        }
        self.0.insert(record.name.clone(), record.time_ms);
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.0.iter().map(|(name, &time_ms)| {
            let name = name.clone();
            UserDisconnection { name, time_ms }.into()
        })
    }
}
