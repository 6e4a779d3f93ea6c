//! Keeps the log start offset from going back at an election, whatever has advanced it.
//!
//! DEL-4: ListOffsets returns a log start offset only when it is *shared*. That means that every replica that an election
//! relies on has checkpointed it, or that the metadata has it. Other replicas get it before they join the ISR (ISR-2).
//! The followers of a healthy partition need a few milliseconds. Otherwise `start_reporter` stores it, as for DEL-3.

use std::pin::pin;

use metadata::levels::Level;
use metadata::proto::{DeletedRecords, UnconfirmedDeletion};
use partition::{ReadRefusal, ReplicaProgress};
use tokio::time::{Instant, timeout_at};
use types::{BrokerId, Offset};

use super::partition::{Partition, Role, State};
use super::read::ReadError;

impl Partition {
    /// Has the leader's log start offset stored, unless it is shared soon.
    pub(super) fn share_log_start(&self, state: &State) {
        if self.is_unshared(state, state.log.log_start_offset()) {
            self.shared.unshared_starts.add(self.id);
        }
    }

    /// What the metadata must get, if the leader's log start offset isn't shared.
    pub(crate) fn unshared_start(&self) -> Option<UnconfirmedDeletion> {
        let state = self.lock();
        let start = state.log.log_start_offset();
        self.is_unshared(&state, start).then(|| UnconfirmedDeletion {
            partition: Some(self.id.into()),
            leader_epoch: state.role.leader_epoch().0,
            log_start_offset: start.0,
        })
    }

    /// Waits until `start`, which this leader has listed, is shared.
    ///
    /// # Errors
    /// This broker has lost the leadership, or the deadline has passed.
    pub(crate) async fn await_shared(&self, start: Offset, deadline: Instant) -> Result<(), ReadError> {
        loop {
            let mut moved = pin!(self.log_starts.notified());
            moved.as_mut().enable();
            {
                let state = self.lock();
                state.view().check_leader(None)?;
                if !self.is_unshared(&state, start) {
                    return Ok(());
                }
            }
            self.shared.unshared_starts.add(self.id);
            if timeout_at(deadline, moved).await.is_err() {
                return Err(ReadRefusal::OffsetNotAvailable.into());
            }
        }
    }

    /// Whether this replica leads, and its successor could start below `start`.
    fn is_unshared(&self, state: &State, start: Offset) -> bool {
        let Role::Leader(leader) = &state.role else {
            return false;
        };
        // The mark that has ended a tier may be ahead of the local log, and is in the metadata.
        let start = start.min(state.log.log_start_offset());
        // A mirror takes its start from the source, and a tiered log from its mark. Lost records must not count as deleted.
        if state.is_mirrored() || state.remote().is_some() || start <= state.log.lost_below() {
            return false;
        }
        let image = self.shared.image.load();
        let Some(known) = image.partition(self.id).filter(|_| image.level() >= Level::ELECTIONS) else {
            return false;
        };
        // A higher offset of an earlier epoch is from before an unclean election, and doesn't cover the later records.
        let covers = |stored: DeletedRecords| {
            stored.below == start.0 || (stored.below > start.0 && stored.leader_epoch == leader.leader_epoch().0)
        };
        let lacks = |(id, follower): (BrokerId, &ReplicaProgress)| {
            follower.log_start < start && (known.relies_on(id) || leader.isr().counts(id))
        };
        !known.deleted.is_some_and(covers) && (state.checkpointed_log_start < start || leader.remotes().any(lacks))
    }
}
