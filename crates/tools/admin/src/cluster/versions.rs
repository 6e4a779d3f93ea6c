//! The releases of the nodes, and the progress of a rolling upgrade.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow};
use metadata::levels::Level;
use metadata::proto::{ClusterVersions, Message};
use serde::Serialize;
use types::Check;
use wire::VERSIONS_TAG;
use wire::messages::{DescribeQuorumRequest, DescribeQuorumResponse};

use crate::brokers::Brokers;
use crate::connection::Cluster;
use crate::error_advice::accepted;
use crate::quorum::quorum_request;
use crate::words::join_ids;

/// The progress of a rolling upgrade: the formats that the cluster writes, and those that its nodes support.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Versions {
    /// The cluster's upgrade level, which determines the formats that all its nodes write.
    pub level: u32,
    /// The highest level (set of formats) that any node supports.
    pub newest_level: u32,
    /// The nodes that aren't known to support `newest_level`.
    pub waiting_for: Vec<i32>,
    /// The nodes, by id.
    pub nodes: Vec<NodeVersion>,
}

/// The release of a node.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeVersion {
    /// The node's id.
    pub id: i32,
    /// `broker`, `controller` or both.
    pub roles: Vec<&'static str>,
    /// The node's Klamm release, or `None` for a controller that doesn't answer.
    pub release: Option<String>,
    /// The oldest and the newest level (set of formats) that the node supports.
    pub levels: Option<(u32, u32)>,
}

impl Versions {
    /// Asks one broker after another until one reports the nodes' releases and upgrade levels.
    pub async fn ask(brokers: &mut Brokers) -> Result<Self> {
        let mut failure = None;
        let (first, mut ids) = (brokers.first_reachable().await?, brokers.ids());
        ids.sort_by_key(|id| *id != first);
        for broker in ids {
            let response = brokers.call(broker, &versions_request()).await;
            match response.and_then(|response| Self::in_response(&response)) {
                Ok(Some(versions)) => return Ok(versions),
                Ok(None) => {}
                Err(error) => failure = Some(error),
            }
        }
        Err(failure
            .unwrap_or_else(|| anyhow!("no broker reports releases: each broker runs a server other than Klamm")))
    }

    /// Asks one broker. `None` if it runs a server other than Klamm.
    pub async fn ask_one(cluster: &mut Cluster) -> Result<Option<Self>> {
        Self::in_response(&cluster.call(&versions_request()).await?)
    }

    fn in_response(response: &DescribeQuorumResponse) -> Result<Option<Self>> {
        if let Some(bytes) = response.unknown_tagged_fields.get(&VERSIONS_TAG) {
            return Ok(Some(Self::of(ClusterVersions::decode(bytes.clone())?)));
        }
        let message = response.error_message.as_deref();
        accepted("listing the releases", response.error_code, message).map(|()| None)
    }

    fn of(reported: ClusterVersions) -> Self {
        let mut nodes: BTreeMap<i32, NodeVersion> = BTreeMap::new();
        // For a node with both roles, the controller's entry overwrites the broker's, because it is more recent. The
        // controller has answered just now, while the broker's release is from its last registration.
        for (role, members) in [("broker", reported.brokers), ("controller", reported.controllers)] {
            for member in members {
                let id = member.node_id;
                let mut roles = nodes.remove(&id).map(|node| node.roles).unwrap_or_default();
                roles.push(role);
                let levels = member
                    .release
                    .as_ref()
                    .map(|release| (release.oldest_level, release.newest_level));
                nodes.insert(
                    id,
                    NodeVersion {
                        id,
                        roles,
                        release: member.release.map(|release| release.name),
                        levels,
                    },
                );
            }
        }
        let newest = |node: &NodeVersion| node.levels.map_or(reported.level, |(_, newest)| newest);
        let newest_level = nodes.values().map(newest).fold(reported.level, u32::max);
        Self {
            level: reported.level,
            newest_level,
            waiting_for: nodes
                .values()
                .filter(|node| newest(node) < newest_level)
                .map(|node| node.id)
                .collect(),
            nodes: nodes.into_values().collect(),
        }
    }

    /// Names the features which finishing the upgrade enables, in one sentence for each level.
    pub fn gain(&self) -> String {
        // A node of a later release may report any level. All levels that this release doesn't know get one sentence.
        let known = (self.level.saturating_add(1)..self.newest_level).take_while(|level| *level <= Level::NEWEST.0);
        let sentences = known.chain([self.newest_level]).map(|level| {
            let features = Level(level).enables().unwrap_or("the features of its release");
            format!("Level {level} enables {features}.")
        });
        sentences.collect::<Vec<_>>().join(" ")
    }

    /// Whether the release of every node is known, as far as it could reveal an upgrade.
    pub fn check(&self) -> Check {
        let mut check = Check::default();
        for node in &self.nodes {
            if node.levels.is_none() && self.level < Level::NEWEST.0 {
                check.miss(format!("the release of node {}", node.id), "it doesn't answer");
            }
        }
        check
    }

    /// A text for the operator: the state of the upgrade and the next step.
    pub fn summary(&self) -> String {
        let state = format!("The cluster is at level {}.", self.level);
        if self.level == self.newest_level {
            match self.check().into_result() {
                Ok(()) => format!("{state} No upgrade is under way."),
                Err(check) => format!("{state} An upgrade may be under way: {check}."),
            }
        } else if self.waiting_for.is_empty() {
            format!(
                "{state} {} All nodes support it: run `klamm cluster upgrade finish`.",
                self.gain()
            )
        } else {
            let (nodes, release) = (join_ids(&self.waiting_for), Level(self.newest_level).release());
            format!(
                "{state} {} The upgrade waits until these nodes run {release}: {nodes}.",
                self.gain()
            )
        }
    }
}

pub(super) fn versions_request() -> DescribeQuorumRequest {
    quorum_request().with_unknown_tagged_field(VERSIONS_TAG, "".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_node_may_have_a_newer_release() {
        let silent = NodeVersion {
            id: 2,
            roles: Vec::new(),
            release: None,
            levels: None,
        };
        let versions = Versions {
            level: 3,
            newest_level: 3,
            waiting_for: Vec::new(),
            nodes: vec![silent],
        };
        assert!(versions.summary().contains("couldn't check the release of node 2"));
    }

    #[test]
    fn an_upgrade_over_two_levels_names_the_features_of_both() {
        let gain = |level| {
            let versions = Versions {
                level,
                newest_level: 3,
                waiting_for: Vec::new(),
                nodes: Vec::new(),
            };
            versions.gain()
        };
        assert!(gain(2).starts_with("Level 3 enables a list"));
        assert!(gain(1).starts_with("Level 2 enables transactions") && gain(1).ends_with(&gain(2)));
    }
}
