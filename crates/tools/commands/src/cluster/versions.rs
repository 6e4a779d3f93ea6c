//! `klamm cluster versions`: shows each node's release and the progress of a rolling upgrade.

use std::collections::BTreeMap;

use admin::brokers::Brokers;
use admin::connection::Connection;
use admin::error_advice::refusal;
use admin::output::{Output, join_ids, or_dash, table};
use admin::quorum::quorum_request;
use anyhow::{Result, anyhow};
use clap::Args;
use metadata::levels::Level;
use metadata::proto::{ClusterVersions, Message};
use serde::Serialize;

use wire::VERSIONS_TAG;

/// `klamm cluster versions`.
#[derive(Debug, Args)]
pub struct VersionsArgs {
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

/// The progress of a rolling upgrade: the formats that the cluster writes, and those that its nodes support.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Versions {
    /// The cluster's upgrade level, which determines the formats that all its nodes write.
    pub(super) level: u32,
    /// The highest level (set of formats) that any node supports.
    pub(super) newest_level: u32,
    /// The nodes that aren't known to support `newest_level`.
    pub(super) waiting_for: Vec<i32>,
    nodes: Vec<NodeVersion>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct NodeVersion {
    id: i32,
    roles: Vec<&'static str>,
    /// The node's Klamm release, or `None` for a controller that doesn't answer.
    release: Option<String>,
    /// The oldest and the newest level (set of formats) that the node supports.
    levels: Option<(u32, u32)>,
}

impl VersionsArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let versions = Versions::ask(&mut Brokers::reach(&self.connection).await?).await?;
        self.output.write(&versions, |versions| {
            let rows = versions.nodes.iter().map(|node| {
                [
                    node.id.to_string(),
                    node.roles.join(","),
                    node.release.as_deref().unwrap_or("no answer").to_owned(),
                    or_dash(node.levels.map(|(oldest, newest)| format!("{oldest}-{newest}"))),
                ]
            });
            format!(
                "{}\n\n{}",
                table(&["node", "roles", "release", "levels"], rows),
                versions.summary()
            )
        })
    }
}

impl Versions {
    /// Asks one broker after another until one reports the nodes' releases and upgrade levels. Brokers of release 0.1
    /// can't report them.
    pub(super) async fn ask(brokers: &mut Brokers) -> Result<Self> {
        let request = quorum_request().with_unknown_tagged_field(VERSIONS_TAG, "".into());
        let mut failure = None;
        for broker in brokers.ids() {
            match brokers.call(broker, &request).await {
                Ok(response) => match response.unknown_tagged_fields.get(&VERSIONS_TAG) {
                    Some(bytes) => return Ok(Self::of(ClusterVersions::decode(bytes.clone())?)),
                    None => {
                        failure = refusal(
                            "listing the releases",
                            response.error_code,
                            response.error_message.as_deref(),
                        )
                        .or(failure)
                    }
                },
                Err(error) => failure = Some(error),
            }
        }
        Err(failure.unwrap_or_else(|| {
            anyhow!("no broker reports releases: each broker runs either Klamm 0.1 or a server other than Klamm")
        }))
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
    pub(super) fn gain(&self) -> String {
        // A node of a later release may report any level. All levels that this release doesn't know get one sentence.
        let known = (self.level.saturating_add(1)..self.newest_level).take_while(|level| *level <= Level::NEWEST.0);
        let sentences = known.chain([self.newest_level]).map(|level| {
            let features = Level(level).enables().unwrap_or("the features of its release");
            format!("Level {level} enables {features}.")
        });
        sentences.collect::<Vec<_>>().join(" ")
    }

    /// A text for the operator: the state of the upgrade and the next step.
    pub(super) fn summary(&self) -> String {
        let state = format!("The cluster is at level {}.", self.level);
        if self.level == self.newest_level {
            format!("{state} No upgrade is under way.")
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

#[cfg(test)]
mod tests {
    use super::*;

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
