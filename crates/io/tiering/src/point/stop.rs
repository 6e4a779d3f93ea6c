//! A clean stop ends with a point.
//!
//! A broker can't know whether the others stop, too. So it asks for a point while it still leads, and for another one
//! after its leaderships have moved, while its controller still runs. If all brokers of a round stop, they first close:
//! they answer no client any more. That point has everything that was acknowledged with `acks=all`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ::tier::points::is_restoring;
use ::tier::proto::round_call::Step;
use config::RestoreChoice;
use futures::future::BoxFuture;
use metadata::proto::MakePointRequest;
use tokio::time::{Instant, sleep};
use types::TimestampMs;

use super::requests;
use crate::Tier;

/// The waits for both points stay below the 10 s after which Docker kills a container by default.
const FIRST_MS: u32 = 6_000;
const SECOND_MS: u32 = 3_000;
/// The elections of other stopping brokers spoil some attempts.
const ATTEMPTS: usize = 4;
/// Brokers that are stopped together get their signals within about this time.
const TOGETHER: Duration = Duration::from_millis(100);

/// How far this broker's stop has come.
#[derive(Debug, Default)]
pub(super) struct CleanStop {
    has_begun: AtomicBool,
    is_closed: AtomicBool,
}

impl CleanStop {
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun.load(Ordering::SeqCst)
    }

    pub(super) fn close(&self) {
        self.is_closed.store(self.has_begun(), Ordering::SeqCst);
    }
}

impl Tier {
    /// Whether the last point has begun. A response might then acknowledge something that the point lacks.
    pub fn is_closed(&self) -> bool {
        self.points.stop.is_closed.load(Ordering::SeqCst)
    }

    /// Runs `handover`, which moves this broker's leaderships, between the points of a clean stop.
    pub fn around_handover<'a>(self: &'a Arc<Self>, handover: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
        Box::pin(self.stop_with_points(handover))
    }

    async fn stop_with_points(self: &Arc<Self>, handover: BoxFuture<'_, ()>) {
        let (image, local) = (self.image(), self.replicas.shared().local);
        let takes_part = image.bucket().is_some() && image.is_active(local) && !is_restoring(&image);
        if !(self.config.copy && takes_part) {
            return handover.await;
        }
        self.points.stop.has_begun.store(true, Ordering::SeqCst);
        if image.brokers().count() > 1 {
            sleep(TOGETHER).await;
        }
        let within = |timeout_ms| MakePointRequest {
            timeout_ms,
            accepted_loss: 0,
        };
        let deadline = Instant::now() + Duration::from_millis(FIRST_MS.into());
        let mut made = requests::make(self, Step::MakeAtStop, within(FIRST_MS), ATTEMPTS).await;
        // A bucket that was too slow would only delay the stop again.
        let is_over = self.is_closed() || Instant::now() >= deadline;
        handover.await;
        if !is_over {
            if self.image().partitions_led_by(local).next().is_some() {
                // No other broker will upload what this one still acknowledges.
                self.points.stop.close();
            }
            // Only this point has the records that were acknowledged during the first one.
            made = requests::make(self, Step::MakeAtStop, within(SECOND_MS), ATTEMPTS).await;
        }
        let time = (made.time_ms != 0).then(|| RestoreChoice::time_text(TimestampMs(made.time_ms)));
        if made.failure.is_empty() {
            tracing::info!(time, "the stop has a complete restore point");
        } else {
            tracing::warn!(
                reason = made.failure,
                incomplete_point = time,
                effect = "a restore may lack the newest records",
                hint = "keep the disks, or give klamm.bucket.restore the exact time of an incomplete point",
                "the stop doesn't end with a complete restore point"
            );
        }
    }
}
