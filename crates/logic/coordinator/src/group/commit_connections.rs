//! Recognises a late copy of a member's commit.
//!
//! A client that gets no response closes its connection, and commits again on a new one. The network may still deliver
//! the first request, even after later commits. Commits have no sequence number, but the broker numbers its connections.

use std::collections::BTreeMap;

use super::kinds::Groups;

/// Departed members are dropped when the entries have doubled, and there are at least this many.
const SWEEP_MIN: usize = 64;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct MemberKey {
    group_id: String,
    member_id: String,
}

/// The newest connection on which each member has committed since the shard was loaded.
#[derive(Debug, Default)]
pub(super) struct CommitConnections {
    newest: BTreeMap<MemberKey, u64>,
    /// The number of entries after the last sweep.
    swept: usize,
}

impl CommitConnections {
    /// Notes a member's commit. Returns whether the member has already committed on a newer connection.
    pub(super) fn note(&mut self, group_id: &str, member_id: &str, connection: u64, groups: &Groups) -> bool {
        if self.newest.len() >= SWEEP_MIN.max(2 * self.swept) {
            self.newest.retain(|key, _| {
                groups
                    .get(&key.group_id)
                    .is_some_and(|group| group.has_member(&key.member_id))
            });
            self.swept = self.newest.len();
        }
        let key = MemberKey {
            group_id: group_id.to_owned(),
            member_id: member_id.to_owned(),
        };
        let newest = self.newest.entry(key).or_default();
        *newest = connection.max(*newest);
        connection < *newest
    }
}
