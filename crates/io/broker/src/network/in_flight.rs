//! The requests in progress on one connection, in their order.

use futures::StreamExt;
use futures::future::{BoxFuture, Either, Ready, ready};
use futures::stream::FuturesOrdered;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use crate::apis::{Handled, Handling};

/// A request in progress.
#[derive(Debug, Clone, Copy)]
pub(super) struct Started {
    /// The API's name.
    pub(super) api: &'static str,
    /// When the request arrived.
    pub(super) started: Instant,
    /// The request's size.
    pub(super) bytes: usize,
    /// Whether it is a Fetch or a ShareFetch, whose response may be large.
    pub(super) is_fetch: bool,
}

/// A finished request, whose response is to be written.
#[derive(Debug)]
pub(super) struct Done {
    pub(super) started: Started,
    pub(super) handled: Handled,
}

/// The queue of a connection's requests in progress.
#[derive(Default)]
pub(super) struct InFlight {
    queue: FuturesOrdered<Either<Ready<Done>, BoxFuture<'static, Done>>>,
    bytes: usize,
    fetches: usize,
}

impl InFlight {
    /// Adds a request that finished at its first poll.
    pub(super) fn push_done(&mut self, done: Done) {
        self.count(done.started);
        self.queue.push_back(Either::Left(ready(done)));
    }

    /// Adds a request that isn't finished. Its share of the memory budget is freed when its handler returns.
    pub(super) fn push(&mut self, started: Started, work: Handling, room: Option<OwnedSemaphorePermit>) {
        self.count(started);
        let rest = async move {
            let handled = work.await;
            drop(room);
            Done { started, handled }
        };
        self.queue.push_back(Either::Right(Box::pin(rest)));
    }

    /// Waits for the next response in order. Cancel-safe.
    pub(super) async fn next(&mut self) -> Option<Done> {
        let done = self.queue.next().await?;
        self.bytes = self.bytes.saturating_sub(done.started.bytes);
        self.fetches = self.fetches.saturating_sub(usize::from(done.started.is_fetch));
        Some(done)
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// The size of all requests in progress.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether a Fetch is in progress.
    pub(super) fn has_fetch(&self) -> bool {
        self.fetches > 0
    }

    fn count(&mut self, started: Started) {
        self.bytes += started.bytes;
        self.fetches += usize::from(started.is_fetch);
    }
}
