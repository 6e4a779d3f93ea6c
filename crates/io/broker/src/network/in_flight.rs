//! The requests in progress on one connection, in their order.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll};

use replicas::Reservation;
use tokio::time::Instant;

use crate::apis::{Handled, Handling};

/// This many requests of any kind may be in progress. Java's producer sends up to five at a time.
pub(super) const SHALLOW: usize = 8;
/// With further Produce requests, this many. librdkafka sends one for each partition, and all should share a commit of the journal.
const DEEP: usize = 1024;
/// The size of a connection's requests, above which it takes no further ones beyond [`SHALLOW`].
const DEEP_BYTES: usize = 2 << 20;
/// The memory of those further requests on all connections of a node. Each counts with its size and its handler's.
const SHARED_DEEP_BYTES: usize = 16 << 20;
const HANDLER_BYTES: usize = 2 << 10;
/// At most this many responses share a write.
const JOINED_MAX: usize = 64;

/// The memory that requests beyond [`SHALLOW`] take on all connections.
#[derive(Debug, Clone, Default)]
pub(super) struct DeepBytes(Arc<AtomicUsize>);

/// One request's part of [`DeepBytes`].
struct DeepShare {
    of: DeepBytes,
    bytes: usize,
}

impl Drop for DeepShare {
    fn drop(&mut self) {
        self.of.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// A request in progress.
#[derive(Debug, Clone, Copy)]
pub(super) struct Started {
    /// The API's name.
    pub(super) api: &'static str,
    /// When the request arrived.
    pub(super) started: Instant,
    /// The request's size.
    pub(super) bytes: usize,
    pub(super) is_produce: bool,
}

/// A finished request, whose response is to be written.
#[derive(Debug)]
pub(super) struct Done {
    pub(super) started: Started,
    pub(super) handled: Handled,
}

enum Progress {
    /// The handler, and its share of the memory budget.
    Running {
        work: Handling,
        room: Option<Reservation>,
    },
    Finished(Handled),
}

impl Progress {
    fn advance(&mut self, context: &mut Context<'_>) {
        if let Self::Running { work, .. } = self
            && let Poll::Ready(handled) = work.as_mut().poll(context)
        {
            *self = Self::Finished(handled);
        }
    }
}

struct Request {
    started: Started,
    progress: Progress,
    _share: Option<DeepShare>,
}

/// The queue of a connection's requests in progress.
///
/// Only the first [`SHALLOW`] handlers and the newest are polled, which costs less than a waker for each. Those between are Produce
/// requests that have appended all their batches (CONN-7). They only wait, and can't be answered yet anyway.
pub(super) struct InFlight {
    queue: VecDeque<Request>,
    bytes: usize,
    deep_bytes: DeepBytes,
}

impl InFlight {
    pub(super) fn new(deep_bytes: DeepBytes) -> Self {
        Self {
            queue: VecDeque::new(),
            bytes: 0,
            deep_bytes,
        }
    }

    /// Whether a further Produce request may start.
    pub(super) fn has_room(&self) -> bool {
        self.len() < SHALLOW
            || (self.len() < DEEP
                && self.bytes < DEEP_BYTES
                && self.deep_bytes.0.load(Ordering::Relaxed) < SHARED_DEEP_BYTES)
    }

    /// Adds a request, and polls its handler once. Its share of the memory budget is freed when the handler returns.
    pub(super) async fn start(&mut self, started: Started, work: Handling, room: Option<Reservation>) {
        let mut progress = Progress::Running { work, room };
        poll_fn(|context| {
            progress.advance(context);
            Poll::Ready(())
        })
        .await;
        self.bytes += started.bytes;
        let _share = (self.len() >= SHALLOW).then(|| {
            let bytes = started.bytes.min(DEEP_BYTES) + HANDLER_BYTES;
            self.deep_bytes.0.fetch_add(bytes, Ordering::Relaxed);
            DeepShare {
                of: self.deep_bytes.clone(),
                bytes,
            }
        });
        self.queue.push_back(Request {
            started,
            progress,
            _share,
        });
    }

    fn poll_handlers(&mut self, context: &mut Context<'_>) {
        let mut requests = self.queue.iter_mut();
        for request in requests.by_ref().take(SHALLOW) {
            request.progress.advance(context);
        }
        if let Some(newest) = requests.next_back() {
            newest.progress.advance(context);
        }
    }

    fn pop_if(&mut self, is_wanted: impl Fn(&Started, &Handled) -> bool) -> Option<Done> {
        let is_ready =
            |it: &mut Request| matches!(&it.progress, Progress::Finished(done) if is_wanted(&it.started, done));
        let Request { started, progress, .. } = self.queue.pop_front_if(is_ready)?;
        self.bytes -= started.bytes;
        if self.queue.is_empty() {
            self.queue.shrink_to(SHALLOW);
        }
        match progress {
            Progress::Finished(handled) => Some(Done { started, handled }),
            Progress::Running { .. } => None,
        }
    }

    /// Waits for the next response in order. Returns `None` if the handlers make `is_over` true first. Cancel-safe.
    pub(super) async fn next(&mut self, is_over: impl Fn() -> bool) -> Option<Done> {
        poll_fn(|context| {
            self.poll_handlers(context);
            match self.pop_if(|_, _| true) {
                None if !is_over() => Poll::Pending,
                done => Poll::Ready(done),
            }
        })
        .await
    }

    /// Adds the Produce responses that are ready to the Produce response `done`, so that they share one write.
    pub(super) async fn join_ready(&mut self, done: &mut Done, on_joined: impl Fn(&Started)) {
        let (true, Ok(Some(frame))) = (done.started.is_produce, &mut done.handled) else {
            return;
        };
        poll_fn(|context| {
            while let Some(first) = self.queue.front_mut().filter(|_| frame.chunks.len() < JOINED_MAX) {
                first.progress.advance(context);
                let Some(Done { started, handled }) = self.pop_if(|it, handled| it.is_produce && handled.is_ok())
                else {
                    break;
                };
                on_joined(&started);
                frame
                    .chunks
                    .extend(handled.into_iter().flatten().flat_map(|it| it.chunks));
            }
            Poll::Ready(())
        })
        .await;
    }

    /// Replaces the newest request's handler, unless it has finished.
    pub(super) fn wrap_newest(&mut self, wrap: impl FnOnce(Handling) -> Handling) {
        if let Some(Progress::Running { work, .. }) = self.queue.back_mut().map(|it| &mut it.progress) {
            let placeholder: Handling = Box::pin(std::future::pending::<Handled>());
            let inner = std::mem::replace(work, placeholder);
            *work = wrap(inner);
        }
    }

    /// Keeps the handlers running, and leaves their responses in the queue.
    pub(super) async fn advance(&mut self) -> Infallible {
        poll_fn(|context| {
            self.poll_handlers(context);
            Poll::Pending
        })
        .await
    }

    /// Whether the next response is ready.
    pub(super) fn has_response(&self) -> bool {
        matches!(self.queue.front().map(|it| &it.progress), Some(Progress::Finished(_)))
    }

    /// Whether a handler has a reservation. Those that aren't polled keep the one for their elements.
    pub(super) fn holds_memory(&self) -> bool {
        let has_room = |it: &Request| matches!(it.progress, Progress::Running { room: Some(_), .. });
        self.len() > SHALLOW || self.queue.iter().any(has_room)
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
}
