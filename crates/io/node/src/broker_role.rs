//! Starts the broker, and shuts it down cleanly.

use std::sync::Arc;
use std::time::Duration;

use broker::{Broker, BrokerEnvironment, SessionState};
use config::ServerConfig;
use rpc::{PeerAddress, PeerIdentity, Services};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::timeout;
use types::{BrokerId, ErrorCode};

use crate::addresses::{advertised_listeners, voters};
use crate::directories;
use crate::environment::NodeEnvironment;
use crate::error::{NodeError, NodeFault};
use crate::ports::Ports;
use crate::prober::BrokerProbes;

/// The timeout of a controlled shutdown. The broker keeps running while a follower may still catch up and become the
/// leader of one of its partitions. Without a timeout, a follower that never catches up would block the shutdown.
const CONTROLLED_SHUTDOWN: Duration = Duration::from_secs(20);
/// A controlled shutdown is abandoned after this time without an active controller, because only the active controller
/// can move leaderships.
const CONTROLLER_MISSING: Duration = Duration::from_secs(1);

/// A running broker and its listeners.
#[derive(Debug)]
pub(crate) struct BrokerRole<P: Ports> {
    pub(crate) broker: Broker,
    serving: P::Serving,
    pub(crate) session: watch::Receiver<SessionState>,
}

impl<P: Ports> BrokerRole<P> {
    /// Opens the logs, serves the listeners and begins to register with the controller. The session with the controller
    /// runs on `session_runtime`.
    pub(crate) async fn start(
        config: &Arc<ServerConfig>,
        environment: &NodeEnvironment,
        ports: &P,
        identity: &PeerIdentity,
        session_runtime: Handle,
    ) -> Result<Self, NodeError> {
        let bound = ports.bind(&config.listeners.broker).await.map_err(NodeError::Port)?;
        let controllers = voters(config);
        let controllers = controllers
            .iter()
            .map(|voter| PeerAddress::new(&voter.host, voter.port));
        let (broker, session) = Broker::open(BrokerEnvironment {
            config: Arc::clone(config),
            file_system: Arc::clone(&environment.file_system),
            network: Arc::clone(&environment.network),
            dialer: Arc::clone(&environment.dialer),
            bucket: environment.bucket.clone(),
            security: Arc::clone(&environment.security),
            identity: identity.clone(),
            clock: Arc::clone(&environment.clock),
            boot_id: environment.boot_id.clone(),
            pool: environment.threads.pool(),
            new_uuid: environment.entropy.ids(),
            controllers: controllers.collect(),
            advertised: advertised_listeners(config, &environment.host_name),
            inter_broker_listener: config.listeners.inter_broker.clone(),
        })
        .await
        .map_err(|error| directories::broker_error(config, error))?;
        // Nobody vouches for the broker before its first probes.
        broker.context().shared.witnesses.expect([config.node_id].into_iter());
        let services = Services {
            node: Some(config.node_id),
            replication: Some(broker.replication()),
            transactions: Some(broker.transactions()),
            shares: Some(broker.shares()),
            schemas: Some(Arc::clone(&broker.context().registry) as _),
            points: broker.points(),
            probes: Some(Arc::new(BrokerProbes {
                identity: identity.clone(),
                broker: Arc::clone(broker.context()),
            })),
            ..Services::default()
        };
        let serving = ports.serve_broker(bound, broker.context(), services);
        broker.start_mirrors();
        broker.start_tier();
        broker.start_load_reports();
        broker.start_event_reports();
        broker.start_audit();
        let state = session.state();
        session_runtime.spawn(session.run());
        Ok(Self {
            broker,
            serving,
            session: state,
        })
    }

    /// Waits until the controller has committed the registration, then stores the registration in each log directory.
    pub(crate) async fn registered(&self, identity: &PeerIdentity) -> Result<(), NodeError> {
        let mut session = self.session.clone();
        let epoch = session.wait_for(|state| state.broker_epoch.is_some()).await;
        let Ok(Some(epoch)) = epoch.map(|state| state.broker_epoch) else {
            // The controller has rejected the broker. This future never completes, and `fault` reports the reason.
            return std::future::pending().await;
        };
        let marked = self.broker.on_registered(epoch, identity.cluster_id()).await;
        marked.map_err(|error| directories::broker_error(&self.broker.context().config, error))
    }

    /// Waits for a fault that is fatal for the broker.
    pub(crate) async fn fault(&self) -> NodeFault {
        let (mut faults, mut session) = (self.broker.faults(), self.session.clone());
        tokio::select! {
            fault = faults.wait_for(Option::is_some) => match fault.as_deref() {
                Ok(Some(fault)) => NodeFault::Broker(fault.reason.clone()),
                _ => NodeFault::Broker("the broker stopped unexpectedly".to_owned()),
            },
            state = session.wait_for(|state| state.rejected.is_some()) => match state.as_deref() {
                Ok(state) => rejection(state, self.broker.context().shared.local),
                _ => NodeFault::Broker("the broker's controller session ended".to_owned()),
            },
        }
    }

    /// Shuts the broker down: moves its leaderships to other brokers, closes the listeners, and then closes the logs.
    pub(crate) async fn stop(mut self, ports: &P) -> Result<(), NodeError> {
        let (broker, session) = (&self.broker, &mut self.session);
        let handover = async move {
            broker.drain_queues().await;
            broker.begin_shutdown();
            if timeout(CONTROLLED_SHUTDOWN, leaderships_moved(session)).await != Ok(true) {
                tracing::warn!(
                    effect = "the broker stops, although it may still lead partitions",
                    "the controller didn't confirm the controlled shutdown"
                );
            }
        };
        broker.with_last_points(Box::pin(handover)).await;
        ports.stop(self.serving).await;
        self.broker.close().await?;
        Ok(())
    }
}

/// Waits until the controller has finished this broker's controlled shutdown. Returns false if there is no active
/// controller, for example because all nodes stop at once or the quorum is lost.
async fn leaderships_moved(session: &mut watch::Receiver<SessionState>) -> bool {
    loop {
        let state = session.borrow_and_update().clone();
        if state.may_stop || state.rejected.is_some() || state.broker_epoch.is_none() {
            return true;
        }
        let changed = session.changed();
        let wait = if state.open {
            CONTROLLED_SHUTDOWN
        } else {
            CONTROLLER_MISSING
        };
        match timeout(wait, changed).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) | Err(_) => return false,
        }
    }
}

fn rejection(state: &SessionState, node: BrokerId) -> NodeFault {
    let reason = state.rejection.as_deref().unwrap_or_default().to_owned();
    match state.rejected.unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::InconsistentClusterId => NodeFault::OtherCluster { reason },
        ErrorCode::OffsetOutOfRange => NodeFault::MetadataLost { reason },
        ErrorCode::UnsupportedVersion => NodeFault::Release(reason),
        code => NodeFault::Rejected { code, reason, node },
    }
}
