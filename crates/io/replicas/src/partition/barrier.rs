//! The read barrier, which a deposed leader can't pass. A response from memory waits for it if old state would mislead the client.
//!
//! BARRIER-1: a call passes only if no later leader had committed a record when the call began. There are two proofs.
//! - Each follower in the maximal ISR confirms the leader epoch after that moment. A clean election chooses one of them,
//!   unless the ISR is below min ISR. This takes one round trip, and needs neither the controller nor a clock.
//! - The controller confirms that this broker's metadata was current at that moment (CONFIRM-1). This proof serves when a
//!   follower is silent, or when a member of the ELR may have been elected.
//!
//! Each call begins a *round*. A follower's reply to one round counts for all earlier ones.

use std::pin::pin;
use std::sync::Arc;

use metadata::levels::Level;
use rpc::proto::EpochCheck;
use tokio::time::Instant;
use types::{FollowId, LeaderEpoch};

use super::partition::{Partition, Role, State};
use super::push_stream::PushStream;

/// The newest rounds that a follower was asked about, and has confirmed.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Rounds {
    asked: u64,
    confirmed: u64,
}

impl Partition {
    /// Waits for the proof that this replica, the leader in `epoch`, has no successor (BARRIER-1). Returns false when it
    /// no longer leads in that epoch. An isolated leader waits for ever, so the caller needs a deadline.
    ///
    /// Below level 6 it passes at once, because a follower of release 0.5 wouldn't reply.
    pub async fn read_barrier(&self, epoch: LeaderEpoch) -> bool {
        if self.shared.image.load().level() < Level::ELECTIONS {
            return true;
        }
        let began = Instant::now();
        let by_controller = async {
            while !self.shared.confirmation.wait_for(began).await {}
            let image = self.shared.image.load();
            image.partition(self.id).is_some_and(|it| it.leader_epoch == epoch)
        };
        tokio::select! {
            biased;
            passes = self.ask_followers(epoch) => passes,
            passes = by_controller => passes,
        }
    }

    async fn ask_followers(&self, epoch: LeaderEpoch) -> bool {
        let round = self.lock().begin_round();
        loop {
            let mut changed = pin!(self.log_starts.notified());
            changed.as_mut().enable();
            let unasked = {
                let state = &mut *self.lock();
                let leader = match &state.role {
                    Role::Leader(leader) if leader.leader_epoch() == epoch => leader,
                    Role::Leader(_) | Role::Follower(_) => return false,
                };
                if state.confirmed_round() >= round {
                    return true;
                }
                if leader.is_under_min_isr() {
                    self.shared.confirmation.hurry();
                }
                let mut unasked = Vec::new();
                for slot in &mut state.slots {
                    if leader.isr().counts(slot.replica) && slot.rounds.asked < round {
                        slot.rounds.asked = state.round;
                        unasked.push((Arc::clone(&slot.stream), slot.follow_id, state.round));
                    }
                }
                unasked
            };
            for (stream, follow, newest) in unasked {
                stream.check_epoch(follow, newest);
            }
            changed.await;
        }
    }

    /// Handles a follower's reply to a round.
    pub(crate) fn on_epoch_confirmed(&self, stream: &dyn PushStream, check: EpochCheck) {
        let mut state = self.lock();
        let (before, follow) = (state.confirmed_round(), FollowId(check.follow_id));
        if let Some(Rounds { asked, confirmed }) =
            (state.slots.iter_mut().find(|slot| slot.is_of(stream, follow))).map(|slot| &mut slot.rounds)
        {
            *confirmed = check.round.clamp(*confirmed, *asked);
        }
        if state.confirmed_round() > before {
            self.log_starts.notify_waiters();
        }
    }
}

impl State {
    fn begin_round(&mut self) -> u64 {
        self.round += 1;
        self.round
    }

    /// The newest round that all replicas have confirmed which a clean election could choose. 0 if there is none.
    fn confirmed_round(&self) -> u64 {
        let Role::Leader(leader) = &self.role else { return 0 };
        if leader.is_under_min_isr() {
            return 0;
        }
        let members = leader.remotes().filter(|(id, _)| leader.isr().counts(*id));
        let rounds = members.map(|(id, _)| {
            let slot = self.slots.iter().find(|slot| slot.replica == id);
            slot.map_or(0, |slot| slot.rounds.confirmed)
        });
        rounds.min().unwrap_or(self.round)
    }
}
