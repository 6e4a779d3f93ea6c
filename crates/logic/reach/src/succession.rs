//! Decides whether a voter would do better to leave the role of the active controller to another.
//!
//! Raft needs only the leader's own calls, so it keeps a leader that nobody can connect to.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use types::BrokerId;

use crate::path::Port;
use crate::survey::{Settings, View};

/// For the sake of one node, the role goes only to a voter without a broken path for this time. A node that loses many
/// packets accuses each voter in turn, and must not drive the role around (PATH-4).
const SPOTLESS_FOR: Duration = Duration::from_secs(30);

/// One voter's memory of how it compares with the others.
#[derive(Debug, Default)]
pub struct Succession {
    /// Since when this voter has been slow, or has had a broken path.
    troubled_since: Option<Duration>,
    /// When a path to each voter was last broken, by that voter and the node at the path's start.
    accused: BTreeMap<(BrokerId, BrokerId), Duration>,
}

impl Succession {
    /// Returns the voter that should be active instead of `own`.
    pub fn on_view(
        &mut self,
        view: &View,
        own: BrokerId,
        voters: &BTreeSet<BrokerId>,
        settings: &Settings,
        now: Duration,
    ) -> Option<BrokerId> {
        let broken = view.broken.keys().filter(|(_, port, _)| *port == Port::Controller);
        let broken = Vec::from_iter(broken.map(|(to, _, from)| (*to, *from)));
        self.accused.extend(broken.iter().map(|path| (*path, now)));
        self.accused.retain(|_, at| now < *at + SPOTLESS_FOR);
        let accusers = |voter: BrokerId| broken.iter().filter(move |(to, _)| *to == voter).map(|(_, from)| *from);
        let trouble = |voter: BrokerId| (accusers(voter).count(), view.slow.contains_key(&voter));
        let witnesses = match trouble(own) {
            (0, false) => {
                self.troubled_since = None;
                return None;
            }
            (count, false) => count,
            (_, true) => view.steady.len(),
        };
        if now < *self.troubled_since.get_or_insert(now) + settings.patience(witnesses) {
            return None;
        }
        let reached_by = |voter: BrokerId| {
            let reaches = |other: &&BrokerId| view.open.contains_key(&(**other, Port::Controller, voter));
            voters.iter().filter(reaches).count()
        };
        let is_better = |voter: &BrokerId| {
            view.steady.contains_key(voter)
                && !view.witnesses(*voter, Port::Controller).0.is_empty()
                && reached_by(*voter) >= voters.len() / 2
                && trouble(*voter) < trouble(own)
                && (witnesses > 1 || accusers(own).all(|node| !self.accused.contains_key(&(*voter, node))))
        };
        let better = voters.iter().copied().filter(is_better);
        better.min_by_key(|voter| (trouble(*voter), std::cmp::Reverse(reached_by(*voter))))
    }
}
