//! Checks whether a node can be stopped. Every partition must keep its min ISR, and the metadata quorum its majority
//! (STOP-1).

use std::collections::BTreeMap;

use metadata::{StopPartition, StopRisks, StopVoter, risks_of_stopping};
use serde::Serialize;
use types::BrokerId;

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
        }
    }

    /// What would be at risk if this node alone stopped.
    pub fn verdict(&self, node: i32) -> Verdict {
        let partitions = self.isrs.iter().map(|(topic, partition, isr, min_isr)| StopPartition {
            topic,
            partition: *partition,
            isr,
            min_isr: *min_isr,
        });
        Verdict::of(node, risks_of_stopping(BrokerId(node), partitions, &self.voters))
    }
}

impl Verdict {
    fn of(node: i32, risks: StopRisks) -> Self {
        Self {
            node,
            safe: risks.is_safe(),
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
