//! The life cycle of a replica on one broker. ARCHITECTURE.md has a drawing.
//!
//! The broker calls [`next_step`] whenever the metadata changes a partition, and whenever a disk step has ended. The step
//! depends only on the present state and metadata. So a broker that skips changes, or whose disk is late, reaches the same end.
//!
//! - LIFE-1: a log that a disk step works on is left alone. The end of that step causes the next one.
//! - LIFE-2: no log is created while another one of its name is leaving. A removal renames whichever directory has that name.
//! - LIFE-3: no empty log replaces one that may exist: an unopened or claimed log, or one in a failed directory.
//! - EMPTY-1: a replica whose log was missing at startup gets no new one while it is in the ISR or the ELR. An empty log would
//!   make it look clean after another restart. The controller unfences the broker only after it has taken the replica out.
//! - EMPTY-2: if its disk may only be missing, the replica also gets no new log until the partition has a leader. It reports
//!   its log as missing, so that no election takes it for an empty one.

/// The state of a partition's replica on one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaState {
    /// The broker has no log of the partition.
    Absent,
    /// The log was missing at startup, and the controller may still count on it.
    Lost,
    /// The log is on a disk, but was just rescued, or lacked the space or the file descriptors to be opened.
    Unopened,
    /// A directory's worker is creating, opening or rescuing the log.
    Opening,
    /// The log is open, but no replica uses it yet.
    Open,
    /// The replica leads or follows.
    Serving,
    /// A directory's worker is deleting the log, or setting it aside.
    Removing,
    /// The log can't be used until the broker restarts.
    Offline,
}

/// What the metadata and the disks say about a replica.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ReplicaFacts {
    /// The metadata gives this broker a replica of the partition.
    pub is_assigned: bool,
    /// The controller may still count on a log that the replica had (EMPTY-1, EMPTY-2).
    pub is_counted_on: bool,
    /// A log with the same directory name is being removed, or is about to be.
    pub is_name_reserved: bool,
    /// A rescue or an undelete has claimed a set-aside log for the replica.
    pub is_claimed: bool,
    /// The replica's log is in a failed directory, or may be.
    pub is_disk_failed: bool,
}

/// What the broker does next with a replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use]
pub enum ReplicaStep {
    /// Nothing changes.
    Stay,
    /// The replica waits for its name.
    Wait,
    /// An empty log is created.
    Create,
    /// The claimed log gets the partition's directory name.
    Rescue,
    /// The unopened log is opened.
    Open,
    /// The open log gets a replica, and that gets its role.
    Serve,
    /// The replica gets its role.
    ApplyRole,
    /// The log leaves its place. `metadata::fate_of` decides whether it is deleted or set aside.
    Remove,
    /// The replica is reported as offline.
    TakeOffline,
    /// The broker drops its entry.
    Forget,
}

/// Decides the next step of a replica.
pub fn next_step(state: ReplicaState, facts: ReplicaFacts) -> ReplicaStep {
    use ReplicaState::{Absent, Lost, Offline, Open, Opening, Removing, Serving, Unopened};
    match state {
        Opening | Removing => ReplicaStep::Stay,
        Absent | Lost | Offline if !facts.is_assigned => ReplicaStep::Forget,
        Offline => ReplicaStep::Stay,
        Unopened | Open | Serving if facts.is_disk_failed => ReplicaStep::TakeOffline,
        Unopened | Open | Serving if !facts.is_assigned => ReplicaStep::Remove,
        Unopened => ReplicaStep::Open,
        Open => ReplicaStep::Serve,
        Serving => ReplicaStep::ApplyRole,
        Lost if facts.is_counted_on => ReplicaStep::Stay,
        Absent | Lost if facts.is_name_reserved => ReplicaStep::Wait,
        Absent | Lost if facts.is_claimed => ReplicaStep::Rescue,
        Absent | Lost if facts.is_disk_failed => ReplicaStep::TakeOffline,
        Absent | Lost => ReplicaStep::Create,
    }
}

#[cfg(test)]
mod tests {
    use super::ReplicaState::{Absent, Lost, Offline, Open, Opening, Removing, Serving, Unopened};
    use super::*;

    /// Every state with every combination of facts.
    fn all_cases() -> impl Iterator<Item = (ReplicaState, ReplicaFacts)> {
        let facts = |bits: u8| ReplicaFacts {
            is_assigned: bits & 1 != 0,
            is_counted_on: bits & 2 != 0,
            is_name_reserved: bits & 4 != 0,
            is_claimed: bits & 8 != 0,
            is_disk_failed: bits & 16 != 0,
        };
        let states = [Absent, Lost, Unopened, Opening, Open, Serving, Removing, Offline];
        states
            .into_iter()
            .flat_map(move |state| (0..32).map(move |bits| (state, facts(bits))))
    }

    /// The state after a step, and after its disk work has succeeded.
    fn after(state: ReplicaState, step: ReplicaStep) -> ReplicaState {
        match step {
            ReplicaStep::Stay | ReplicaStep::ApplyRole => state,
            ReplicaStep::Wait | ReplicaStep::Remove | ReplicaStep::Forget => Absent,
            ReplicaStep::Rescue => Unopened,
            ReplicaStep::Create | ReplicaStep::Open => Open,
            ReplicaStep::Serve => Serving,
            ReplicaStep::TakeOffline => Offline,
        }
    }

    #[test]
    fn no_step_endangers_a_log() {
        for (state, facts) in all_cases() {
            let has_log = matches!(state, Unopened | Open | Serving);
            let may_get_log = facts.is_assigned
                && !facts.is_name_reserved
                && (state == Absent || (state == Lost && !facts.is_counted_on));
            let is_usable = facts.is_assigned && !facts.is_disk_failed;
            let step = next_step(state, facts);
            let is_safe = match step {
                ReplicaStep::Stay => true,
                ReplicaStep::Wait => state == Absent || (state == Lost && !facts.is_counted_on),
                ReplicaStep::Create => may_get_log && !facts.is_claimed && !facts.is_disk_failed,
                ReplicaStep::Rescue => may_get_log && facts.is_claimed,
                ReplicaStep::Open => state == Unopened && is_usable,
                ReplicaStep::Serve => state == Open && is_usable,
                ReplicaStep::ApplyRole => state == Serving && is_usable,
                ReplicaStep::Remove => has_log && !facts.is_assigned,
                ReplicaStep::TakeOffline => facts.is_disk_failed && !matches!(state, Opening | Removing),
                ReplicaStep::Forget => matches!(state, Absent | Lost | Offline) && !facts.is_assigned,
            };
            assert!(is_safe, "{step:?} for {state:?} with {facts:?}");
        }
    }

    #[test]
    fn every_replica_settles_within_three_steps() {
        for (first, facts) in all_cases().filter(|(state, _)| !matches!(state, Opening | Removing)) {
            let last = (0..3).fold(first, |state, _| after(state, next_step(state, facts)));
            let expected = match first {
                _ if !facts.is_assigned => Absent,
                Offline => Offline,
                Lost if facts.is_counted_on => Lost,
                Absent | Lost if facts.is_name_reserved => Absent,
                _ if facts.is_disk_failed => Offline,
                _ => Serving,
            };
            assert_eq!(last, expected, "from {first:?} with {facts:?}");
        }
    }
}
