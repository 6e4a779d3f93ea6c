//! Runs a round of the balancer when the metadata or a load report has changed, or when a delay is over.

use std::time::Duration;

use metadata::MetadataImage;
use metadata::control::BalancerRound;
use metadata::proto::control_request::Request;
use metadata::proto::control_response::Response;
use metadata::proto::{BalanceStatus, BalancerStep, DrainedBroker};
use tokio::time::{Instant, sleep, sleep_until};
use types::{BrokerEpoch, BrokerId};

use super::BalancerTotals;
use crate::service::Controller;

/// The pause after a round, in which further changes gather.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The pause grows with the cost of a plan. It isn't measured, so that a simulation can be replayed.
const PAUSE_PER_PARTITION: Duration = Duration::from_micros(10);
/// The pause is this many times longer while nothing moves.
const RESTING_FACTOR: u32 = 10;
/// When a step is tried again that has changed nothing.
const RETRY: Duration = Duration::from_millis(500);
/// The interval at which old moves are removed from the metadata.
const FORGETTING: Duration = Duration::from_secs(3_600);

impl Controller {
    /// Balances the cluster while this controller is active.
    pub(crate) async fn balance(&self) {
        if bugs::is_planted(bugs::Bug::BalanceForgetsDrain) {
            let (image, drain) = (self.image(), metadata::balance::settings::BrokerMode::Drain);
            if image.brokers().any(|broker| image.broker_mode(broker.id) == drain) {
                return;
            }
        }
        tokio::join!(biased; self.run_rounds(), self.forget_old_moves());
    }

    async fn run_rounds(&self) {
        let (mut images, mut loads) = (self.quorum.images(), self.balancer.loads.subscribe());
        loop {
            images.mark_unchanged();
            loads.mark_unchanged();
            let (round, pause) = self.next_round();
            let due_in = round.due_in_ms.map(|ms| Duration::from_millis(ms.unsigned_abs()));
            let mut due = Instant::now() + due_in.map_or(FORGETTING, |due_in| due_in.min(FORGETTING));
            if let Some(step) = round.step {
                due = due.min(Instant::now() + RETRY);
                self.submit_balancer_step(step).await;
            }
            sleep(pause).await;
            tokio::select! {
                biased;
                changed = images.changed() => if changed.is_err() { return },
                _ = loads.changed(), if round.status.is_some() => {}
                () = sleep_until(due) => {}
            }
        }
    }

    /// Returns the round, and the pause after it.
    fn next_round(&self) -> (BalancerRound, Duration) {
        let image = self.image();
        self.balancer.note_dead_brokers(&image);
        let round = self.in_situation(&image, |situation| situation.round());
        self.note_status(round.status.as_ref().unwrap_or(&BalanceStatus::default()));
        let pause = pause_after(&round, &image);
        (round, pause)
    }

    fn note_status(&self, status: &BalanceStatus) {
        let now = BalancerTotals::of(status);
        let before = std::mem::replace(&mut *self.balancer.totals.lock(), now);
        if let Some(first) = status.stuck.first().filter(|_| before.stuck == 0) {
            tracing::warn!(
                replica_count = now.stuck,
                broker_id = first.broker_id,
                reason = first.reason,
                "replicas can't leave their broker"
            );
        }
        if before.running + before.planned > 0 && now.running + now.planned == 0 {
            tracing::info!("the balancer has no moves left");
        }
    }

    async fn submit_balancer_step(&self, mut step: BalancerStep) {
        step.removals.retain(|broker| self.has_stopped(broker));
        let reason = step.starts.first().map(|order| format!("{:?}", order.reason()));
        // After a failed write, the next round sees what was committed.
        let Ok(answer) = self.submit(Request::BalancerStep(step)).await else {
            return;
        };
        let Some(Response::BalancerStep(done)) = answer.response else {
            tracing::warn!(
                error = answer.error_message,
                "the controller refused a step of the balancer"
            );
            return;
        };
        if done.started > 0 {
            tracing::info!(partition_count = done.started, reason, "the balancer started moves");
        }
        if done.cancelled > 0 {
            tracing::info!(partition_count = done.cancelled, "the balancer cancelled moves");
        }
        for broker_id in done.removed_brokers {
            tracing::info!(broker_id, "unregistered a drained broker");
        }
    }

    /// A fenced broker may still run. It would register again without its mode, and be filled as a new one.
    fn has_stopped(&self, broker: &DrainedBroker) -> bool {
        let (id, timeout) = (BrokerId(broker.broker_id), self.config.session_timeout);
        !self.sessions.lives(id, timeout)
            && !self
                .sessions
                .may_be_unheard(id, BrokerEpoch(broker.broker_epoch), timeout)
    }

    async fn forget_old_moves(&self) {
        loop {
            if self.image().has_old_moves(self.config.clock.now()) {
                let step = BalancerStep {
                    forgets_old_moves: true,
                    ..BalancerStep::default()
                };
                self.submit_balancer_step(step).await;
            }
            sleep(FORGETTING).await;
        }
    }
}

fn pause_after(round: &BalancerRound, image: &MetadataImage) -> Duration {
    let factor = match &round.status {
        None => 0,
        Some(status) if status.running_total == 0 && round.step.is_none() => RESTING_FACTOR,
        Some(_) => 1,
    };
    let partitions = u32::try_from(image.partition_count()).unwrap_or(u32::MAX);
    (PAUSE_PER_PARTITION * partitions * factor).max(PAUSE_MIN)
}
