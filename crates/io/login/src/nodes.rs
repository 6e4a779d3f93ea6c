//! Decides which peers may call the internal services. No byte of a refused peer reaches gRPC.
//!
//! - NODE-1: with an authorizer, the peer must be a super user or have `ClusterAction` on the cluster, for as long as
//!   it is connected. Until this node has metadata, only super users are admitted.
//! - NODE-2: on an SSL listener, the peer must present a trusted certificate, even with `ssl.client.auth=none`. On a
//!   listener with SASL, the peer's SASL login is enough.
//! - NODE-3: with `klamm.cluster.secret.required`, the peer must prove that it knows the cluster secret.
//! - NODE-4: gRPC has no re-authentication, so a connection ends with its OAuth token, and with a disconnection of its
//!   user. Where nodes log in with tokens, a super user's outlives its token: the cluster must not depend on the provider.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use access::{Action, Operation, Requester, Resource, StandardAuthorizer};
use rpc::Permission;
use sasl::scram::ScramCredential;
use thiserror::Error;
use tls::Stream;
use tls::panics::contain;
use tokio::time::{Instant, sleep, timeout};

use crate::credentials::Images;
use crate::failure::Failure;
use crate::listener::Authenticated;
use crate::{NodeSecurity, greeting};

/// The first byte of an HTTP/2 connection. A Kafka request that began with it would be larger than 1 GB.
const HTTP2: u8 = b'P';
/// The delay before a node is refused. It slows down retries and attempts to guess the cluster secret.
const REFUSAL_DELAY: Duration = Duration::from_millis(100);

/// The proofs that a peer must give before it may call this node's internal services.
#[derive(Debug, Default)]
pub(crate) struct NodeRules {
    pub(crate) authorizer: Option<Arc<StandardAuthorizer>>,
    pub(crate) secret: Option<ScramCredential>,
    pub(crate) requires_secret: bool,
}

#[derive(Debug, Error)]
enum NodeRefusal {
    #[error("User:{0} has no ClusterAction on the cluster; add the principals of all nodes to super.users")]
    NotAllowed(String),
    #[error("the caller presented no node certificate")]
    NoCertificate,
    #[error(transparent)]
    Certificate(tls::HandshakeError),
    #[error("the connecting node has no klamm.cluster.secret, but the node that it connects to requires it")]
    NoSecret,
    #[error("the nodes have different values of klamm.cluster.secret")]
    WrongSecret,
}

/// Whether the first byte after the login begins another node's call rather than a Kafka request.
#[must_use]
pub fn begins_like_a_node(first_byte: u8) -> bool {
    first_byte == HTTP2 || first_byte == greeting::MAGIC[0]
}

impl NodeSecurity {
    /// Admits a peer to the internal services. Returns the connection, and a callback that checks later whether the
    /// peer is still permitted. Returns `None` if the peer isn't admitted.
    pub async fn admit_node(
        &self,
        mut peer: Authenticated,
        listener: &str,
        address: SocketAddr,
        images: &Images,
    ) -> Option<(Stream, Option<Permission>)> {
        let judging = contain(self.rules.judge(&mut peer, address.ip(), images));
        if let Err(refusal) = timeout(greeting::DEADLINE, judging).await.ok()?.ok()?? {
            self.metrics.count_login(listener, "node", "failure");
            tracing::info!(%address, %listener, reason = refusal.to_string(),
                "refused an inter-node connection");
            return None;
        }
        let token_groups = peer.token_groups();
        let Authenticated {
            stream,
            principal,
            session,
            stores,
            ..
        } = peer;
        let authorizer = self
            .rules
            .authorizer
            .clone()
            .filter(|authorizer| !authorizer.is_super_user(&principal));
        // A node stays connected when the nodes' SCRAM credential changes, so that an accident doesn't stop the cluster.
        // It can't log in with another password before its restart.
        let session = session.filter(|session| session.scram.is_none() || !session.is_of_configured_user());
        if authorizer.is_none() && session.is_none() && stores.is_none() {
            return Some((stream, None));
        }
        let token_ends_at = session.as_ref().and_then(|session| {
            let may_be_node = session.listener.has_nodes_with_tokens && authorizer.is_none();
            session.token_ends_at.filter(|_| !may_be_node)
        });
        let (images, last_disconnection_ms) = (Arc::clone(images), images().disconnected_at_ms(&principal.name));
        let holds = move || {
            let requester = Requester {
                principal: &principal,
                token_groups: &token_groups,
                host: address.ip(),
            };
            stores.as_ref().is_none_or(|stores| !stores.is_outdated())
                && session.as_ref().is_none_or(|session| !session.is_revoked())
                && token_ends_at.is_none_or(|at| Instant::now() < at)
                && images().disconnected_at_ms(&principal.name) <= last_disconnection_ms
                && has_cluster_action(authorizer.as_deref(), requester, &images)
        };
        Some((stream, Some(Box::new(holds))))
    }
}

impl NodeRules {
    /// Decides whether the peer is admitted as a node. `None` if the connection ends first, or the peer isn't a node.
    async fn judge(&self, peer: &mut Authenticated, host: IpAddr, images: &Images) -> Option<Result<(), NodeRefusal>> {
        let greets = peer.stream.peek_byte().await.ok()?? != HTTP2;
        let signature = if greets {
            greeting::receive(&mut peer.stream, self.secret.as_ref()).await
        } else {
            Ok(None)
        };
        let verdict = match signature {
            Ok(None) if self.requires_secret => Err(NodeRefusal::NoSecret),
            Ok(signature) => self.check_identity(peer, host, images).map(|()| signature),
            Err(Failure::Sasl(_)) => Err(NodeRefusal::WrongSecret),
            Err(_) => return None,
        };
        if verdict.is_err() {
            sleep(REFUSAL_DELAY).await;
        }
        if greets {
            // A write error is ignored. If the peer was admitted, gRPC notices the broken connection. If it was
            // refused, the refusal must still be logged.
            let _ = greeting::answer(&mut peer.stream, &verdict).await;
        }
        Some(verdict.map(drop))
    }

    fn check_identity(&self, peer: &Authenticated, host: IpAddr, images: &Images) -> Result<(), NodeRefusal> {
        if let (Some(Err(why)), None) = (&peer.node_certificate, &peer.session) {
            return Err(why.clone().map_or(NodeRefusal::NoCertificate, NodeRefusal::Certificate));
        }
        if !peer.has_cluster_action(self.authorizer.as_deref(), host, images) {
            return Err(NodeRefusal::NotAllowed(peer.principal.name.clone()));
        }
        Ok(())
    }
}

impl Authenticated {
    pub(crate) fn has_cluster_action(
        &self,
        authorizer: Option<&StandardAuthorizer>,
        host: IpAddr,
        images: &Images,
    ) -> bool {
        let requester = Requester {
            principal: &self.principal,
            token_groups: &self.token_groups(),
            host,
        };
        has_cluster_action(authorizer, requester, images)
    }
}

/// Whether the peer is a super user or has `ClusterAction` (NODE-1). Always true without an authorizer.
fn has_cluster_action(authorizer: Option<&StandardAuthorizer>, requester: Requester<'_>, images: &Images) -> bool {
    let Some(authorizer) = authorizer.filter(|authorizer| !authorizer.is_super_user(requester.principal)) else {
        return true;
    };
    let image = images();
    let action = Action {
        operation: Operation::ClusterAction,
        resource: Resource::CLUSTER,
    };
    // Refuse the peer until this node has metadata. Before that there are no ACLs, so `allow.everyone.if.no.acl.found`
    // would admit every peer.
    image.cluster_id().is_some() && authorizer.decide(image.acls(), requester, action).is_allowed()
}
