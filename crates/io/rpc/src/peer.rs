//! Checks the cluster id and the Klamm release of a node that calls an internal service. Some calls check only one.
//!
//! The caller sends both in the header of its call. They aren't secret, so the check only guards against
//! misconfiguration. Nodes of two clusters often connect by mistake, for example when two Docker Compose projects share
//! a network. The error therefore states both cluster ids and how to fix the mistake.

use std::sync::{Arc, OnceLock};

use metadata::levels::{LevelMismatch, Release};
use metadata::proto::Finding;
use thiserror::Error;
use types::{BrokerEpoch, BrokerId, ClusterId};

use crate::delays::Delays;
use crate::proto::PeerHeader;

/// A node's certificates.
pub trait Certificates: std::fmt::Debug + Send + Sync {
    /// The certificates that have expired, or expire soon, and the identity provider's keys that can't be loaded.
    fn findings(&self) -> Vec<Finding>;
}

/// The identity of this node for its peers. The cluster id is set once and never changes.
#[derive(Debug, Clone)]
pub struct PeerIdentity {
    node_id: BrokerId,
    release: Arc<Release>,
    cluster_id: Arc<OnceLock<ClusterId>>,
    certificates: Option<Arc<dyn Certificates>>,
    delays: Delays,
}

/// Why the call of a peer is refused.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum PeerRefusal {
    /// The peer belongs to another cluster.
    #[error(
        "node {node} belongs to cluster {theirs}, but this node to cluster {ours}. Correct the addresses of the \
         misconfigured node, or start it with an empty data directory"
    )]
    OtherCluster {
        /// The node id of the calling peer.
        node: BrokerId,
        /// The cluster id that the calling peer has sent.
        theirs: String,
        /// This node's cluster id.
        ours: String,
    },
    /// The peer's release supports none of the format levels that this node's release supports, or doesn't support the
    /// cluster's current level. A format level is the version of the data formats that all nodes of a cluster write.
    #[error("node {0} can't join: {1}")]
    Level(BrokerId, LevelMismatch),
    /// The call lacks the header with the caller's node id, cluster id and release.
    #[error("the request from another node lacks the header with its node id, cluster id and release")]
    NoHeader,
}

impl PeerIdentity {
    /// The identity of this node, with the cluster id if it is already known.
    #[must_use]
    pub fn new(node_id: BrokerId, cluster_id: Option<ClusterId>) -> Self {
        Self {
            node_id,
            release: Arc::new(Release::current()),
            certificates: None,
            delays: Delays::default(),
            cluster_id: Arc::new(cluster_id.map(OnceLock::from).unwrap_or_default()),
        }
    }

    /// Returns this identity with a different release. The simulation uses it to imitate older nodes.
    #[must_use]
    pub fn with_release(self, release: Release) -> Self {
        Self {
            release: Arc::new(release),
            ..self
        }
    }

    /// Returns this identity with the node's certificates.
    #[must_use]
    pub fn with_certificates(self, certificates: Arc<dyn Certificates>) -> Self {
        Self {
            certificates: Some(certificates),
            ..self
        }
    }

    /// See [`Certificates::findings`].
    #[must_use]
    pub fn certificate_findings(&self) -> Vec<Finding> {
        self.certificates.as_ref().map(|it| it.findings()).unwrap_or_default()
    }

    /// How busy this node and its peers are.
    #[must_use]
    pub fn delays(&self) -> &Delays {
        &self.delays
    }

    /// This node's release.
    #[must_use]
    pub fn release(&self) -> &Release {
        &self.release
    }

    /// This node's id.
    #[must_use]
    pub fn node_id(&self) -> BrokerId {
        self.node_id
    }

    /// The cluster id, if it is known.
    #[must_use]
    pub fn cluster_id(&self) -> Option<ClusterId> {
        self.cluster_id.get().cloned()
    }

    /// Sets the cluster id. Returns false if another one is already set.
    #[must_use]
    pub fn learn_cluster(&self, cluster_id: &ClusterId) -> bool {
        self.cluster_id.get_or_init(|| cluster_id.clone()) == cluster_id
    }

    /// The header that identifies this node in its calls to other nodes.
    #[must_use]
    pub fn header(&self, broker_epoch: BrokerEpoch) -> PeerHeader {
        PeerHeader {
            cluster_id: self.cluster_id().map(|id| id.0).unwrap_or_default(),
            node_id: self.node_id.0,
            broker_epoch: broker_epoch.0,
            release: Some(self.release.to_message()),
            delay_ms: self.delays.own_ms(),
            ..PeerHeader::default()
        }
    }

    /// Checks the caller's release, but not its cluster id. Raft calls use this check, because the Raft messages inside
    /// them carry their own cluster id. The Raft message that asks for the cluster id must also be accepted from a node
    /// that has no id yet.
    ///
    /// # Errors
    /// `NoHeader` if the call has no header. `Level` if the caller's release is incompatible with this node's.
    pub fn check_release<'a>(&self, header: Option<&'a PeerHeader>) -> Result<&'a PeerHeader, PeerRefusal> {
        let header = header.ok_or(PeerRefusal::NoHeader)?;
        let theirs = Release::from_message(header.release.as_ref());
        match self.release.check_neighbour(&theirs) {
            Ok(()) => Ok(header),
            Err(mismatch) => Err(PeerRefusal::Level(BrokerId(header.node_id), mismatch)),
        }
    }

    /// Checks a caller. A node without a cluster id is accepted, because it needs these calls to find its cluster.
    ///
    /// # Errors
    /// `NoHeader` if the call has no header. `Level` if the caller's release is incompatible with this node's.
    /// `OtherCluster` if the caller has a different cluster id.
    pub fn check<'a>(&self, header: Option<&'a PeerHeader>) -> Result<&'a PeerHeader, PeerRefusal> {
        self.check_cluster(Some(self.check_release(header)?))
    }

    /// Checks the caller's cluster id, but not its release. It is used for broker registration and quorum status, which
    /// must also answer a node whose release is incompatible.
    ///
    /// # Errors
    /// `NoHeader` if the call has no header. `OtherCluster` if the caller has a different cluster id.
    pub fn check_cluster<'a>(&self, header: Option<&'a PeerHeader>) -> Result<&'a PeerHeader, PeerRefusal> {
        let header = header.ok_or(PeerRefusal::NoHeader)?;
        let node = BrokerId(header.node_id);
        match self.cluster_id.get() {
            Some(ours) if !header.cluster_id.is_empty() && header.cluster_id != ours.0 => {
                Err(PeerRefusal::OtherCluster {
                    node,
                    theirs: header.cluster_id.clone(),
                    ours: ours.0.clone(),
                })
            }
            _ => Ok(header),
        }
    }
}

#[cfg(test)]
mod tests {
    use metadata::levels::Level;

    use super::*;

    #[test]
    fn a_node_of_another_cluster_or_version_is_refused() {
        let ours = PeerIdentity::new(BrokerId(1), Some(ClusterId("a".to_owned())));
        let theirs = PeerIdentity::new(BrokerId(2), Some(ClusterId("b".to_owned()))).header(BrokerEpoch(1));
        assert!(matches!(
            ours.check(Some(&theirs)),
            Err(PeerRefusal::OtherCluster { .. })
        ));
        let blank = PeerIdentity::new(BrokerId(2), None).header(BrokerEpoch(1));
        assert!(ours.check(Some(&blank)).is_ok());
        let far = Release {
            name: "9.0.0".to_owned(),
            oldest: Level(98),
            newest: Level(99),
        };
        let newer = PeerHeader {
            release: Some(far.to_message()),
            ..blank
        };
        assert!(matches!(ours.check(Some(&newer)), Err(PeerRefusal::Level(..))));
        assert_eq!(ours.check(None), Err(PeerRefusal::NoHeader));
    }

    #[test]
    fn the_cluster_id_is_set_only_once() {
        let identity = PeerIdentity::new(BrokerId(1), None);
        assert!(identity.learn_cluster(&ClusterId("a".to_owned())));
        assert!(identity.learn_cluster(&ClusterId("a".to_owned())));
        assert!(!identity.learn_cluster(&ClusterId("b".to_owned())));
    }
}
