//! The waiting requests and replication streams to wake after a partition's lock is released.

use std::sync::Arc;

use tokio::sync::oneshot;
use types::{ErrorCode, FollowId};

use super::push_stream::PushStream;
use super::watch::Registration;

/// Outcome of a wait for the high watermark.
type WaitResult = Result<(), ErrorCode>;
/// The receiver on which a request waits for the high watermark.
pub(super) type Wait = oneshot::Receiver<WaitResult>;
/// The sender with which the partition ends a request's wait for the high watermark.
pub(crate) type Waiter = oneshot::Sender<WaitResult>;

/// The requests and streams to wake once the partition's lock is released. The caller must call `run`, or the waiting
/// producers get NOT_LEADER_OR_FOLLOWER even for committed records.
#[must_use]
#[derive(Debug, Default)]
pub(crate) struct Wakes {
    /// Produce requests whose records are committed.
    pub(crate) released: Vec<Waiter>,
    /// Produce requests that fail because this broker is no longer the leader, or has skipped uncommitted records.
    pub(crate) ended: Vec<Waiter>,
    /// Fetch requests that wait for records.
    pub(crate) readers: Vec<Registration>,
    /// Replication streams that have new records to send to a follower.
    pub(crate) streams: Vec<(Arc<dyn PushStream>, FollowId)>,
    /// Replication streams that have only a new high watermark or log start offset to send to a follower.
    pub(crate) marks: Vec<(Arc<dyn PushStream>, FollowId)>,
    /// Whether an ISR proposal must be sent to the controller.
    pub(crate) proposal: bool,
}

impl Wakes {
    /// Wakes all collected requests and streams. Returns whether an ISR proposal is to be sent.
    pub(crate) fn run(self) -> bool {
        for (stream, follow) in self.streams {
            stream.mark_ready(follow);
        }
        for (stream, follow) in self.marks {
            stream.mark_moved(follow);
        }
        for waiter in self.released {
            let _ = waiter.send(Ok(()));
        }
        for waiter in self.ended {
            let _ = waiter.send(Err(ErrorCode::NotLeaderOrFollower));
        }
        self.readers.into_iter().for_each(Registration::wake);
        self.proposal
    }

    /// Adds the requests and streams of `other`.
    pub(crate) fn merge(&mut self, other: Self) {
        self.released.extend(other.released);
        self.ended.extend(other.ended);
        self.readers.extend(other.readers);
        self.streams.extend(other.streams);
        self.marks.extend(other.marks);
        self.proposal |= other.proposal;
    }
}
