//! The HTTP endpoints `/metrics`, `/healthz`, `/readyz` and `/safe-to-stop`. They respond from the start of the
//! process, so `/readyz` can report why a node isn't ready yet.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode, Uri};
use axum::response::IntoResponse;
use axum::routing::get;
use broker::BrokerContext;
use config::{MemoryShare, ServerConfig};
use controller::Controller;
use controller::raft::MetadataQuorum;
use http_server::{HttpListener, HttpMemory, Purpose};
use login::NodeSecurity;
use metadata::proto::FindingKind;
use metadata::{MetadataImage, StopPartition, StopRisks, StopVoter, risks_of_stopping};
use rpc::Certificates as _;
use rpc::proto::QuorumStatusReply;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};
use types::{BrokerId, Check};

use crate::metrics::{MetricsFormat, NodeMetrics, ScrapeOptions};

/// How long `/readyz` waits for the broker to apply new metadata. The wait keeps a brief lag from failing the readiness
/// check.
const CATCH_UP: Duration = Duration::from_millis(500);
/// How long an HTTP request waits for the active controller. The wait is short, so that the response reports quickly
/// that no controller is active.
const STATUS_WAIT: Duration = Duration::from_secs(2);
const OLD_LEVEL: &str = "the cluster's format level is too old for this release: see this node's log";
/// The maximum number of partitions that an HTTP response lists by name.
const NAMED: usize = 20;
const NOT_SEEN: &str = "by the ISRs and the quorum only: `klamm cluster safe-to-stop` also looks for damaged records, \
    silent brokers and other nodes' expired certificates";
const WITHOUT_KEYS: &str =
    "warning: the identity provider's keys don't load, so the node may refuse all OAuth tokens after a restart\n";
const STALE: &str = "this node's metadata lags behind the active controller's";

/// The state behind the endpoints. The broker and the controller are set when they start.
#[derive(Debug)]
pub(crate) struct NodeHealth {
    config: Arc<ServerConfig>,
    broker: OnceLock<Arc<BrokerContext>>,
    controller: OnceLock<Arc<Controller>>,
    /// A node that is only a controller has no findings, so its metric needs this.
    is_cpu_scarce: AtomicBool,
    has_started: AtomicBool,
    security: Arc<NodeSecurity>,
    /// The state that the metrics keep between scrapes. A scrape holds this lock throughout, so concurrent scrapes run
    /// one at a time and occupy only one core.
    metrics: Arc<Mutex<NodeMetrics>>,
    /// The memory of all the node's HTTP ports.
    pub(crate) memory: HttpMemory,
    /// Its size, which follows the broker's shares.
    memory_bytes: Arc<AtomicUsize>,
}

impl NodeHealth {
    pub(crate) fn new(config: Arc<ServerConfig>, security: Arc<NodeSecurity>) -> Arc<Self> {
        let size = Arc::new(AtomicUsize::new(config.memory.bytes_for(MemoryShare::Http)));
        Arc::new(Self {
            memory_bytes: Arc::clone(&size),
            memory: HttpMemory::of_node(move || size.load(Ordering::Relaxed)),
            config,
            broker: OnceLock::new(),
            controller: OnceLock::new(),
            is_cpu_scarce: AtomicBool::new(false),
            has_started: AtomicBool::new(false),
            metrics: Arc::new(Mutex::new(NodeMetrics::new(security.metrics.clone()))),
            security,
        })
    }

    /// Sets the broker, once it has opened its logs.
    pub(crate) fn set_broker(&self, broker: Arc<BrokerContext>) {
        let (limit, size) = (&broker.shared.budgets.limit, Arc::clone(&self.memory_bytes));
        limit.follow(move |shares| size.store(shares.bytes_for(MemoryShare::Http), Ordering::Relaxed));
        let _ = self.broker.set(broker);
    }

    pub(crate) fn broker(&self) -> Option<&Arc<BrokerContext>> {
        self.broker.get()
    }

    /// Notes the end of the start. Before it, a stop signal ends the process without a clean shutdown.
    pub(crate) fn set_started(&self) {
        self.has_started.store(true, Ordering::Release);
    }

    pub(crate) fn set_cpu_scarce(&self, is_scarce: bool) {
        self.is_cpu_scarce.store(is_scarce, Ordering::Relaxed);
    }

    /// Sets the controller, once it has started.
    pub(crate) fn set_controller(&self, controller: Arc<Controller>) {
        let _ = self.controller.set(controller);
    }

    /// How many partitions a response lists by name.
    fn most_named(&self) -> usize {
        if shows_names(&self.config) { NAMED } else { 0 }
    }

    /// Whether one of the node's roles still opens and recovers its logs.
    pub(crate) fn is_opening_logs(&self) -> bool {
        let roles = &self.config.roles;
        (roles.broker && self.broker.get().is_none()) || (roles.controller && self.controller.get().is_none())
    }

    /// The reasons why the node isn't ready. Empty if it is.
    pub(crate) async fn not_ready(&self) -> Vec<String> {
        let mut reasons = Vec::new();
        if self.config.roles.broker {
            match self.broker.get() {
                None => reasons.push("starting: the log directories are being opened".to_owned()),
                Some(broker) => self.broker_not_ready(broker, &mut reasons).await,
            }
        }
        if self.config.roles.controller {
            match self.controller.get().map(|controller| controller.quorum()) {
                None => reasons.push("starting: the metadata log is being opened".to_owned()),
                Some(quorum) => {
                    controller_not_ready(quorum, &mut reasons);
                    reasons.extend(controller_behind(quorum).await);
                }
            }
        }
        if reasons.is_empty() && !self.has_started.load(Ordering::Acquire) {
            reasons.push("starting: the registration is being stored".to_owned());
        }
        reasons
    }

    /// Adds to `reasons` why the broker isn't ready. A broker is ready if it is unfenced and the controller answers its
    /// heartbeats. It must also have applied the metadata up to the offset in the last heartbeat response.
    async fn broker_not_ready(&self, broker: &BrokerContext, reasons: &mut Vec<String>) {
        let session = broker.session.borrow().clone();
        if let Some(code) = session.rejected {
            reasons.push(format!("rejected by the controller: {code}"));
        } else if session.broker_epoch.is_none() && session.has_met_old_level {
            reasons.push(OLD_LEVEL.to_owned());
        } else if session.broker_epoch.is_none() {
            reasons.push("not registered with a controller yet".to_owned());
        } else if !session.open {
            reasons.push("no session with an active controller".to_owned());
        } else if session
            .answered
            .is_none_or(|at| at.elapsed() >= self.config.sessions.session_timeout)
        {
            reasons.push("the controller doesn't answer heartbeats".to_owned());
        } else if !session.unfenced {
            reasons.push("fenced: the controller has not unfenced this broker yet".to_owned());
        }
        if !reasons.is_empty() {
            return;
        }
        let mut applied = broker.publisher.subscribe();
        let caught_up = applied.wait_for(|applied| *applied >= session.metadata_offset);
        if timeout(CATCH_UP, caught_up).await.is_err() {
            let here = broker.publisher.applied();
            reasons.push(format!(
                "metadata lags: applied offset {here} of {}",
                session.metadata_offset
            ));
        }
        let image = broker.shared.image.load();
        if image
            .broker(broker.shared.local)
            .is_some_and(|own| own.in_controlled_shutdown)
        {
            reasons.push("stopping: its leaderships are being moved".to_owned());
        }
    }

    /// Checks whether stopping this node would put a partition below its min ISR, or leave the quorum without a
    /// majority (STOP-1).
    async fn risks(&self) -> Result<StopRisks, String> {
        let (image, status) = match (self.broker.get(), self.controller.get()) {
            (Some(broker), _) => {
                let status = caught_up(broker).await?;
                (broker.shared.image.load_full(), status)
            }
            (None, Some(controller)) => {
                let status = controller.ask_active(STATUS_WAIT).await?;
                let image = Arc::clone(&controller.quorum().images().borrow().image);
                if self.config.roles.broker && Some(image.offset().0) < status.metadata_offset {
                    return Err(STALE.to_owned());
                }
                (image, status)
            }
            (None, None) => return Err("the node is starting".to_owned()),
        };
        Ok(self.judge(&image, &status))
    }

    fn judge(&self, image: &MetadataImage, status: &QuorumStatusReply) -> StopRisks {
        let partitions = image.topics().flat_map(|topic| {
            let min_isr = image.min_insync_replicas(&topic.name);
            topic.partitions().map(move |(index, partition)| StopPartition {
                topic: topic.name.as_str(),
                partition: index.0,
                isr: &partition.isr,
                min_isr: min_isr.value(partition.replication_factor()),
            })
        });
        let voters: Vec<StopVoter> = status
            .voters
            .iter()
            .map(|voter| {
                let (heard, caught_up) = (voter.last_fetch_ms_ago, voter.last_caught_up_ms_ago);
                StopVoter::seen(BrokerId(voter.node_id), Some(heard), Some(caught_up))
            })
            .collect();
        risks_of_stopping(self.config.node_id, partitions, &voters)
    }
}

/// Whether responses may name topics, groups, users and clients. A secured node hides them on a port that nobody has asked for.
fn shows_names(config: &ServerConfig) -> bool {
    let mut protocols = config
        .listeners
        .broker
        .iter()
        .chain(&config.listeners.controller)
        .map(|it| it.protocol);
    let is_secured = config.security.authorizer.is_some() || protocols.any(|it| it.has_sasl() || it.has_tls());
    !(is_secured && config.is_http_listener_implied)
}

/// The active controller's status, once the broker's ISRs are as new.
async fn caught_up(broker: &BrokerContext) -> Result<QuorumStatusReply, String> {
    let status = broker.controllers.quorum_status(STATUS_WAIT).await;
    let status = status.map_err(|error| error.to_string())?;
    let is_current = broker.catches_up_with(&status).await;
    is_current.then_some(status).ok_or_else(|| STALE.to_owned())
}

/// Returns a message with the number of this broker's replicas that aren't in their ISR, and the names of the first
/// `most_named`. Replicas that a reassignment is still adding are skipped, so that one reassignment can't make all brokers
/// unready.
fn out_of_sync(image: &MetadataImage, local: BrokerId, most_named: usize) -> Option<String> {
    let mut lagging = image.partitions_of(local).filter_map(|id| {
        let topic = image.topic_by_id(id.topic_id)?;
        let partition = topic.partition(id.partition)?;
        (!partition.isr.contains(&local) && !partition.adding.contains(&local)).then_some((&topic.name, id.partition))
    });
    let named: Vec<String> = lagging
        .by_ref()
        .take(most_named)
        .map(|(topic, index)| format!("{topic}-{index}"))
        .collect();
    let count = named.len() + lagging.count();
    (count > 0).then(|| format!("replicas outside their ISR ({count}): {}", named.join(", ")))
}

fn controller_not_ready(quorum: &MetadataQuorum, reasons: &mut Vec<String>) {
    let leadership = quorum.leadership().borrow().clone();
    let own = quorum.node_id();
    match leadership.leader {
        Some((leader, _)) if leader == own && !leadership.active => {
            reasons.push("leads the metadata quorum, but no majority answers".to_owned());
        }
        Some((leader, _))
            if leader != own && quorum.last_contact(leader).is_none_or(|silence| silence > STATUS_WAIT) =>
        {
            reasons.push(format!("no contact with the quorum's leader, node {leader}"));
        }
        Some(_) => {}
        None => reasons.push("the metadata quorum has no leader".to_owned()),
    }
    if quorum.images().borrow().image.has_old_level() && !reasons.iter().any(|reason| reason == OLD_LEVEL) {
        reasons.push(OLD_LEVEL.to_owned());
    }
    reasons.extend(quorum.waiting_for());
}

/// Returns why the controller isn't ready, if it hasn't applied all committed metadata yet. Such a controller can't
/// take over from the active controller.
async fn controller_behind(quorum: &MetadataQuorum) -> Option<String> {
    let committed = quorum.committed_elsewhere();
    let caught_up = async {
        while quorum.status().applied_index < committed {
            sleep(CATCH_UP / 10).await;
        }
    };
    let behind = timeout(CATCH_UP, caught_up).await.is_err();
    behind.then(|| {
        let applied = quorum.status().applied_index;
        format!("the controller lags: applied metadata log entry {applied} of {committed}")
    })
}

/// Serves the endpoints until the runtime ends.
pub(crate) fn serve(listener: HttpListener, health: Arc<NodeHealth>) {
    let app = Router::new()
        .route("/metrics", get(metrics))
        .route("/healthz", get(|| async { "ok\n" }))
        .route("/readyz", get(ready))
        .route("/safe-to-stop", get(safe_to_stop))
        .with_state(health);
    tokio::spawn(listener.serve(app));
}

async fn metrics(State(health): State<Arc<NodeHealth>>, uri: Uri, headers: HeaderMap) -> impl IntoResponse {
    let accepted = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let format = MetricsFormat::preferred(&accepted.collect::<Vec<_>>().join(","));
    let options = match ScrapeOptions::parse(uri.query().unwrap_or_default()) {
        Ok(options) => options.with_names(shows_names(&health.config)),
        Err(error) => return (StatusCode::BAD_REQUEST, error).into_response(),
    };
    let mut metrics = Arc::clone(&health.metrics).lock_owned().await;
    let room = health.memory.room(Purpose::Work);
    loop {
        let (health, options, own_room) = (Arc::clone(&health), options.clone(), room.clone());
        // The metrics can be megabytes of text, so they are encoded on a blocking thread, where they delay no requests.
        let encoded = tokio::task::spawn_blocking(move || {
            let text = metrics.scrape(
                &health.config,
                health.broker.get(),
                health.controller.get(),
                health.is_cpu_scarce.load(Ordering::Relaxed),
                options,
                &own_room,
            );
            (text.map(|text| format.convert(text)), metrics)
        });
        metrics = match encoded.await {
            Ok((Ok(text), _)) => {
                room.set(text.len());
                return ([(CONTENT_TYPE, format.content_type())], room.attach(Bytes::from(text))).into_response();
            }
            Ok((Err(_), metrics)) if room.refused_bytes() > 0 => metrics,
            _ => return StatusCode::INTERNAL_SERVER_ERROR.into_response(),
        };
        if let Err(shortage) = room.wait_for_refused().await {
            let text = format!("{shortage} /metrics?partitions=none needs less.\n");
            return (StatusCode::SERVICE_UNAVAILABLE, text).into_response();
        }
    }
}

async fn ready(State(health): State<Arc<NodeHealth>>, uri: Uri) -> impl IntoResponse {
    let mut reasons = health.not_ready().await;
    let mut parameters = uri.query().unwrap_or_default().split('&');
    // Accept both `in-sync` and `in-sync=`, because some HTTP clients add `=` to a parameter without a value.
    let in_sync = parameters.any(|parameter| parameter.split('=').next() == Some("in-sync"));
    // A failed login alone leaves the node ready, or one wrong peer would make all other nodes unready. It counts once
    // it may keep a replica out of its ISR.
    let failed = health.security.failed_logins.lines(Instant::now());
    if (in_sync || !failed.is_empty())
        && let Some(broker) = health.broker.get()
    {
        if in_sync && reasons.is_empty() {
            let mut check = Check::default();
            check.look("the ISRs", caught_up(broker).await);
            reasons.extend(check.unchecked().iter().map(ToString::to_string));
        }
        reasons.extend(out_of_sync(
            &broker.shared.image.load(),
            broker.shared.local,
            health.most_named(),
        ));
    }
    let failed: String = failed
        .iter()
        .map(|line| format!("failed to log in to the node at {line}\n"))
        .collect();
    if reasons.is_empty() {
        (StatusCode::OK, format!("ready\n{failed}"))
    } else {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("not ready: {}\n{failed}", reasons.join("; ")),
        )
    }
}

async fn safe_to_stop(State(health): State<Arc<NodeHealth>>) -> impl IntoResponse {
    let findings = health.security.findings();
    let found = |kind: FindingKind| findings.iter().find(|it| it.kind() == kind);
    if let Some(refused) = found(FindingKind::CertificateRefused) {
        let text = format!("not safe to stop: the node couldn't join again: {}\n", refused.reason);
        return (StatusCode::SERVICE_UNAVAILABLE, text);
    }
    let mut check = Check::default();
    if let Some(risks) = check.look("the ISRs and the metadata quorum", health.risks().await) {
        explain(&risks, health.most_named(), &mut check);
    }
    let warning = found(FindingKind::IdentityProviderFails).map_or("", |_| WITHOUT_KEYS);
    match check.faults() {
        _ if check.is_yes() => (StatusCode::OK, format!("safe to stop\n{NOT_SEEN}\n{warning}")),
        [] => (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("not safe to stop: {check}\n{warning}"),
        ),
        faults => (
            StatusCode::SERVICE_UNAVAILABLE,
            format!("not safe to stop:\n{}\n{warning}", faults.join("\n")),
        ),
    }
}

/// Notes the reasons why the node must not stop.
fn explain(risks: &StopRisks, most_named: usize, check: &mut Check) {
    if let Some(quorum) = risks.quorum {
        check.fail(format!(
            "the metadata quorum would lose its majority: {} caught-up voters would be left, {} are needed",
            quorum.left, quorum.needed
        ));
    }
    for risk in risks.partitions.iter().take(most_named) {
        check.fail(format!(
            "{} would have {} in-sync replicas, min.insync.replicas is {}",
            risk.name, risk.left, risk.min_isr
        ));
    }
    let more = risks.partitions.len().saturating_sub(most_named);
    if more > 0 {
        let which = if most_named > 0 { "more " } else { "" };
        check.fail(format!("{more} {which}partitions would have too few in-sync replicas"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Settings, SettingsSource};

    #[test]
    fn the_images_default_port_of_a_secured_node_has_no_metric_with_names() {
        let has_names = |extra: &[(&str, &str)]| {
            let node = [
                ("KLAMM_DEFAULT_HTTP_LISTENER", "127.0.0.1:9644"),
                ("KAFKA_PROCESS_ROLES", "broker"),
                ("KAFKA_NODE_ID", "1"),
                ("KAFKA_LOG_DIRS", "/data"),
                ("KAFKA_CONTROLLER_QUORUM_VOTERS", "2@c:1"),
                ("KAFKA_CONTROLLER_LISTENER_NAMES", "C"),
                ("KAFKA_SUPER_USERS", "User:ANONYMOUS"),
            ];
            let variables = node
                .iter()
                .chain(extra)
                .map(|&(name, value)| (name.to_owned(), value.to_owned()));
            let config = Settings::read(&SettingsSource::default(), variables).config.unwrap();
            let options = ScrapeOptions::default().with_names(shows_names(&config));
            let mut metrics = NodeMetrics::new(login::LoginMetrics::default());
            let room = HttpMemory::fixed(1 << 20).room(Purpose::Work);
            let text = metrics.scrape(&config, None, None, false, options, &room).unwrap();
            assert!(text.contains("underreplicatedpartitions"));
            text.contains("kafka_consumergroup_lag")
        };
        let authorizer = (
            "KAFKA_AUTHORIZER_CLASS_NAME",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        );
        assert!(has_names(&[]) && !has_names(&[authorizer]));
        assert!(has_names(&[authorizer, ("KLAMM_HTTP_LISTENER", "127.0.0.1:9644")]));
    }
}
