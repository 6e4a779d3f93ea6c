//! Answers in place of Strimzi's Java agent: `/v1/ready` for the pod's probe, `/v1/broker-state` for the operator.
//!
//! Unlike with `/readyz`, a node stays ready once it has started, and a mere controller needs no quorum. The operator
//! checks the ISRs and the quorum itself. It waits for each pod in turn, so it couldn't repair a lost majority otherwise.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result};
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use axum::routing::get;
use clap::Args;
use config::security::{ClientAuth, TlsConfig};
use config::{Endpoint, ServerConfig};
use http_server::{HttpListener, Reuse, SocketBudget};

use crate::http::NodeHealth;
use crate::listening::bind;

/// Each port has one client, which asks one question at a time.
const CONNECTIONS: usize = 4;

/// The agent's addresses. Only tests change them.
#[derive(Debug, Args)]
pub(crate) struct AgentPorts {
    /// Where the operator asks, with mutual TLS if the nodes use TLS.
    #[arg(long, hide = true, default_value = "0.0.0.0:8443")]
    strimzi_agent: SocketAddr,
    /// Where the readiness probe asks.
    #[arg(long, hide = true, default_value = "127.0.0.1:8080")]
    strimzi_probe: SocketAddr,
}

/// Kafka's `BrokerState`. The operator doesn't restart a node in recovery.
enum BrokerState {
    Starting = 1,
    Recovery = 2,
    Running = 3,
}

struct Agent {
    health: Arc<NodeHealth>,
    is_broker: bool,
    has_started: AtomicBool,
}

impl AgentPorts {
    /// Serves both ports until the runtime ends.
    pub(crate) async fn serve(&self, config: &ServerConfig, health: Arc<NodeHealth>) -> Result<()> {
        // These are the node's certificate and the cluster's authority, which has also signed the operator's.
        // If the resource turns off TLS between nodes, the operator asks without TLS.
        let stores = config.security.to_controllers.tls.clone().map(|stores| TlsConfig {
            client_auth: ClientAuth::Required,
            ..stores
        });
        let memory = health.memory.clone();
        let agent = Arc::new(Agent {
            health,
            is_broker: config.roles.broker,
            has_started: AtomicBool::new(false),
        });
        let app: Router = Router::new()
            .route("/v1/ready", get(ready))
            .route("/v1/broker-state", get(broker_state))
            .route("/v1/broker-state/", get(broker_state))
            .with_state(agent);
        let secured = stores.as_ref().map(tls::Server::new).transpose()?;
        for (address, tls) in [(self.strimzi_agent, secured), (self.strimzi_probe, None)] {
            let endpoint = Endpoint {
                host: address.ip().to_string(),
                port: address.port(),
            };
            let bound = bind(&endpoint, &config.listeners, config.network.listen_backlog).await;
            let listener = HttpListener {
                name: "Strimzi's agent",
                socket: bound.context("can't serve Strimzi's agent")?,
                budget: SocketBudget::new(CONNECTIONS, CONNECTIONS),
                tls,
                reuse: Reuse::Never,
                memory: memory.clone(),
            };
            tokio::spawn(listener.serve(app.clone()));
        }
        Ok(())
    }
}

impl Agent {
    /// What the node's start still waits for.
    async fn waits_for(&self) -> Vec<String> {
        if self.has_started.load(Ordering::Relaxed) || !(self.is_broker || self.health.is_opening_logs()) {
            return Vec::new();
        }
        let reasons = self.health.not_ready().await;
        self.has_started.fetch_or(reasons.is_empty(), Ordering::Relaxed);
        reasons
    }
}

async fn ready(State(agent): State<Arc<Agent>>) -> impl IntoResponse {
    let reasons = agent.waits_for().await;
    if reasons.is_empty() {
        (StatusCode::OK, "ready".to_owned())
    } else {
        (StatusCode::SERVICE_UNAVAILABLE, reasons.join("; "))
    }
}

async fn broker_state(State(agent): State<Arc<Agent>>) -> impl IntoResponse {
    let state = if agent.health.is_opening_logs() {
        BrokerState::Recovery
    } else if agent.waits_for().await.is_empty() {
        BrokerState::Running
    } else {
        BrokerState::Starting
    };
    let body = format!("{{\"brokerState\":{}}}", state as u8);
    ([(CONTENT_TYPE, "application/json")], body)
}
