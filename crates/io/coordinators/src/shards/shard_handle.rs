//! The handle of a shard's task: sends requests to the task, and ends the task when dropped. A shard is a coordinator's
//! state for one partition of its topic.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use partition::producer_state::ProducerEntry;
use replicas::ResponseRoom;
use tokio::sync::mpsc::error::SendTimeoutError;
use tokio::sync::{Notify, mpsc, oneshot};
use types::{ErrorCode, TransactionMarker};

use super::coordinator_kind::{CoordinatorKind, Request, Response, Topic};
use super::shard_log::InTransaction;

/// Whether a coordinator partition (shard) is loading, serving requests, or no longer led by this broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The shard's log is being replayed.
    Loading = 0,
    /// The shard is loaded and serves requests.
    Active = 1,
    /// This broker no longer leads the shard's partition.
    Over = 2,
}

/// State that a shard's task shares with its `ShardHandle`s.
#[derive(Debug)]
pub(super) struct ShardState<Kind: CoordinatorKind> {
    phase: AtomicU8,
    /// Deleted topics whose records the shard still has to remove.
    pub(super) deleted_topics: Mutex<Vec<Topic<Kind>>>,
    /// Notified when topics were added to `deleted_topics`.
    pub(super) wake: Notify,
}

impl<Kind: CoordinatorKind> Default for ShardState<Kind> {
    fn default() -> Self {
        Self {
            phase: AtomicU8::new(Phase::Loading as u8),
            deleted_topics: Mutex::default(),
            wake: Notify::new(),
        }
    }
}

impl<Kind: CoordinatorKind> ShardState<Kind> {
    pub(super) fn phase(&self) -> Phase {
        match self.phase.load(Ordering::Acquire) {
            0 => Phase::Loading,
            1 => Phase::Active,
            _ => Phase::Over,
        }
    }

    pub(super) fn set(&self, phase: Phase) {
        self.phase.store(phase as u8, Ordering::Release);
    }
}

/// What the coordinator appends to its partition for a request: records, transactional records or a marker.
#[derive(Debug, Clone)]
pub(super) enum Write {
    /// The records that the shard returns.
    Records,
    /// The same for a listing, whose response counts towards this memory as soon as it exists.
    Listing(ResponseRoom),
    /// The records that the shard returns, as part of a producer's transaction.
    RecordsIn(InTransaction),
    /// A transaction marker. The shard returns no records.
    Marker(TransactionMarker),
    /// A marker that no transaction coordinator will send. It is refused if the producer's state is no longer `open`.
    LostMarker { open: Box<ProducerEntry>, committed: bool },
}

/// One request and the channel for its response.
#[derive(Debug)]
pub(super) struct Operation<Kind: CoordinatorKind> {
    pub(super) request: Request<Kind>,
    pub(super) write: Write,
    pub(super) response: oneshot::Sender<Response<Kind>>,
}

/// Sends requests to a shard. Its task ends when the last handle is dropped.
#[derive(Debug)]
pub(super) struct ShardHandle<Kind: CoordinatorKind> {
    pub(super) operations: mpsc::Sender<Operation<Kind>>,
    pub(super) state: Arc<ShardState<Kind>>,
}

impl<Kind: CoordinatorKind> Clone for ShardHandle<Kind> {
    fn clone(&self) -> Self {
        Self {
            operations: self.operations.clone(),
            state: Arc::clone(&self.state),
        }
    }
}

impl<Kind: CoordinatorKind> ShardHandle<Kind> {
    /// Sends a request and waits for its response. `queue_timeout` limits the wait for a place in the queue only.
    ///
    /// # Errors
    /// NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS or COORDINATOR_NOT_AVAILABLE.
    pub(super) async fn ask(
        self,
        request: Request<Kind>,
        write: Write,
        queue_timeout: Duration,
    ) -> Result<Response<Kind>, ErrorCode> {
        self.ask_in_turn(request, write, queue_timeout, ()).await
    }

    /// Like [`Self::ask`], but drops `turn` as soon as the request has its place in the queue.
    pub(super) async fn ask_in_turn(
        self,
        request: Request<Kind>,
        write: Write,
        queue_timeout: Duration,
        turn: impl Send,
    ) -> Result<Response<Kind>, ErrorCode> {
        match self.state.phase() {
            Phase::Loading if Kind::is_scrape(&request) => return Err(ErrorCode::CoordinatorLoadInProgress),
            Phase::Loading | Phase::Active => {}
            Phase::Over => return Err(ErrorCode::NotCoordinator),
        }
        let (response, responded) = oneshot::channel();
        let operation = Operation {
            request,
            write,
            response,
        };
        match self.operations.send_timeout(operation, queue_timeout).await {
            Ok(()) => {}
            Err(SendTimeoutError::Timeout(_)) => return Err(ErrorCode::CoordinatorNotAvailable),
            Err(SendTimeoutError::Closed(_)) => return Err(ErrorCode::NotCoordinator),
        }
        // Drops the sender before waiting. The response may take as long as a rebalance, and the sender would keep the
        // shard's task alive meanwhile.
        drop((self.operations, turn));
        responded.await.map_err(|_| match self.state.phase() {
            // A shard that loads slowly drops its requests (CO-4).
            Phase::Loading => ErrorCode::CoordinatorLoadInProgress,
            Phase::Active | Phase::Over => ErrorCode::NotCoordinator,
        })
    }

    /// Makes the shard remove its records about deleted topics. If the shard is still loading, it removes them once it
    /// is loaded.
    pub(super) fn on_topics_deleted(&self, topics: &[Topic<Kind>]) {
        self.state.deleted_topics.lock().extend_from_slice(topics);
        self.state.wake.notify_one();
    }
}
