//! Finds what is healthy now, but won't survive the loss of a rack or a few more writes.

use std::collections::{BTreeMap, BTreeSet};

use super::care::{Care, CareKind, named};
use super::description::{ClusterDescription, LogDirHealth, LogDirState, NodeDescription};
use crate::balance::BrokerBalance;
use crate::groups::TopicPartition;
use crate::mirrors::bytes_text;
use crate::partitions::Reassignment;
use crate::topics::TopicDescription;
use crate::words::join_ids;

/// The default size of a segment. Retention frees no less at a time.
const SEGMENT_BYTES: u64 = 1 << 30;

impl ClusterDescription {
    /// Notes the partitions that have two replicas in one rack, and none in another. A moving one counts by its target.
    pub fn add_shared_racks(&mut self, topics: &[TopicDescription], moving: &BTreeMap<TopicPartition, Reassignment>) {
        let rack_of = BTreeMap::from_iter(
            self.nodes
                .iter()
                .filter_map(|node| Some((node.id, node.rack.as_ref()?))),
        );
        let rack_count = BTreeSet::from_iter(rack_of.values()).len();
        if rack_count < 2 {
            return;
        }
        for topic in topics {
            for partition in &topic.partitions {
                let target = moving
                    .get(&(topic.topic.clone(), partition.partition))
                    .map(Reassignment::target);
                let replicas = target.as_ref().unwrap_or(&partition.replicas);
                let racks = replicas.iter().filter_map(|id| rack_of.get(id).copied());
                let used = BTreeSet::from_iter(racks.clone());
                if used.len() < racks.count().min(rack_count) {
                    let names = self.partitions.shared_racks.entry(used.into_iter().cloned().collect());
                    names
                        .or_default()
                        .push(format!("{}-{}", topic.topic, partition.partition));
                }
            }
        }
    }
}

pub(super) fn care_for_placement(cluster: &ClusterDescription) -> Vec<Care> {
    let is_draining = |id| {
        cluster
            .balance
            .as_ref()
            .and_then(|status| status.broker(id))
            .is_some_and(BrokerBalance::is_draining)
    };
    let staying = || {
        cluster
            .nodes
            .iter()
            .filter(|node| node.fenced == Some(false) && !is_draining(node.id))
    };
    let racks = BTreeSet::from_iter(staying().filter_map(|node| node.rack.clone()));
    let mut care = Vec::new();
    for node in &cluster.nodes {
        care.extend(
            node.log_dirs
                .iter()
                .filter_map(|directory| nearly_full(node, directory)),
        );
    }
    let rackless = Vec::from_iter(staying().filter(|node| node.rack.is_none()).map(|node| node.id));
    if !racks.is_empty() && !rackless.is_empty() {
        let ids = join_ids(&rackless);
        care.push(Care {
            kind: CareKind::RackMissing,
            problem: format!(
                "broker {ids} has no rack, though others have one: its replicas may share a rack unnoticed"
            ),
            next: format!("set broker.rack on node {ids}, and restart it"),
        });
    }
    let mendable = cluster
        .partitions
        .shared_racks
        .iter()
        .filter(|(used, _)| !racks.is_subset(used));
    let names = Vec::from_iter(mendable.flat_map(|(_, names)| names.iter().cloned()));
    if !names.is_empty() {
        care.push(Care {
            kind: CareKind::RackShared,
            problem: format!(
                "{} with several replicas in one rack, and none in another: the loss of that rack may stop writes",
                named(&names)
            ),
            next: "spread them with `klamm cluster balance`, or with `klamm cluster reassign`".to_owned(),
        });
    }
    care
}

/// Other files may fill most of a large disk. That needs no care while the directory could still double.
fn nearly_full(node: &NodeDescription, directory: &LogDirHealth) -> Option<Care> {
    let (free, total) = (directory.usable_bytes?, directory.total_bytes?);
    let is_short = free < total / 10 && free < directory.stored_bytes.max(SEGMENT_BYTES);
    (is_short && directory.state == LogDirState::Online).then(|| Care {
        kind: CareKind::LogDirNearlyFull,
        problem: format!(
            "log directory {} of broker {} is nearly full: {} of {} are free",
            directory.path,
            node.id,
            bytes_text(free),
            bytes_text(total)
        ),
        next: "free disk space, shorten a retention, or move replicas with `klamm cluster balance`".to_owned(),
    })
}
