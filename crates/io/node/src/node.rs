//! A running node.

use std::sync::{Arc, OnceLock};

use broker::whenever_closed;
use config::ServerConfig;
use controller::Controller;
use controller::raft::{ControlRuntime, MetadataQuorum, RaftThreads, VoterAddress};
use login::NodeSecurity;
use rpc::{PeerIdentity, Plane};
use tokio::time::sleep;

use crate::addresses::voters;
use crate::broker_role::BrokerRole;
use crate::clock::{ClusterClock, Comparison};
use crate::environment::{NodeEnvironment, NodeThreads};
use crate::error::{NodeError, NodeFault};
use crate::ports::Ports;
use crate::prober::Prober;
use crate::{controller_role, directories};

/// A running node: a broker, a controller, or both.
#[derive(Debug)]
pub struct Node<P: Ports> {
    ports: Arc<P>,
    security: Arc<NodeSecurity>,
    controller: Option<Arc<Controller>>,
    voters: Vec<VoterAddress>,
    broker: Option<BrokerRole<P>>,
    /// Runs the session and the probes of a node without a quorum member.
    control: ControlRuntime,
}

impl<P: Ports> Node<P> {
    /// Starts the roles that the configuration names, the controller first. Returns once the broker is registered.
    ///
    /// # Errors
    /// When a directory or a listener can't be used, or no controller registers the broker in time.
    pub async fn start(
        config: Arc<ServerConfig>,
        mut environment: NodeEnvironment,
        ports: Arc<P>,
    ) -> Result<Self, NodeError> {
        let clock = ClusterClock::new(config.node_id, environment.clock);
        environment.clock = Arc::clone(&clock) as _;
        environment.security.follow_clock(&environment.clock);
        let files = environment.file_system.as_ref();
        let named = directories::checked_cluster(&config, files)?;
        let known = config.cluster_id.clone().or_else(|| named.id().cloned());
        let identity = PeerIdentity::new(config.node_id, known).with_release(environment.release.clone());
        let identity = identity.with_certificates(environment.security.clone());
        let threads = match environment.threads {
            NodeThreads::Own if !config.roles.controller => RaftThreads::Own,
            _ => RaftThreads::Current,
        };
        let mut node = Self {
            ports,
            security: Arc::clone(&environment.security),
            controller: None,
            voters: voters(&config),
            broker: None,
            control: ControlRuntime::start(threads, "session").map_err(NodeError::Thread)?,
        };
        if config.roles.controller {
            let started = controller_role::start(&config, &environment, &node.ports, &identity, named, &clock).await?;
            node.controller = Some(started);
        }
        let (network, controller) = (Arc::clone(&environment.network), node.controller.clone());
        Comparison::start(clock, Arc::clone(&config), network, identity.clone(), controller);
        let quorum = node.controller.as_deref().map(Controller::quorum);
        // The broker's session and the probes have a runtime apart from the clients', so that client load can't delay them.
        let session_runtime = quorum.map_or_else(|| node.control.handle().clone(), MetadataQuorum::runtime);
        session_runtime.spawn(identity.delays().clone().measure(Plane::Control));
        let opened = Arc::new(OnceLock::new());
        let prober = Prober {
            network: Arc::clone(&environment.network),
            identity: identity.clone(),
            configured_voters: node.voters.clone(),
            controller: node.controller.clone(),
            broker: Arc::clone(&opened),
        };
        session_runtime.spawn(prober.run());
        if config.roles.broker {
            let broker =
                BrokerRole::start(&config, &environment, node.ports.as_ref(), &identity, session_runtime).await?;
            tokio::spawn(identity.delays().clone().measure(Plane::Data));
            let _ = opened.set(Arc::clone(broker.broker.context()));
            if let Some(quorum) = quorum {
                let (quorum, session) = (quorum.clone(), broker.session.clone());
                // When the broker's connection to the active controller closes, that controller may have died. Tell
                // this node's Raft member at once, so that it needn't wait for a missed heartbeat.
                tokio::spawn(whenever_closed(session, move || {
                    let quorum = quorum.clone();
                    async move { quorum.suspect_leader().await }
                }));
            }
            let broker = &*node.broker.insert(broker);
            let patience = config.sessions.initial_registration_timeout;
            let overdue = async {
                // Beside a bucket, a blank quorum may wait for the store or for the operator, and says why (RESTORE-5).
                if let Some(quorum) = quorum.filter(|_| config.bucket.is_some()) {
                    let _ = quorum
                        .images()
                        .wait_for(|applied| applied.image.cluster_id().is_some())
                        .await;
                }
                sleep(patience).await;
                if broker.session.borrow().has_met_old_level {
                    std::future::pending::<()>().await;
                }
            };
            tokio::select! {
                fault = fault(quorum, Some(broker)) => return Err(fault.into()),
                registered = broker.registered(&identity) => registered?,
                () = overdue => return Err(NodeError::NotRegistered(patience)),
            }
        }
        Ok(node)
    }

    /// Waits for a fault that is fatal for this node. The caller must end the process when this returns.
    pub async fn fault(&self) -> NodeFault {
        let quorum = self.controller.as_deref().map(Controller::quorum);
        let of_roles = fault(quorum, self.broker.as_ref());
        // Only a controller-only node checks here that its Klamm release is compatible with the cluster. For a broker,
        // the controller checks this when the broker registers.
        let (Some(controller), None) = (&self.controller, &self.broker) else {
            return of_roles.await;
        };
        tokio::select! {
            fault = of_roles => fault,
            Err(mismatch) = controller.check_own_release(&self.voters) => NodeFault::Release(mismatch.to_string()),
        }
    }

    /// Shuts down cleanly. The broker first hands over its leaderships, and then closes its listeners and logs. The
    /// node's quorum member stops last.
    ///
    /// # Errors
    /// When no log directory could be closed.
    pub async fn stop(self) -> Result<(), NodeError> {
        self.security.audit.prepare_close();
        if let Some(broker) = self.broker {
            broker.stop(&self.ports).await?;
        }
        self.security.audit.close().await;
        if let Some(quorum) = self.controller.as_deref().map(Controller::quorum) {
            quorum.resign().await;
            quorum.shutdown().await;
        }
        tracing::info!("the node has stopped");
        Ok(())
    }
}

async fn fault<P: Ports>(quorum: Option<&MetadataQuorum>, broker: Option<&BrokerRole<P>>) -> NodeFault {
    let quorum = async {
        match quorum {
            Some(quorum) => quorum.fatal().await.into(),
            None => std::future::pending().await,
        }
    };
    let broker = async {
        match broker {
            Some(broker) => broker.fault().await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        fault = quorum => fault,
        fault = broker => fault,
    }
}
