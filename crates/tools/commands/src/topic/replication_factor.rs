//! `klamm topic alter --replication-factor`: adds or removes replicas with reassignments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use admin::brokers::Brokers;
use admin::connection::{Cluster, Connection};
use admin::groups::TopicPartition;
use admin::partitions::{Moves, carry_out, list_reassignments, plan_replication_factor, replicas_of};
use admin::topics::{MIN_ISR, describe_one, min_isr_of};
use anyhow::{Result, ensure};
use terminal::output::note;
use terminal::progress::Progress;

/// The new replicas of the partitions that change.
pub(super) type Targets = BTreeMap<TopicPartition, Vec<i32>>;

/// Plans the change, and changes nothing.
pub(super) async fn plan(connection: &Connection, cluster: &mut Cluster, name: &str, factor: usize) -> Result<Targets> {
    let (mut brokers, metadata) = Brokers::of(connection).await?;
    // During a reassignment, a partition's replicas are the old and the new ones together.
    let moving = list_reassignments(&mut brokers, None).await?;
    ensure!(
        moving.iter().all(|one| one.topic != name),
        "partitions of {name} are moving: wait until `klamm cluster reassign --list` shows none, or cancel the moves"
    );
    let topic = describe_one(cluster, name).await?;
    let racks = metadata.brokers.iter();
    let racks = racks.map(|broker| (broker.node_id.0, broker.rack.as_ref().map(ToString::to_string)));
    plan_replication_factor(&topic, factor, &racks.collect(), &replicas_of(&metadata))
}

/// Starts the reassignments. With `wait`, it returns when all partitions have their new replicas.
pub(super) async fn change(connection: &Connection, targets: &Targets, wait: bool) -> Result<()> {
    let moves = Moves {
        targets,
        begun: BTreeSet::new(),
        at_once: targets.len(),
        factor_may_change: true,
        deadline: (!wait).then(|| Instant::now().into()),
    };
    let moved = carry_out(
        connection,
        &mut Brokers::reach(connection).await?,
        moves,
        &mut Progress::begin(),
    )
    .await?;
    let errors = moved.refused.values().chain(moved.missed.values());
    let errors: Vec<String> = errors.map(ToString::to_string).collect();
    ensure!(errors.is_empty(), errors.join("\n"));
    Ok(())
}

/// Warns if the topic asks for more replicas in sync than it has.
pub(super) async fn note_min_isr(cluster: &mut Cluster, name: &str, factor: usize) {
    let Ok(topic) = describe_one(cluster, name).await else {
        return;
    };
    let values = min_isr_of(cluster, &[topic]).await.unwrap_or_default();
    if let Some(min_isr) = values.get(name).filter(|min_isr| **min_isr > factor) {
        note(&format!(
            "warning: {name} has {MIN_ISR}={min_isr}, which replication factor {factor} can't provide"
        ));
    }
}
