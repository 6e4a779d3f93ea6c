//! Takes the roles from nodes that the others can't reach, or that are slow.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use metadata::BrokerRegistration;
use reach::{BrokerState, FRESH, Marks, ROUND, Settings, Succession, Trouble};
use rpc::DialOutcome;
use tokio::time::{Instant, sleep, timeout};
use types::BrokerId;

use crate::service::Controller;

/// The interval at which the reports are judged.
const LOOK: Duration = Duration::from_millis(500);
/// The pause after a failed handover. No metadata changes during an attempt.
const HANDOVER_PAUSE: Duration = Duration::from_secs(10);

impl Controller {
    /// Runs until the node stops. Every controller follows the reports, and the active one acts.
    pub(crate) async fn judge_paths(self: Arc<Self>) {
        let (own, settings) = (self.identity.node_id(), self.path_settings());
        let (mut marks, mut succession) = (Marks::default(), Succession::default());
        let mut next_handover = Instant::now();
        loop {
            sleep(LOOK).await;
            let (now, image) = (self.paths.now(), self.image());
            let view = self.paths.survey.lock().view(&settings, now);
            self.note_troubles(view.troubles());
            let brokers = image.brokers().map(|broker| (broker.id, state_of(broker))).collect();
            let changes = marks.on_view(&view, &brokers, &settings, now);
            let voters = self.quorum.status().voters.iter().map(|voter| voter.node_id).collect();
            let successor = succession.on_view(&view, own, &voters, &settings, now);
            let successor = successor.filter(|_| !bugs::is_planted(bugs::Bug::UnreachableControllerStays));
            if self.active_term().is_none() {
                continue;
            }
            if let Some(successor) = successor.filter(|_| Instant::now() >= next_handover) {
                tracing::warn!(%successor, "handing over the role of the active controller: the nodes reach another voter better");
                if !self.quorum.hand_over(successor).await {
                    next_handover = Instant::now() + HANDOVER_PAUSE;
                }
            } else if self.grace_ends().is_some_and(|end| Instant::now() >= end) {
                let changed = changes.into_iter().filter_map(|id| image.broker(id));
                // A write that can't be committed must not hold up a handover.
                let _ = timeout(ROUND, join_all(changed.map(|broker| self.change_mark(broker)))).await;
            }
        }
    }

    /// Whether a broker's silence may be this controller's own fault: it reaches another voter, and it isn't the only
    /// such broker. Fencing them all would leave no ISR, so the fencing waits until the verdict is due.
    pub(crate) fn doubts_itself(&self, broker: BrokerId, overdue: Duration) -> bool {
        let verdict = FRESH + self.path_settings().patience(1) - ROUND;
        if overdue >= verdict || !self.paths.hears(broker) || self.quorum.status().voters.len() < 2 {
            return false;
        }
        let (image, own) = (self.image(), self.identity.node_id());
        let is_other = |other: &&Arc<BrokerRegistration>| !other.fenced && other.id != broker && other.id != own;
        let others = Vec::from_iter(image.brokers().filter(is_other).map(|other| other.id));
        let is_cut_off =
            |id: &BrokerId| self.paths.hears(*id) && !self.sessions.lives(*id, self.config.session_timeout / 2);
        others.is_empty() || others.iter().any(is_cut_off)
    }

    fn path_settings(&self) -> Settings {
        Settings {
            session_timeout: self.config.session_timeout,
            slow_round_trip: self.config.slow_round_trip,
        }
    }

    async fn change_mark(&self, broker: &BrokerRegistration) {
        if !broker.unreachable {
            tracing::warn!(
                broker = %broker.id,
                effect = "the broker leads only partitions that no other replica can lead",
                "marking a broker as unreachable: its paths to other brokers are broken or slow"
            );
            self.mark(broker, true).await;
        } else if self.dial_inter_broker(broker).await != DialOutcome::Refused {
            tracing::info!(broker = %broker.id, "a broker is reachable again, and may lead");
            self.mark(broker, false).await;
        }
    }

    fn note_troubles(&self, troubles: Vec<Trouble>) {
        let mut known = self.paths.troubles.lock();
        if self.active_term().is_some() {
            let is_new = |trouble: &&Trouble| known.iter().all(|old| old.subject != trouble.subject);
            for Trouble { problem, .. } in troubles.iter().filter(is_new) {
                tracing::warn!(problem, "the network between the nodes has a fault");
            }
        }
        *known = troubles;
    }
}

fn state_of(broker: &BrokerRegistration) -> BrokerState {
    BrokerState {
        epoch: broker.epoch,
        is_active: broker.is_active(),
        is_marked: broker.unreachable,
    }
}
