//! A queue of coordinator replies that wait until their records are committed (CO-2). The required offsets and the
//! deadlines never decrease along the queue. So replies are always released in FIFO order.

use std::collections::VecDeque;

use coordinator::Reply;
use tokio::time::Instant;
use types::Offset;

/// A coordinator's reply, with the offset that must be committed before it is sent, and its deadline.
#[derive(Debug)]
struct HeldReply<Response> {
    /// The reply is sent when the high watermark reaches this offset.
    needs: Offset,
    deadline: Instant,
    reply: Reply<Response>,
}

/// The replies that wait for a commit in the current leader epoch, oldest first.
#[derive(Debug)]
pub(super) struct HeldReplies<Response> {
    queue: VecDeque<HeldReply<Response>>,
}

impl<Response> Default for HeldReplies<Response> {
    fn default() -> Self {
        Self { queue: VecDeque::new() }
    }
}

impl<Response> HeldReplies<Response> {
    /// Holds a reply until the high watermark reaches `needs`, or until `deadline`. Neither value may be lower than
    /// that of an earlier reply.
    pub(super) fn hold(&mut self, needs: Offset, deadline: Instant, reply: Reply<Response>) {
        debug_assert!(
            self.queue
                .back()
                .is_none_or(|last| last.needs <= needs && last.deadline <= deadline)
        );
        self.queue.push_back(HeldReply { needs, deadline, reply });
    }

    /// Removes and returns the oldest reply, if its records are below `high_watermark`.
    pub(super) fn take_committed(&mut self, high_watermark: Offset) -> Option<Reply<Response>> {
        self.queue
            .pop_front_if(|held| held.needs <= high_watermark)
            .map(|held| held.reply)
    }

    /// Removes and returns the oldest reply, if its deadline has passed.
    pub(super) fn take_expired(&mut self, now: Instant) -> Option<Reply<Response>> {
        self.queue
            .pop_front_if(|held| held.deadline <= now)
            .map(|held| held.reply)
    }

    /// Removes and returns all replies. Called when this broker stops leading the partition.
    pub(super) fn take_all(&mut self) -> Vec<Reply<Response>> {
        self.queue.drain(..).map(|held| held.reply).collect()
    }

    /// The deadline of the next reply.
    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.queue.front().map(|held| held.deadline)
    }
}
