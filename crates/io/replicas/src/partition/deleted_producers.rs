//! Gives a follower the producer states of the batches that were deleted before it could copy them (PID-9).
//!
//! The follower names the first producer that it lacks in its request to replicate. The leader then replies with a page
//! of its states instead of accepting the request. So the follower has all pages before it can join the ISR.

use partition::FollowRequest;
use rpc::proto::FollowProducers;
use types::{FollowId, ProducerId};

use super::follower_side::PushError;
use super::partition::{Partition, Role};
use super::truncation::Cut;

impl Partition {
    /// On a follower: the first producer that it must ask for.
    pub(crate) fn lacks_producers_from(&self) -> Option<ProducerId> {
        self.lock().log.lacks_producers_from()
    }

    /// On the leader: the page that starts with the producer `first`. `None` if this replica doesn't lead in the request's
    /// epoch, or can't read its files. Blocks on the disk.
    pub(crate) fn read_producers(&self, request: &FollowRequest, first: ProducerId) -> Option<FollowProducers> {
        let _writer = self.writer()?;
        let mut state = self.lock();
        if !matches!(&state.role, Role::Leader(leader) if leader.leader_epoch() == request.leader_epoch) {
            return None;
        }
        let (task, expired_until) = (state.log.page_task(first), self.producers_expired_until());
        let error = match state.unlocked(|| task.run(expired_until)) {
            Ok(page) => {
                return Some(FollowProducers {
                    follow_id: request.follow_id.0,
                    producers: page.snapshot.into(),
                    next_id: page.next.map(|id| id.0),
                });
            }
            Err(error) if error.needs_producer_replay() => self.replay_producers(&mut state, &error).err()?,
            Err(error) => error,
        };
        self.report_fault(&error);
        None
    }

    /// On a follower: adds a page of the leader's states. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Partition::on_push`].
    pub(crate) fn on_producers(&self, answer: &FollowProducers) -> Result<Cut, PushError> {
        let _writer = self.writer_or_offline()?;
        let mut state = self.lock();
        self.make_room_for_producers(&mut state);
        state.check_follow(FollowId(answer.follow_id))?;
        state.log.adopt_producers(&answer.producers, self.shared.clock.now());
        state.end_follow();
        let adopted = state.log_writer().on_producers_adopted(answer.next_id.map(ProducerId));
        adopted.inspect_err(|error| self.report_fault(error))?;
        Ok(Cut { repeats: false })
    }
}
