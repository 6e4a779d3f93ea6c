//! Refuses to remove replicas while all remaining ones have the same records damaged. A removed replica's log is only set
//! aside, where it no longer repairs the others.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Error, anyhow};
use metadata::DamagedCopies;
use types::BrokerId;

use super::replicas_of;
use crate::brokers::metadata_request;
use crate::cluster::ask_findings;
use crate::connection::Connection;
use crate::groups::TopicPartition;
use crate::words::join_ids;

/// The refused ones among `targets`. `None` if there is nothing to check, or the cluster doesn't tell.
pub(super) async fn refusals(
    connection: &Connection,
    targets: &BTreeMap<TopicPartition, Vec<i32>>,
) -> Option<BTreeMap<TopicPartition, Error>> {
    let mut cluster = connection.connect().await.ok()?;
    let mut removed = replicas_of(&cluster.call(&metadata_request(None)).await.ok()?);
    // A move with a new replica can't end before the damage is repaired.
    removed.retain(|place, now| {
        targets
            .get(place)
            .is_some_and(|to| to.len() < now.len() && to.iter().all(|id| now.contains(id)))
    });
    let remaining: BTreeSet<i32> = removed
        .keys()
        .filter_map(|place| targets.get(place))
        .flatten()
        .copied()
        .collect();
    remaining.first()?;
    let nodes = ask_findings(connection, &mut cluster, |id| remaining.contains(&id))
        .await
        .ok()?;
    let mut damaged = DamagedCopies::default();
    for node in nodes {
        damaged.add(BrokerId(node.id), &node.findings);
    }
    let refused = removed.into_iter().filter_map(|(place, mut others)| {
        let (target, (topic, partition)) = (targets.get(&place)?, &place);
        let brokers: Vec<_> = target.iter().copied().map(BrokerId).collect();
let offset = damaged.of(topic, *partition)?.on_all(&brokers)?;
        others.retain(|id| !target.contains(id));
        let error = anyhow!(
            "offset {offset} of {topic}-{partition} is damaged on broker {}, and broker {} may have the last good copy: \
             let it repair the damage, or give the records up with `klamm log skip {topic}/{partition} --force`",
            join_ids(target),
            join_ids(&others)
        );
        Some((place, error))
    });
    Some(refused.collect())
}
