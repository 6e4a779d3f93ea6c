//! Decides whether a node can be stopped safely. The node's HTTP endpoint and the operator's command both use this
//! rule.
//!
//! STOP-1: a node is safe to stop if two conditions hold without it. Every partition still has `min.insync.replicas`
//! in-sync replicas, and the voters that have the whole metadata log are still a majority of the quorum. Lagging voters
//! don't count, because a majority that needs them can't commit until they have caught up. A node with the only replica
//! of a partition is never safe to stop, because the partition would be offline.

use types::BrokerId;

/// The maximum age of a voter's last response, and of the last time that it had the whole metadata log. If either is
/// older, the voter doesn't count as caught up.
const VOTER_LAG_MAX_MS: i64 = 3_000;

/// The facts about a partition that decide whether a node is safe to stop.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StopPartition<'a> {
    /// The topic.
    pub topic: &'a str,
    /// The partition.
    pub partition: i32,
    /// The in-sync replicas on running brokers.
    pub isr: &'a [BrokerId],
    /// The topic's `min.insync.replicas`.
    pub min_isr: usize,
}

/// A voter of the metadata quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StopVoter {
    /// The id of the node.
    pub node: BrokerId,
    /// Whether the voter responds to the active controller.
    pub answers: bool,
    /// Whether the voter responds and has the whole metadata log. The active controller counts as caught up.
    pub caught_up: bool,
}

impl StopVoter {
    /// Builds a voter's state from the time since its last response, and the time since it last had the whole log.
    #[must_use]
    pub fn seen(node: BrokerId, heard_ms_ago: Option<i64>, caught_up_ms_ago: Option<i64>) -> Self {
        let lately = |ago: Option<i64>| ago.is_some_and(|ago| (0..VOTER_LAG_MAX_MS).contains(&ago));
        Self {
            node,
            answers: lately(heard_ms_ago),
            caught_up: lately(heard_ms_ago) && lately(caught_up_ms_ago),
        }
    }
}

/// The reasons not to stop a node. If there are none, the node is safe to stop.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StopRisks {
    /// Partitions that would accept no more writes with `acks=all`.
    pub partitions: Vec<PartitionRisk>,
    /// The risk to the metadata quorum. `None` if the remaining caught-up voters would still be a majority.
    pub quorum: Option<QuorumRisk>,
}

/// A partition that would have fewer in-sync replicas than `min.insync.replicas`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionRisk {
    /// The partition's name, in the form `topic-partition`.
    pub name: String,
    /// The number of in-sync replicas that would remain without the node.
    pub left: usize,
    /// `min.insync.replicas`.
    pub min_isr: usize,
}

/// A quorum that would lose its majority.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuorumRisk {
    /// The number of caught-up voters that would remain without the node.
    pub left: usize,
    /// The number of voters that form a majority.
    pub needed: usize,
}

impl StopRisks {
    /// Whether the node is safe to stop.
    #[must_use]
    pub fn is_safe(&self) -> bool {
        self.partitions.is_empty() && self.quorum.is_none()
    }
}

/// Finds the partitions and the quorum that stopping `node` would put at risk (STOP-1).
#[must_use]
pub fn risks_of_stopping<'a>(
    node: BrokerId,
    partitions: impl IntoIterator<Item = StopPartition<'a>>,
    voters: &[StopVoter],
) -> StopRisks {
    let at_risk = partitions.into_iter().filter_map(|partition| {
        let left = partition.isr.iter().filter(|member| **member != node).count();
        let hosts = left < partition.isr.len();
        (hosts && left < partition.min_isr.max(1)).then(|| PartitionRisk {
            name: format!("{}-{}", partition.topic, partition.partition),
            left,
            min_isr: partition.min_isr,
        })
    });
    let needed = voters.len() / 2 + 1;
    let left = voters.iter().filter(|voter| voter.caught_up && voter.node != node);
    let left = left.count();
    let votes = voters.iter().any(|voter| voter.node == node);
    StopRisks {
        partitions: at_risk.collect(),
        quorum: (votes && left < needed).then_some(QuorumRisk { left, needed }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn risks(node: i32, isr: &[i32], min_isr: usize, caught_up: &[bool]) -> StopRisks {
        let isr: Vec<BrokerId> = isr.iter().copied().map(BrokerId).collect();
        let voters: Vec<StopVoter> = (1..)
            .zip(caught_up)
            .map(|(node, caught_up)| StopVoter {
                node: BrokerId(node),
                answers: *caught_up,
                caught_up: *caught_up,
            })
            .collect();
        let partition = StopPartition {
            topic: "t",
            partition: 0,
            isr: &isr,
            min_isr,
        };
        risks_of_stopping(BrokerId(node), [partition], &voters)
    }

    #[test]
    fn a_partition_that_keeps_its_min_isr_is_no_risk() {
        assert!(risks(1, &[1, 2, 3], 2, &[true; 3]).is_safe());
        assert!(
            risks(4, &[1, 2], 2, &[true; 3]).is_safe(),
            "it hosts nothing and doesn't vote"
        );
    }

    #[test]
    fn a_partition_that_falls_under_its_min_isr_is_named() {
        let risks = risks(1, &[1, 2], 2, &[true; 3]);
        assert_eq!(risks.partitions[0].name, "t-0");
        assert_eq!((risks.partitions[0].left, risks.partitions[0].min_isr), (1, 2));
        assert_eq!(risks.quorum, None);
    }

    #[test]
    fn a_sole_replica_is_never_safe_to_stop() {
        assert!(!risks(1, &[1], 1, &[true; 3]).is_safe());
    }

    #[test]
    fn a_voter_that_responds_but_lags_does_not_count() {
        let voter = |heard, caught_up| StopVoter::seen(BrokerId(1), heard, caught_up).caught_up;
        assert!(voter(Some(10), Some(200)));
        assert!(!voter(Some(10), Some(60_000)), "restored from an older copy");
        assert!(!voter(Some(10), None), "never caught up under this leader");
        assert!(!voter(Some(4_000), Some(4_000)), "silent");
        assert!(!voter(None, None));
    }

    #[test]
    fn the_majority_counts_those_that_are_caught_up() {
        let lost = Some(QuorumRisk { left: 1, needed: 2 });
        assert_eq!(risks(1, &[2, 3], 2, &[true, true, false]).quorum, lost);
        assert_eq!(
            risks(3, &[1, 2], 2, &[true, true, false]).quorum,
            None,
            "it is down already"
        );
        assert_eq!(
            risks(1, &[], 1, &[true]).quorum,
            Some(QuorumRisk { left: 0, needed: 1 })
        );
    }
}
