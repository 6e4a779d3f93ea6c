//! The configurations that throttle reassignments. `--execute --throttle` sets them, `--verify` and `--cancel` remove
//! them.

use std::collections::{BTreeMap, BTreeSet};

use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs};
use admin::groups::TopicPartition;
use admin::partitions::{PlannedReplicas, Reassignment, list_reassignments};
use anyhow::Result;
use terminal::output::note;

use super::{ClusterState, planned_directories, plural};
use crate::toolkit::columns::joined;
use crate::toolkit::report::write_line;

const LEADER_RATE: &str = "leader.replication.throttled.rate";
const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
const DIRECTORIES_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

/// Removes all throttles from every broker and from the topics in the plan, unless a move is running. A broker's rates
/// also hold back the moves of other plans.
pub(super) async fn clear(state: &mut ClusterState, plan: &[PlannedReplicas]) -> Result<()> {
    let mut brokers: BTreeSet<i32> = state.brokers.ids().into_iter().collect();
    let mut is_moving = !list_reassignments(&mut state.brokers, None).await?.is_empty();
    if !state.brokers.are_controllers() {
        is_moving |= state
            .directories(&brokers)
            .await?
            .values()
            .any(|it| it.future.is_some());
    }
    if is_moving {
        note("The throttles stay, because replicas are still moving. Run --verify when all have arrived.");
        return Ok(());
    }
    brokers.extend(plan.iter().flat_map(|planned| &planned.replicas));
    let brokers: Vec<i32> = brokers.into_iter().collect();
    write_line(&format!(
        "Clearing broker-level throttles on broker{} {}",
        plural(brokers.len()),
        joined(&brokers)
    ))?;
    let changes = [LEADER_RATE, FOLLOWER_RATE, DIRECTORIES_RATE].map(ConfigChange::delete);
    let brokers = alive(state, brokers).await;
    alter_each(state, ResourceType::Broker, brokers, &changes).await?;
    let topics: BTreeSet<&str> = plan.iter().map(|planned| planned.topic.as_str()).collect();
    let names: Vec<&str> = topics.into_iter().collect();
    write_line(&format!(
        "Clearing topic-level throttles on topic{} {}",
        plural(names.len()),
        names.join(",")
    ))?;
    let changes = [LEADER_REPLICAS, FOLLOWER_REPLICAS].map(ConfigChange::delete);
    alter_each(state, ResourceType::Topic, names, &changes).await
}

/// Leaves out dead brokers, because a change of a broker's configuration must go to that broker. The active
/// controller takes the changes of all brokers.
async fn alive(state: &mut ClusterState, brokers: impl IntoIterator<Item = i32>) -> Vec<i32> {
    let mut alive = Vec::new();
    for broker in brokers {
        if state.brokers.are_controllers() || state.is_alive(broker).await {
            alive.push(broker);
        }
    }
    alive
}

/// Makes the same changes to each of the named topics or brokers.
async fn alter_each(
    state: &mut ClusterState,
    kind: ResourceType,
    names: impl IntoIterator<Item: ToString>,
    changes: &[ConfigChange],
) -> Result<()> {
    let resources = names
        .into_iter()
        .map(|name| ConfigResource::new(kind, name.to_string()));
    let changes: Vec<_> = resources.map(|resource| (resource, changes.to_vec())).collect();
    alter_configs(&mut state.brokers, &changes, false).await
}

/// The brokers that a reassignment moves a partition from and to.
#[derive(Debug)]
struct Move {
    sources: BTreeSet<i32>,
    destinations: BTreeSet<i32>,
}

/// Sets the replication throttles for the running reassignments and for those in the plan.
pub(super) async fn set(
    state: &mut ClusterState,
    moving: &[Reassignment],
    current: &BTreeMap<TopicPartition, Vec<i32>>,
    plan: &[PlannedReplicas],
    rate: i64,
) -> Result<()> {
    let moves = moves(moving, current, plan);
    let mut topics: BTreeMap<&str, [BTreeSet<String>; 2]> = BTreeMap::new();
    let mut brokers = BTreeSet::new();
    for ((topic, partition), one) in &moves {
        let [leaders, followers] = topics.entry(topic).or_default();
        leaders.extend(one.sources.iter().map(|broker| format!("{partition}:{broker}")));
        followers.extend(one.destinations.iter().map(|broker| format!("{partition}:{broker}")));
        brokers.extend(one.sources.iter().chain(&one.destinations).copied());
    }
    let list = |set: BTreeSet<String>| set.into_iter().collect::<Vec<_>>().join(",");
    let mut changes = Vec::new();
    for (topic, [leaders, followers]) in topics {
        let set = vec![
            ConfigChange::set(LEADER_REPLICAS, list(leaders)),
            ConfigChange::set(FOLLOWER_REPLICAS, list(followers)),
        ];
        changes.push((ConfigResource::new(ResourceType::Topic, topic), set));
    }
    for broker in alive(state, brokers).await {
        let set = vec![
            ConfigChange::set(LEADER_RATE, rate.to_string()),
            ConfigChange::set(FOLLOWER_RATE, rate.to_string()),
        ];
        changes.push((ConfigResource::new(ResourceType::Broker, broker.to_string()), set));
    }
    alter_configs(&mut state.brokers, &changes, false).await?;
    write_line(&format!("The inter-broker throttle limit was set to {rate} B/s"))
}

/// Sets the throttle for moves between log directories, on each broker for which the plan specifies a log directory.
pub(super) async fn set_between_directories(
    state: &mut ClusterState,
    plan: &[PlannedReplicas],
    rate: i64,
) -> Result<()> {
    let brokers: BTreeSet<i32> = planned_directories(plan)
        .into_keys()
        .map(|(broker, _)| broker)
        .collect();
    if brokers.is_empty() {
        note("Warning: the plan names no log directory, so no broker gets --replica-alter-log-dirs-throttle.");
    }
    let change = ConfigChange::set(DIRECTORIES_RATE, rate.to_string());
    alter_each(state, ResourceType::Broker, brokers, &[change]).await?;
    write_line(&format!("The replica-alter-dir throttle limit was set to {rate} B/s"))
}

fn moves(
    moving: &[Reassignment],
    current: &BTreeMap<TopicPartition, Vec<i32>>,
    plan: &[PlannedReplicas],
) -> BTreeMap<TopicPartition, Move> {
    let mut moves: BTreeMap<TopicPartition, Move> = BTreeMap::new();
    for one in moving {
        let held = Move {
            sources: one.origin().into_iter().collect(),
            destinations: one.adding.iter().copied().collect(),
        };
        moves.insert(one.place(), held);
    }
    for planned in plan {
        let place = planned.place();
        let sources = match moves.get(&place) {
            Some(held) => held.sources.clone(),
            None => current.get(&place).into_iter().flatten().copied().collect(),
        };
        let destinations = planned.replicas.iter().filter(|replica| !sources.contains(replica));
        let destinations = destinations.copied().collect();
        moves.insert(place, Move { sources, destinations });
    }
    moves
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_move_goes_from_the_current_to_the_new_replicas() {
        let place = ("t".to_owned(), 0);
        let planned = PlannedReplicas {
            topic: "t".to_owned(),
            partition: 0,
            replicas: vec![2, 4],
            log_dirs: None,
        };
        let current = BTreeMap::from([(place.clone(), vec![1, 2])]);
        let found = moves(&[], &current, std::slice::from_ref(&planned));
        assert_eq!(found[&place].sources, BTreeSet::from([1, 2]));
        assert_eq!(found[&place].destinations, BTreeSet::from([4]));
        let moving = Reassignment {
            topic: "t".to_owned(),
            partition: 0,
            replicas: vec![1, 2, 3],
            adding: vec![3],
            removing: vec![1],
        };
        let found = moves(&[moving], &current, &[planned]);
        assert_eq!(found[&place].sources, BTreeSet::from([1, 2]));
        assert_eq!(found[&place].destinations, BTreeSet::from([4]));
    }
}
