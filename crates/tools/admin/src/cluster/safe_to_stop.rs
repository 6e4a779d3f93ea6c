//! Checks whether a node can be stopped. Every partition must keep its min ISR, and the metadata quorum its majority
//! (STOP-1). The node must also be able to connect again, so no certificate between nodes may have expired.

use std::collections::{BTreeMap, BTreeSet};

use metadata::proto::FindingKind;
use metadata::{DamagedCopies, StopPartition, StopRisks, StopVoter, risks_of_stopping};
use serde::Serialize;
use types::{BrokerId, Check};

use super::certificates::{add_controller_certificates, certificate_lines};
use super::description::NodeDescription;
use super::findings::ask_findings;
use super::view::View;
use crate::connection::{Cluster, Connection};
use crate::printable::printable;
use crate::quorum::QuorumReplica;
use crate::topics::TopicDescription;
use crate::words::join_ids;

/// Whether a node can be stopped, and what would be at risk.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The node's id.
    pub node: i32,
    /// Whether the answer is yes.
    pub safe: bool,
    /// The answer, and what it lacks.
    #[serde(flatten)]
    pub check: Check,
    /// Partitions whose other in-sync replicas have damage that only this node can repair.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub last_good_copies: Vec<String>,
    /// Partitions that would fall under their min ISR if the node stopped.
    pub partitions: Vec<AtRisk>,
    /// The voters of the metadata quorum. `None` unless stopping the node would leave the quorum without a majority.
    pub quorum: Option<Majority>,
    /// The expired certificates, of any node, that would keep this node from joining again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refused_certificates: Vec<String>,
    /// Other certificates that expire, nodes whose certificates are unknown, and an identity provider that fails.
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
    /// The partitions whose downtime the operator accepts.
    accepted: BTreeSet<(&'a str, i32)>,
    voters: Vec<StopVoter>,
    view: View,
    /// Unfenced brokers that don't answer. They may have died just now.
    silent: Vec<i32>,
    damaged: DamagedCopies,
    refused_certificates: Vec<String>,
    warnings: Vec<String>,
}

impl<'a> StopCheck<'a> {
    /// Prepares the check. A topic that `min_isr` lacks needs one in-sync replica.
    pub fn new(
        topics: &'a [TopicDescription],
        min_isr: &BTreeMap<String, usize>,
        quorum: &[QuorumReplica],
        view: View,
    ) -> Self {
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
            accepted: BTreeSet::new(),
            voters: voters.map(QuorumReplica::as_voter).collect(),
            view,
            silent: Vec::new(),
            damaged: DamagedCopies::default(),
            refused_certificates: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Leaves out the partitions that no wait can make safe: all their replicas are in sync, and the min ISR needs them all.
    /// `topics` are those of [`Self::new`].
    pub fn accept_downtime(&mut self, topics: &[TopicDescription]) {
        let described = topics.iter().flat_map(|topic| &topic.partitions);
        for ((topic, partition, isr, min_isr), described) in self.isrs.iter().zip(described) {
            // A silent broker may be dead, although it is still in the ISR.
            let all_respond = !isr.iter().any(|id| self.silent.contains(&id.0));
            if all_respond && isr.len() == described.replicas.len() && isr.len() <= *min_isr {
                self.accepted.insert((*topic, *partition));
            }
        }
    }

    fn guarded(&self) -> impl Iterator<Item = StopPartition<'_>> {
        let all = self.isrs.iter().map(|(topic, partition, isr, min_isr)| StopPartition {
            topic,
            partition: *partition,
            isr,
            min_isr: *min_isr,
        });
        all.filter(|it| !self.accepted.contains(&(it.topic, it.partition)))
    }

    /// Adds what these nodes have found in their certificates and logs.
    #[must_use]
    pub fn with_findings(mut self, nodes: &[NodeDescription]) -> Self {
        for node in nodes {
            self.silent.extend(node.unreachable.as_ref().map(|_| node.id));
            self.damaged.add(BrokerId(node.id), &node.findings);
            self.refused_certificates
                .extend(certificate_lines(node, FindingKind::CertificateRefused));
            self.warnings
                .extend(certificate_lines(node, FindingKind::CertificateExpires));
            let without_keys = certificate_lines(node, FindingKind::IdentityProviderFails).into_iter();
            self.warnings.extend(without_keys.map(|line| {
                format!("a node that starts now may refuse all OAuth tokens, because their keys don't load on {line}")
            }));
            // A broker can't be asked through a listener whose certificate has expired.
            if let Some(reason) = node.unreachable.as_ref().filter(|_| node.is_listener_expired) {
                self.refused_certificates
                    .push(format!("node {}: {}", node.id, printable(reason)));
            }
        }
        self
    }

    /// Asks the brokers and the voters about their certificates and logs.
    pub async fn ask_nodes(mut self, connection: &Connection, cluster: &mut Cluster) -> anyhow::Result<Self> {
        let mut nodes = ask_findings(connection, cluster, |_| true).await?;
        for id in self.voters.iter().map(|voter| voter.node.0) {
            if nodes.iter().all(|node| node.id != id) {
                nodes.push(NodeDescription {
                    id,
                    ..NodeDescription::default()
                });
            }
        }
        let told = add_controller_certificates(cluster, &mut nodes).await?;
        let silent = nodes
            .iter()
            .filter(|node| node.fenced != Some(true) && node.log_dirs.is_empty() && !told.contains(&node.id));
        self.warnings
            .extend(silent.map(|node| format!("node {} didn't say whether it has certificates that expire", node.id)));
        Ok(self.with_findings(&nodes))
    }

    /// What would be at risk if this node alone stopped.
    pub fn verdict(&self, node: i32) -> Verdict {
        Verdict::of(
            node,
            risks_of_stopping(BrokerId(node), self.guarded(), &self.voters),
            self,
        )
    }

    fn last_good_copies(&self, node: BrokerId) -> Vec<String> {
        let last = self.isrs.iter().filter(|(topic, partition, isr, _)| {
            let damage = self.damaged.of(topic, *partition);
            damage.is_some_and(|damage| damage.needs(node, isr, &self.silent))
        });
        last.map(|(topic, partition, ..)| format!("{topic}-{partition}"))
            .collect()
    }

    /// Whether the node is safe to stop even if the other silent brokers are dead.
    fn is_safe_without_silent(&self, node: BrokerId) -> bool {
        let counts = |id: BrokerId| id == node || !self.silent.contains(&id.0);
        let mut voters = self.voters.clone();
        for voter in &mut voters {
            voter.caught_up &= counts(voter.node);
        }
        let mut own = self.guarded().filter(|it| it.isr.contains(&node));
        own.all(|it| it.isr.iter().filter(|id| counts(**id)).count() > it.min_isr)
            && risks_of_stopping(node, [], &voters).is_safe()
    }
}

impl Verdict {
    fn of(node: i32, risks: StopRisks, check: &StopCheck<'_>) -> Self {
        let (mut answer, last_good_copies) = (check.view.of_all_topics(), check.last_good_copies(BrokerId(node)));
        if !(risks.is_safe() && check.refused_certificates.is_empty() && last_good_copies.is_empty()) {
            answer.fail(format!("it is not safe to stop node {node}"));
        } else if !check.silent.is_empty() && !check.is_safe_without_silent(BrokerId(node)) {
            answer.miss(
                format!("broker {}", join_ids(&check.silent)),
                "a min ISR or the quorum needs it, and it doesn't answer at its address for clients. \
                 Start it, or run this command where that address can be reached",
            );
        }
        Self {
            node,
            safe: answer.is_yes(),
            check: answer,
            last_good_copies,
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

#[cfg(test)]
mod tests {
    use metadata::proto::Finding;
    use types::Answer::{self, No, Unchecked, Yes};

    use super::*;

    /// The answers for the three replicas of a partition.
    fn answers(view: View, min_isr: usize, nodes: &[NodeDescription]) -> [Answer; 3] {
        let mut check = StopCheck::new(&[], &BTreeMap::new(), &[], view).with_findings(nodes);
        check.isrs.push(("t", 0, [1, 2, 3].map(BrokerId).into(), min_isr));
        [1, 2, 3].map(|node| check.verdict(node).check.answer())
    }

    #[test]
    fn old_or_partial_metadata_proves_nothing() {
        assert_eq!(answers(View::default(), 2, &[]), [Yes; 3]);
        for (is_stale, hides_topics) in [(true, false), (false, true)] {
            assert_eq!(answers(View { is_stale, hides_topics }, 2, &[]), [Unchecked; 3]);
        }
    }

    #[test]
    fn a_silent_broker_matters_if_the_min_isr_needs_it() {
        let silent = [NodeDescription {
            id: 3,
            unreachable: Some("refused".to_owned()),
            ..NodeDescription::default()
        }];
        assert_eq!(answers(View::default(), 2, &silent), [Unchecked, Unchecked, Yes]);
        assert_eq!(answers(View::default(), 1, &silent), [Yes; 3]);
    }

    #[test]
    fn an_expired_listener_makes_each_stop_unsafe() {
        let expired = [NodeDescription {
            id: 3,
            unreachable: Some("any words".to_owned()),
            is_listener_expired: true,
            ..NodeDescription::default()
        }];
        assert_eq!(answers(View::default(), 1, &expired), [No; 3]);
    }

    #[test]
    fn the_last_good_copy_must_stay() {
        let damage = Finding {
            kind: FindingKind::RecordsDamaged.into(),
            topic: "t".to_owned(),
            end_offset: 9,
            ..Finding::default()
        };
        let mut nodes = [1, 2, 3].map(|id| NodeDescription {
            id,
            findings: vec![damage.clone()],
            ..NodeDescription::default()
        });
        assert_eq!(answers(View::default(), 2, &nodes[1..]), [No, Yes, Yes]);
        assert_eq!(answers(View::default(), 2, &nodes), [Yes; 3]);
        nodes[1].findings[0].end_offset = 5;
        assert_eq!(answers(View::default(), 2, &nodes), [Yes, No, Yes]);
    }
}
