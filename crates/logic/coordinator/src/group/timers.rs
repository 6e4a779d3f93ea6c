//! The timers of the members of a consumer group, a share group or a streams group. They aren't durable: a new
//! coordinator gives every member a full session timeout.

use std::collections::{BTreeMap, BTreeSet};

use types::TimestampMs;

/// The kinds of timers of a member.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MemberDue {
    /// The session timeout of this member.
    Session(String),
    /// The rebalance timeout: the deadline for a member to reach a member epoch after `epoch`. To get there, the member
    /// must revoke partitions, or join again if it uses the classic protocol.
    Rebalance {
        /// The member id.
        member_id: String,
        /// The member's epoch when the timer started.
        epoch: i32,
    },
}

#[derive(Debug, Clone, Copy, Default)]
struct Deadlines {
    session: Option<TimestampMs>,
    rebalance: Option<(TimestampMs, i32)>,
}

/// The timers of one group.
#[derive(Debug, Clone, Default)]
pub(crate) struct MemberTimers {
    of: BTreeMap<String, Deadlines>,
    queue: BTreeSet<(TimestampMs, MemberDue)>,
    /// The version of the cluster's metadata at which the group's subscribed topics were last checked for changes.
    pub(crate) seen_version: Option<i64>,
}

impl MemberTimers {
    /// Starts or renews a member's session.
    pub(crate) fn restart_session(&mut self, member_id: &str, until: TimestampMs) {
        let of = self.of.entry(member_id.to_owned()).or_default();
        let due = MemberDue::Session(member_id.to_owned());
        if let Some(before) = of.session.replace(until) {
            self.queue.remove(&(before, due.clone()));
        }
        self.queue.insert((until, due));
    }

    /// Starts the rebalance timeout, within which the member must reach a member epoch after `epoch`.
    pub(crate) fn start_rebalance(&mut self, member_id: &str, epoch: i32, until: TimestampMs) {
        self.stop_rebalance(member_id);
        self.of.entry(member_id.to_owned()).or_default().rebalance = Some((until, epoch));
        let member_id = member_id.to_owned();
        self.queue.insert((until, MemberDue::Rebalance { member_id, epoch }));
    }

    pub(crate) fn has_session(&self, member_id: &str) -> bool {
        self.of.get(member_id).is_some_and(|of| of.session.is_some())
    }

    /// Removes the timers of every member for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        let gone: Vec<String> = self.of.keys().filter(|member_id| !keep(member_id)).cloned().collect();
        gone.iter().for_each(|member_id| self.forget(member_id));
    }

    /// Whether the member's rebalance timer is running.
    pub(crate) fn is_rebalancing(&self, member_id: &str) -> bool {
        self.of.get(member_id).is_some_and(|of| of.rebalance.is_some())
    }

    pub(crate) fn stop_rebalance(&mut self, member_id: &str) {
        let running = self.of.get_mut(member_id).and_then(|of| of.rebalance.take());
        if let Some((at, epoch)) = running {
            let member_id = member_id.to_owned();
            self.queue.remove(&(at, MemberDue::Rebalance { member_id, epoch }));
        }
    }

    /// Removes all timers of a member.
    pub(crate) fn forget(&mut self, member_id: &str) {
        self.stop_rebalance(member_id);
        if let Some(at) = self.of.remove(member_id).and_then(|of| of.session) {
            self.queue.remove(&(at, MemberDue::Session(member_id.to_owned())));
        }
    }

    /// The timer that expires next, with its deadline.
    pub(crate) fn next_due(&self) -> Option<(TimestampMs, &MemberDue)> {
        self.queue.first().map(|(at, due)| (*at, due))
    }

    /// Removes and returns one timer that has expired by `now`.
    pub(crate) fn take_due(&mut self, now: TimestampMs) -> Option<MemberDue> {
        self.queue.first().filter(|(at, _)| *at <= now)?;
        let (_, due) = self.queue.pop_first()?;
        match &due {
            MemberDue::Session(member_id) => {
                if let Some(of) = self.of.get_mut(member_id) {
                    of.session = None;
                }
            }
            MemberDue::Rebalance { member_id, .. } => {
                if let Some(of) = self.of.get_mut(member_id) {
                    of.rebalance = None;
                }
            }
        }
        Some(due)
    }
}
