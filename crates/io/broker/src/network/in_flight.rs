//! The requests in progress on one connection, in their order.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::poll_fn;
use std::task::{Context, Poll};

use replicas::Reservation;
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

/// The queue of a connection's requests in progress. It is short (CONN-3), so polling all handlers costs less than a
/// waker for each.
#[derive(Default)]
pub(super) struct InFlight {
    queue: VecDeque<(Started, Progress)>,
    bytes: usize,
}

impl InFlight {
    /// Adds a request, and polls its handler once. Its share of the memory budget is freed when the handler returns.
    pub(super) async fn start(&mut self, started: Started, work: Handling, room: Option<Reservation>) {
        let mut progress = Progress::Running { work, room };
        poll_fn(|context| {
            progress.advance(context);
            Poll::Ready(())
        })
        .await;
        self.bytes += started.bytes;
        self.queue.push_back((started, progress));
    }

    /// Waits for the next response in order. Returns `None` if the handlers make `is_over` true first. Cancel-safe.
    pub(super) async fn next(&mut self, is_over: impl Fn() -> bool) -> Option<Done> {
        poll_fn(|context| {
            for (_, progress) in &mut self.queue {
                progress.advance(context);
            }
            let first = self
                .queue
                .pop_front_if(|(_, progress)| matches!(progress, Progress::Finished(_)));
            let Some((started, Progress::Finished(handled))) = first else {
                return if is_over() { Poll::Ready(None) } else { Poll::Pending };
            };
            self.bytes -= started.bytes;
            Poll::Ready(Some(Done { started, handled }))
        })
        .await
    }

    /// Replaces the newest request's handler, unless it has finished.
    pub(super) fn wrap_newest(&mut self, wrap: impl FnOnce(Handling) -> Handling) {
        if let Some((_, Progress::Running { work, .. })) = self.queue.back_mut() {
            let placeholder: Handling = Box::pin(std::future::pending::<Handled>());
            let inner = std::mem::replace(work, placeholder);
            *work = wrap(inner);
        }
    }

    /// Keeps the handlers running, and leaves their responses in the queue.
    pub(super) async fn advance(&mut self) -> Infallible {
        poll_fn(|context| {
            self.queue
                .iter_mut()
                .for_each(|(_, progress)| progress.advance(context));
            Poll::Pending
        })
        .await
    }

    /// Whether the next response is ready.
    pub(super) fn has_response(&self) -> bool {
        matches!(self.queue.front(), Some((_, Progress::Finished(_))))
    }

    /// Whether a handler has a reservation.
    pub(super) fn holds_memory(&self) -> bool {
        self.queue
            .iter()
            .any(|(_, progress)| matches!(progress, Progress::Running { room: Some(_), .. }))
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
