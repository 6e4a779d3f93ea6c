//! The active controller's background work. After its election, the controller writes the first records if the cluster
//! is new, and probes the brokers that haven't connected to it yet. It also runs preferred leader elections
//! periodically.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use auditing::Collector;
use config::QuotaConfig;
use metadata::control::{ConfigRules, ControlDefaults};
use metadata::levels::Level;
use metadata::proto::control_request::Request;
use metadata::proto::{BootstrapRequest, FeatureLevel, NewGenerationRequest};
use tokio::time::Instant;
use types::{BrokerId, Clock};

use crate::first_users::FirstUsers;
use crate::service::Controller;

/// Settings of a controller.
pub struct ControllerConfig {
    /// `broker.session.timeout.ms`.
    pub session_timeout: Duration,
    /// `broker.heartbeat.interval.ms`, at most 250 ms and at most an eighth of the session timeout.
    pub heartbeat_interval: Duration,
    /// `klamm.slow.round.trip.ms`.
    pub slow_round_trip: Duration,
    /// This node's `inter.broker.listener.name`. It stands in where a registration that release 0.1 has stored lacks it.
    pub inter_broker_listener: String,
    /// Cluster defaults from the static configuration, such as `num.partitions`.
    pub defaults: ControlDefaults,
    /// Validates topic and broker configurations.
    pub config_rules: Arc<dyn ConfigRules + Send + Sync>,
    /// Interval of preferred leader elections. `None` with `auto.leader.rebalance.enable=false`.
    pub rebalance_interval: Option<Duration>,
    /// The sampling windows of the `controller_mutation_rate` quota (`controller.quota.window.num` and
    /// `.size.seconds`).
    pub mutation_windows: QuotaConfig,
    /// The SCRAM users of a new cluster.
    pub first_users: FirstUsers,
    /// The features that a new cluster has below their highest level.
    pub first_features: Vec<FeatureLevel>,
    /// `delegation.token.expiry.check.interval.ms`, if delegation tokens are configured on this node.
    pub token_check_interval: Option<Duration>,
    /// The node's part of the audit trail.
    pub audit: Arc<Collector>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// Seed for random decisions, such as topic ids and replica placement.
    pub seed: u64,
}

impl fmt::Debug for ControllerConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ControllerConfig")
            .field("session_timeout", &self.session_timeout)
            .finish_non_exhaustive()
    }
}

/// Pause before a failed write of a new cluster's first records is retried.
const BOOTSTRAP_RETRY: Duration = Duration::from_millis(50);

impl Controller {
    /// Watches the quorum's leadership until the node stops. Starts the active controller's work whenever this node
    /// becomes active.
    pub(crate) async fn watch_leadership(self: Arc<Self>) {
        let mut leadership = self.quorum.leadership();
        let mut acting: Option<(u64, tokio::task::JoinHandle<()>)> = None;
        let mut before: Option<BrokerId> = None;
        loop {
            let current = leadership.borrow_and_update().clone();
            let other = current.leader.as_ref().map(|(leader, _)| *leader);
            before = other.filter(|leader| *leader != self.identity.node_id()).or(before);
            let term = current.active.then_some(current.term);
            if acting.as_ref().map(|(term, _)| *term) != term {
                if let Some((_, task)) = acting.take() {
                    task.abort();
                    self.sessions.end_all();
                    self.balancer.clear();
                    self.sizes.clear();
                }
                if let Some(term) = term {
                    tracing::info!(term, "this node is the active controller");
                    // Pass the previous active controller's node id to `act`. If that controller has stopped
                    // responding, the broker on the same node is probably dead, too.
                    let deposed = before.take();
                    acting = Some((term, tokio::spawn(Arc::clone(&self).act(term, deposed))));
                }
            }
            if leadership.changed().await.is_err() {
                return;
            }
        }
    }

    /// Acts as the active controller for one term. `before` is the previous active controller.
    async fn act(self: Arc<Self>, term: u64, before: Option<BrokerId>) {
        // The brokers get no session during this wait, so their timeouts begin after it.
        self.await_end_of_old_nodes().await;
        let heard = |node| Instant::now().checked_sub(self.quorum.last_contact(node)?);
        let deposed = before.and_then(|node| Some((node, heard(node)?)));
        self.sessions.begin_term(deposed);
        self.adopt_cluster().await;
        self.leave_originals_generation().await;
        self.restore().await;
        self.bootstrap().await;
        let image = self.image();
        for broker in image.brokers().filter(|broker| !broker.fenced) {
            // No broker has connected to this new controller yet. Probe each broker's port, and fence the broker if the
            // connection is refused.
            self.spawn_watch(broker.id, broker.epoch, term);
        }
        self.config.first_users.report_missing(&image);
        tokio::join!(
            biased;
            self.rebalance_leaders(),
            self.remove_expired_tokens(),
            self.forget_expired_topics(),
            self.grow_topics(),
            self.judge_sizes(),
            self.elect_uncleanly(),
            self.balance()
        );
    }

    /// Begins a new generation in the bucket if the cluster may be a clone. No broker is admitted until then, so a failed write
    /// is repeated.
    async fn leave_originals_generation(&self) {
        while self.quorum.may_be_clone() && self.image().bucket().is_some() {
            let written = self.submit(Request::NewGeneration(NewGenerationRequest {})).await;
            if written.is_ok_and(|response| response.error_code == 0) {
                tracing::warn!(
                    "the cluster has started from copied disks, so it begins a new generation in the bucket"
                );
                break;
            }
            tokio::time::sleep(BOOTSTRAP_RETRY).await;
        }
        self.quorum.on_own_generation();
    }

    /// Writes the first records of a new cluster. No broker can register without them, so a failed write is repeated.
    async fn bootstrap(&self) {
        while self.image().cluster_id().is_none() {
            if let Some(cluster_id) = self.quorum.status().cluster_id {
                let releases = self
                    .member_releases()
                    .await
                    .into_iter()
                    .filter_map(|member| member.release);
                let level = releases
                    .map(|release| release.newest_level)
                    .fold(self.identity.release().newest.0, u32::min)
                    .max(Level::OLDEST.0);
                let request = Request::Bootstrap(BootstrapRequest {
                    cluster_id: cluster_id.0,
                    level,
                    first_users: self.config.first_users.to_records(),
                    first_features: self.config.first_features.clone(),
                });
                match self.submit(request).await {
                    Ok(_) => return,
                    Err(failure) => {
                        tracing::info!(error = %failure, "failed to write the cluster's bootstrap records, retrying")
                    }
                }
            }
            tokio::time::sleep(BOOTSTRAP_RETRY).await;
        }
    }
}
