//! `klamm cluster drain` without a balancer: the command plans the moves, starts them, and waits for them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::advice::completed;
use admin::brokers::Brokers;
use admin::cluster::LeftBehind;
use admin::connection::Connection;
use admin::groups::TopicPartition;
use admin::partitions::{
    Candidate, DrainPlan, Moves, PlacedPartition, Reassignment, Stuck, carry_out, describe_log_dirs,
    list_reassignments, plan_drain, replicas_of,
};
use admin::words::join_ids;
use anyhow::{Result, bail, ensure};
use serde::Serialize;
use terminal::duration::deadline_in;
use terminal::output::{Output, note, table};
use terminal::progress::Progress;
use types::Check;
use wire::messages::MetadataResponse;

use crate::question::confirm;

/// The maximum number of partitions to list in a message. The JSON output has all of them.
const NAMED: usize = 20;
/// The maximum number of reassignment rounds. More than one may be needed, because topics created during the drain may
/// place new replicas on the broker.
const ROUNDS_MAX: usize = 5;

/// A drain that ends with its command.
#[derive(Debug)]
pub(super) struct CommandDrain {
    pub(super) broker: i32,
    pub(super) at_once: u32,
    pub(super) within: Option<Duration>,
    pub(super) dry_run: bool,
    pub(super) yes: bool,
    pub(super) connection: Connection,
    pub(super) output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Drained {
    broker: i32,
    dry_run: bool,
    done: bool,
    moved: Vec<DrainedPartition>,
    /// Partitions that still have a replica on the broker.
    remaining: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DrainedPartition {
    pub(super) topic: String,
    pub(super) partition: i32,
    pub(super) from: Vec<i32>,
    pub(super) to: Vec<i32>,
}

impl CommandDrain {
    pub(super) async fn run(self) -> Result<()> {
        if !self.yes && !self.dry_run {
            let (plan, _) = self.drain(true).await?;
            if !plan.moved.is_empty() {
                note(&moves_table(&plan.moved));
                confirm(&format!("Drain broker {}?", self.broker))?;
            }
        }
        let (drained, mut failures) = self.drain(self.dry_run).await?;
        if drained.remaining.is_empty() {
            self.check_hidden_topics().await?.into_result()?;
        }
        self.output.write(&drained, |it| completed(&render(it)))?;
        let left = LeftBehind::ask(&self.connection, &mut self.connection.connect().await?, self.broker).await;
        if let Some(warning) = left.unwrap_or_else(|_| LeftBehind::of(self.broker, &[])).warning() {
            note(&warning);
        }
        if !drained.remaining.is_empty() && !self.dry_run {
            failures.push(format!(
                "broker {} still has {} replicas: {}; started moves continue, run this command again for the others",
                self.broker,
                drained.remaining.len(),
                shortened(&drained.remaining)
            ));
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    /// Metadata leaves out the topics that the user may not describe. A running broker's log directories show them.
    async fn check_hidden_topics(&self) -> Result<Check> {
        let (mut brokers, metadata) = Brokers::of(&self.connection).await?;
        let (mut check, known) = (Check::default(), replicas_of(&metadata));
        if brokers.ids().contains(&self.broker) {
            let directories = check.look("the broker's disks", describe_log_dirs(&mut brokers, self.broker).await);
            for replica in directories.into_iter().flatten().flat_map(|it| it.replicas) {
                if !known.contains_key(&replica.place) {
                    check.miss(
                        name(&replica.place),
                        "the broker has this replica, but the user needs Describe on its topic",
                    );
                }
            }
        }
        Ok(check)
    }

    /// Returns the result, and the errors of the moves that have failed.
    async fn drain(&self, dry_run: bool) -> Result<(Drained, Vec<String>)> {
        let deadline = self.within.and_then(deadline_in);
        let mut drained = Drained {
            broker: self.broker,
            dry_run,
            done: false,
            moved: Vec::new(),
            remaining: Vec::new(),
        };
        let mut failures: BTreeMap<TopicPartition, String> = BTreeMap::new();
        // The extra last round starts no moves. It only checks whether the broker is empty.
        for round in 0..=ROUNDS_MAX {
            // Read the reassignments before the metadata. In this order, the final replicas are computed correctly even
            // if a reassignment ends between the two requests.
            let moving = list_reassignments(&mut Brokers::reach(&self.connection).await?, None).await?;
            let (mut brokers, metadata) = Brokers::of(&self.connection).await?;
            let mut partitions = placed(&mut brokers, &metadata, &moving, self.broker).await;
            apply_finished(&mut partitions, &drained.moved);
            let leaving = leaving(&moving, self.broker);
            // Metadata no longer names a dead broker once the first round has emptied it.
            let is_being_left = round > 0 || !leaving.is_empty();
            let plan = self.plan(&mut brokers, &metadata, &partitions, is_being_left).await?;
            refuse_stuck_partitions(self.broker, &plan, drained.moved.len())?;
            let begun: BTreeSet<TopicPartition> = leaving.keys().cloned().collect();
            let mut targets = plan.targets;
            targets.extend(leaving);
            drained.remaining = targets.keys().map(name).collect();
            if targets.is_empty() || round == ROUNDS_MAX {
                break;
            }
            let moves = |place: &TopicPartition, to: &[i32]| DrainedPartition {
                from: origin(place, &moving, &partitions),
                topic: place.0.clone(),
                partition: place.1,
                to: to.to_vec(),
            };
            if dry_run {
                drained.moved = targets.iter().map(|(place, to)| moves(place, to)).collect();
                break;
            }
            let wanted = Moves {
                targets: &targets,
                begun,
                at_once: self.at_once as usize,
                // Make the controller refuse a change of the replication factor. If another client has just started a
                // reassignment, the metadata lists both the old and the new replicas. A target list computed from it
                // would wrongly keep them all.
                factor_may_change: false,
                deadline: deadline.map(Into::into),
            };
            let moved = carry_out(&self.connection, &mut brokers, wanted, &mut Progress::begin()).await?;
            let done = targets.iter().filter(|(place, _)| moved.done.contains(*place));
            drained.moved.extend(done.map(|(place, to)| moves(place, to)));
            drained.remaining = moved.remaining.iter().chain(moved.refused.keys()).map(name).collect();
            failures.retain(|place, _| !moved.done.contains(place));
            let failed = moved.refused.into_iter().chain(moved.missed);
            failures.extend(failed.map(|(place, error)| (place, error.to_string())));
            if !drained.remaining.is_empty() {
                break;
            }
        }
        drained.done = !dry_run && drained.remaining.is_empty();
        Ok((drained, failures.into_values().collect()))
    }

    async fn plan(
        &self,
        brokers: &mut Brokers,
        metadata: &MetadataResponse,
        partitions: &[PlacedPartition],
        is_being_left: bool,
    ) -> Result<DrainPlan> {
        let is_known = is_being_left
            || brokers.ids().contains(&self.broker)
            || partitions
                .iter()
                .any(|partition| partition.replicas.contains(&self.broker));
        if !is_known {
            bail!("there is no broker {}; see `klamm cluster describe`", self.broker);
        }
        let mut others = BTreeMap::new();
        for broker in metadata.brokers.iter().filter(|broker| broker.node_id.0 != self.broker) {
            let candidate = Candidate {
                rack: broker.rack.as_ref().map(ToString::to_string),
                room: room(brokers, broker.node_id.0).await,
            };
            others.insert(broker.node_id.0, candidate);
        }
        Ok(plan_drain(self.broker, &others, partitions))
    }
}

/// Returns all partitions, each with the replicas that it will have after the running reassignments. A partition's size
/// is the size of its replica on `broker`. The size is 0 if `broker` has no such replica or doesn't answer.
async fn placed(
    brokers: &mut Brokers,
    metadata: &MetadataResponse,
    moving: &[Reassignment],
    broker: i32,
) -> Vec<PlacedPartition> {
    let mut sizes: BTreeMap<TopicPartition, u64> = BTreeMap::new();
    for directory in describe_log_dirs(brokers, broker).await.unwrap_or_default() {
        let replicas = directory.replicas.into_iter();
        sizes.extend(replicas.map(|replica| (replica.place, u64::try_from(replica.size).unwrap_or(0))));
    }
    let places = replicas_after_moves(replicas_of(metadata), moving).into_iter();
    places
        .map(|(place, replicas)| PlacedPartition {
            replicas,
            bytes: sizes.get(&place).copied().unwrap_or(0),
            place,
        })
        .collect()
}

/// The replicas that each partition will have when the running reassignments finish. During a reassignment, metadata
/// lists both the old and the new replicas, so a plan based on metadata alone would keep them all.
fn replicas_after_moves(
    mut replicas: BTreeMap<TopicPartition, Vec<i32>>,
    moving: &[Reassignment],
) -> BTreeMap<TopicPartition, Vec<i32>> {
    replicas.extend(moving.iter().map(|one| (one.place(), one.target())));
    replicas
}

/// Partitions that are already moving off the broker, with their new replicas.
fn leaving(moving: &[Reassignment], broker: i32) -> BTreeMap<TopicPartition, Vec<i32>> {
    let leaving = moving.iter().filter(|one| one.removing.contains(&broker));
    leaving.map(|one| (one.place(), one.target())).collect()
}

/// The replicas that a partition had before its running reassignment. Without a reassignment, its current replicas.
fn origin(place: &TopicPartition, moving: &[Reassignment], partitions: &[PlacedPartition]) -> Vec<i32> {
    let moving = moving.iter().find(|one| one.place() == *place);
    let placed = || partitions.iter().find(|one| one.place == *place);
    moving
        .map(Reassignment::origin)
        .or_else(|| placed().map(|one| one.replicas.clone()))
        .unwrap_or_default()
}

/// The free space in the broker's fullest log directory. The fullest one counts, because the broker may put a new
/// replica into any of its directories.
async fn room(brokers: &mut Brokers, broker: i32) -> Option<u64> {
    match describe_log_dirs(brokers, broker).await {
        Ok(directories) => {
            let healthy = directories.iter().filter(|directory| directory.error_code == 0);
            healthy.filter_map(|directory| directory.usable_bytes).min()
        }
        Err(error) => {
            note(&format!(
                "note: the free space of broker {broker} is unknown: {error:#}"
            ));
            None
        }
    }
}

/// Returns an error unless every replica can be moved, because a broker that keeps some replicas can't be removed.
fn refuse_stuck_partitions(broker: i32, plan: &DrainPlan, moved: usize) -> Result<()> {
    if plan.stuck.is_empty() {
        return Ok(());
    }
    let named = plan.stuck.iter().map(|(place, stuck)| match stuck {
        Stuck::TooFewBrokers { replicas, left } => {
            format!(
                "{} has {replicas} replicas, but only {left} other brokers are alive",
                name(place)
            )
        }
        Stuck::NoRoom { bytes } => format!(
            "{} has {bytes} bytes, more than any other broker can spare",
            name(place)
        ),
    });
    let mut lines: Vec<String> = named.take(NAMED).map(|line| format!("  {line}")).collect();
    let more = plan.stuck.len().saturating_sub(NAMED);
    if more > 0 {
        lines.push(format!("  and {more} more partitions"));
    }
    bail!(
        "broker {broker} can't be drained completely. {moved} partitions were moved, but these can't be moved:\n{}\n\
         Add a broker, or lower the replication factor with `klamm cluster reassign`",
        lines.join("\n")
    )
}

pub(super) fn name(place: &TopicPartition) -> String {
    format!("{}-{}", place.0, place.1)
}

fn shortened(names: &[String]) -> String {
    let shown = names[..names.len().min(NAMED)].join(", ");
    match names.len().saturating_sub(NAMED) {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

fn moves_table(moved: &[DrainedPartition]) -> String {
    let rows = moved.iter().map(|one| {
        [
            one.topic.clone(),
            one.partition.to_string(),
            join_ids(&one.from),
            join_ids(&one.to),
        ]
    });
    table(&["topic", "partition", "from", "to"], rows)
}

fn render(drained: &Drained) -> String {
    let mut text = String::new();
    if !drained.moved.is_empty() {
        text = format!("{}\n", moves_table(&drained.moved));
    }
    let broker = drained.broker;
    text.push_str(&match (drained.dry_run, drained.remaining.len()) {
        (true, 0) => format!("broker {broker} has no replicas"),
        (true, _) => format!("nothing was moved; without --dry-run broker {broker} would have no replicas"),
        (false, 0) => format!(
            "broker {broker} has no replicas. New topics may place replicas on it, so run \
             `klamm cluster safe-to-stop {broker}` and stop it now"
        ),
        (false, left) => format!("broker {broker} still has {left} replicas"),
    });
    text
}

/// A broker whose metadata lags still lists the old replicas of a finished move beside the new ones.
fn apply_finished(partitions: &mut [PlacedPartition], moved: &[DrainedPartition]) {
    let finished: BTreeMap<_, _> = moved
        .iter()
        .map(|it| ((it.topic.clone(), it.partition), &it.to))
        .collect();
    for partition in partitions {
        if let Some(&to) = finished.get(&partition.place)
            && to.iter().all(|id| partition.replicas.contains(id))
        {
            partition.replicas.clone_from(to);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drain_plans_with_the_replicas_after_running_moves() {
        let moving = |partition, adding: &[i32], removing: &[i32]| Reassignment {
            topic: "t".to_owned(),
            partition,
            replicas: vec![4, 2, 3, 1],
            adding: adding.to_vec(),
            removing: removing.to_vec(),
        };
        let place = |index| ("t".to_owned(), index);
        // Partition 0 is moving off broker 1, partition 1 is moving to it, partition 2 doesn't move.
        let moving = [moving(0, &[4], &[1]), moving(1, &[1], &[3])];
        let metadata = BTreeMap::from([
            (place(0), vec![4, 2, 3, 1]),
            (place(1), vec![4, 2, 3, 1]),
            (place(2), vec![1, 2, 3]),
        ]);
        let replicas = replicas_after_moves(metadata, &moving);
        let partitions: Vec<PlacedPartition> = replicas
            .into_iter()
            .map(|(place, replicas)| PlacedPartition {
                place,
                replicas,
                bytes: 1,
            })
            .collect();
        let others = [2, 3, 4, 5].map(|id| (id, Candidate::default()));
        let plan = plan_drain(1, &BTreeMap::from(others), &partitions);
        assert!(plan.stuck.is_empty());
        assert!(!plan.targets.contains_key(&place(0)), "it is already moving off");
        assert!(plan.targets.values().all(|replicas| replicas.len() == 3));
        assert_eq!(plan.targets.len(), 2);
        assert_eq!(leaving(&moving, 1), BTreeMap::from([(place(0), vec![4, 2, 3])]));
        assert_eq!(origin(&place(0), &moving, &partitions), [2, 3, 1]);
        assert_eq!(origin(&place(2), &moving, &partitions), [1, 2, 3]);
    }

    #[test]
    fn a_refused_drain_names_the_partitions_and_the_reason() {
        let mut plan = DrainPlan::default();
        refuse_stuck_partitions(1, &plan, 0).unwrap();
        for index in 0..25 {
            let stuck = Stuck::TooFewBrokers { replicas: 3, left: 2 };
            plan.stuck.insert(("t".to_owned(), index), stuck);
        }
        let error = refuse_stuck_partitions(1, &plan, 0).unwrap_err().to_string();
        assert!(
            error.contains("t-0 has 3 replicas, but only 2 other brokers are alive"),
            "{error}"
        );
        assert!(error.contains("and 5 more partitions"), "{error}");
    }
}
