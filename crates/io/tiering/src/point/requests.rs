//! Points on demand, for `klamm bucket point`, `klamm bucket accept-loss` and a clean stop.

use std::sync::Arc;
use std::time::Duration;

use ::tier::points::point_maker;
use ::tier::proto::RoundReply;
use ::tier::proto::round_call::Step;
use futures::future::{BoxFuture, ready};
use metadata::proto::{MakePointRequest, MakePointResponse};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use types::Backoff;

use super::calls::Peer;
use super::failure::Failure;
use super::worker::Points;
use crate::Tier;

/// The first and the longest pause between two attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

/// A request, with the way back.
#[derive(Debug)]
pub(super) struct Waiting {
    pub(super) accepted_loss: u64,
    /// Whether the maker must look for all objects of the point.
    pub(super) needs_check: bool,
    pub(super) sender: oneshot::Sender<MakePointResponse>,
}

/// The requests that wait for the maker's next attempt. Each belongs to an open stream.
#[derive(Debug, Default)]
pub(super) struct Requests {
    waiting: Mutex<Vec<Waiting>>,
    arrived: Notify,
}

impl Requests {
    pub(super) async fn ask(&self, request: MakePointRequest, needs_check: bool) -> Result<RoundReply, Failure> {
        let (sender, made) = oneshot::channel();
        self.waiting.lock().retain(|it| !it.sender.is_closed());
        self.waiting.lock().push(Waiting {
            accepted_loss: request.accepted_loss,
            needs_check,
            sender,
        });
        self.arrived.notify_one();
        Ok(RoundReply {
            made: Some(made.await.map_err(|_| Failure::NoMaker)?),
            ..RoundReply::default()
        })
    }

    /// The requests whose callers still wait.
    pub(super) fn take(&self) -> Vec<Waiting> {
        let mut all = std::mem::take(&mut *self.waiting.lock());
        all.retain(|it| !it.sender.is_closed());
        all
    }

    /// Returns at `deadline`, or as soon as a request waits.
    pub(super) async fn rest_until(&self, deadline: Instant) {
        while self.is_empty() && timeout_at(deadline, self.arrived.notified()).await.is_ok() {}
    }

    fn is_empty(&self) -> bool {
        self.waiting.lock().is_empty()
    }
}

impl Points {
    /// Answers an operator's request.
    pub fn make(tier: Option<&Arc<Tier>>, request: MakePointRequest) -> BoxFuture<'_, MakePointResponse> {
        match tier.filter(|tier| tier.config.copy) {
            Some(tier) => Box::pin(make(tier, Step::Make, request, usize::MAX)),
            None => Box::pin(ready(failed(&Failure::CopyOff))),
        }
    }
}

/// Asks the maker until a point is complete, a loss prevents that, or the time or the attempts are used up.
pub(super) async fn make(
    tier: &Arc<Tier>,
    step: fn(MakePointRequest) -> Step,
    request: MakePointRequest,
    attempts: usize,
) -> MakePointResponse {
    let (mut last, mut backoff) = (failed(&Failure::TimedOut), BACKOFF);
    let asking = async {
        for left in (0..attempts).rev() {
            let made = ask_maker(tier, step(request)).await;
            let written_ms = last.time_ms;
            last = made.unwrap_or_else(|failure| failed(&failure));
            let is_written = last.time_ms != 0;
            let is_held = last
                .loss
                .as_ref()
                .is_some_and(|loss| loss.sequence > request.accepted_loss);
            if !is_written {
                last.time_ms = written_ms;
            }
            if last.failure.is_empty() || (is_held && is_written) || left == 0 {
                return;
            }
            sleep(backoff.next_pause()).await;
        }
    };
    let _ = timeout(Duration::from_millis(request.timeout_ms.into()), asking).await;
    last
}

async fn ask_maker(tier: &Arc<Tier>, step: Step) -> Result<MakePointResponse, Failure> {
    let image = tier.image();
    let maker = point_maker(&image).ok_or(Failure::NoMaker)?;
    let reply = Peer::open(tier, maker).await?.call(step).await?;
    reply.made.ok_or(Failure::Silent)
}

fn failed(failure: &Failure) -> MakePointResponse {
    MakePointResponse {
        failure: failure.to_string(),
        ..MakePointResponse::default()
    }
}
