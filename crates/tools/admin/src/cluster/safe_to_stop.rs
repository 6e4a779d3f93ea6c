//! Checks whether a node can be stopped. Every partition must keep its min ISR, and the metadata quorum its majority
//! (STOP-1). The node must also be able to connect again, so no certificate between nodes may have expired.

use std::collections::BTreeMap;

use metadata::proto::FindingKind;
use metadata::{StopPartition, StopRisks, StopVoter, risks_of_stopping};
use serde::Serialize;
use types::BrokerId;

use super::certificates::{add_controller_certificates, certificate_lines};
use super::description::NodeDescription;
use super::findings::ask_findings;
use crate::connection::{Cluster, Connection};
use crate::printable::printable;
use crate::quorum::QuorumReplica;
use crate::topics::TopicDescription;

/// Whether a node can be stopped, and what would be at risk.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The node's id.
    pub node: i32,
    /// Whether nothing is at risk.
    pub safe: bool,
    /// Partitions that would fall under their min ISR if the node stopped.
    pub partitions: Vec<AtRisk>,
    /// The voters of the metadata quorum. `None` unless stopping the node would leave the quorum without a majority.
    pub quorum: Option<Majority>,
    /// The expired certificates, of any node, that would keep this node from joining again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refused_certificates: Vec<String>,
    /// Other certificates that expire, and nodes whose certificates are unknown.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// A partition that would refuse writes with `acks=all`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AtRisk {
    /// The topic and the number, as in `orders-0`.
    pub partition: String,
    /// The size of the ISR without the node.
    pub in_sync_replicas_left: usize,
    /// The size that the ISR needs.
    pub min_insync_replicas: usize,
}

/// The majority that the metadata quorum would lose.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Majority {
    /// The caught-up voters without the node.
    pub voters_left: usize,
    /// The size of a majority.
    pub needed: usize,
}

/// The ISRs and the voters of a cluster. They are prepared once, and used to check every node.
#[derive(Debug)]
pub struct StopCheck<'a> {
    /// The topic, number, ISR and min ISR of each partition.
    isrs: Vec<(&'a str, i32, Vec<BrokerId>, usize)>,
    voters: Vec<StopVoter>,
    refused_certificates: Vec<String>,
    warnings: Vec<String>,
}

impl<'a> StopCheck<'a> {
    /// Prepares the check. A topic that `min_isr` lacks needs one in-sync replica.
    pub fn new(topics: &'a [TopicDescription], min_isr: &BTreeMap<String, usize>, quorum: &[QuorumReplica]) -> Self {
        let isrs = topics.iter().flat_map(|topic| {
            let min_isr = min_isr.get(&topic.topic).copied().unwrap_or(1);
            topic.partitions.iter().map(move |partition| {
                let isr = partition.isr.iter().copied().map(BrokerId).collect();
                (topic.topic.as_str(), partition.partition, isr, min_isr)
            })
        });
        let voters = quorum.iter().filter(|replica| replica.role.votes());
        Self {
            isrs: isrs.collect(),
            voters: voters.map(QuorumReplica::as_voter).collect(),
            refused_certificates: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Adds what these nodes have found in their certificates.
    #[must_use]
    pub fn with_certificates(mut self, nodes: &[NodeDescription]) -> Self {
        for node in nodes {
            self.refused_certificates
                .extend(certificate_lines(node, FindingKind::CertificateRefused));
            self.warnings
                .extend(certificate_lines(node, FindingKind::CertificateExpires));
            // A broker can't be asked through a listener whose certificate has expired.
            if let Some(reason) = node.unreachable.as_ref().filter(|it| it.contains(" expired on ")) {
                self.refused_certificates
                    .push(format!("node {}: {}", node.id, printable(reason)));
            }
        }
        self
    }

    /// Asks the brokers and the voters about their certificates.
    pub async fn ask_certificates(mut self, connection: &Connection, cluster: &mut Cluster) -> anyhow::Result<Self> {
        let mut nodes = ask_findings(connection, cluster, |_| true).await?;
        for id in self.voters.iter().map(|voter| voter.node.0) {
            if nodes.iter().all(|node| node.id != id) {
                nodes.push(NodeDescription {
                    id,
                    ..NodeDescription::default()
                });
            }
        }
        let told = add_controller_certificates(cluster, &mut nodes).await;
        let silent = nodes
            .iter()
            .filter(|node| node.fenced != Some(true) && node.log_dirs.is_empty() && !told.contains(&node.id));
        self.warnings
            .extend(silent.map(|node| format!("node {} didn't say whether it has certificates that expire", node.id)));
        Ok(self.with_certificates(&nodes))
    }

    /// What would be at risk if this node alone stopped.
    pub fn verdict(&self, node: i32) -> Verdict {
        let partitions = self.isrs.iter().map(|(topic, partition, isr, min_isr)| StopPartition {
            topic,
            partition: *partition,
            isr,
            min_isr: *min_isr,
        });
        Verdict::of(node, risks_of_stopping(BrokerId(node), partitions, &self.voters), self)
    }
}

impl Verdict {
    fn of(node: i32, risks: StopRisks, check: &StopCheck<'_>) -> Self {
        Self {
            node,
            safe: risks.is_safe() && check.refused_certificates.is_empty(),
            refused_certificates: check.refused_certificates.clone(),
            warnings: check.warnings.clone(),
            partitions: risks
                .partitions
                .into_iter()
                .map(|risk| AtRisk {
                    partition: risk.name,
                    in_sync_replicas_left: risk.left,
                    min_insync_replicas: risk.min_isr,
                })
                .collect(),
            quorum: risks.quorum.map(|quorum| Majority {
                voters_left: quorum.left,
                needed: quorum.needed,
            }),
        }
    }
}
