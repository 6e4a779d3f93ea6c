//! `klamm cluster reassign`: moves replicas to other brokers, lists running reassignments, or cancels them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::{Duration, Instant};

use admin::balance::{describe_request, status_in};
use admin::brokers::Brokers;
use admin::controllers::USE_A_BROKER;
use admin::groups::TopicPartition;
use admin::partitions::{
    Moves, PlannedReplicas, Reassignment, alter_reassignments, as_targets, carry_out, list_reassignments, parse_move,
    parse_place, read_plan_file,
};
use admin::words::join_ids;
use anyhow::{Result, bail, ensure};
use clap::Args;
use serde::Serialize;
use terminal::connection_options::BrokerOrController;
use terminal::duration::{deadline_in, parse_duration};
use terminal::output::{Output, note, table};
use terminal::progress::Progress;

/// `klamm cluster reassign`.
#[derive(Debug, Args)]
pub struct ReassignArgs {
    /// The new replicas of a partition, as in orders/0=1,2,3; the first one is the preferred leader
    #[arg(value_name = "TOPIC/PARTITION=REPLICAS", value_parser = parse_move)]
    moves: Vec<PlannedReplicas>,
    /// A JSON plan in the format of kafka-reassign-partitions
    #[arg(short, long, value_name = "FILE", conflicts_with = "moves")]
    file: Option<PathBuf>,
    /// List running moves
    #[arg(long, conflicts_with_all = ["moves", "file", "cancel"])]
    list: bool,
    /// Cancel the move of this partition, or all moves if none is named; may be given more than once
    #[arg(
        long,
        value_name = "TOPIC/PARTITION",
        num_args = 0..=1,
        value_parser = parse_place,
        conflicts_with_all = ["moves", "file"]
    )]
    cancel: Option<Vec<TopicPartition>>,
    /// Maximum number of partitions that move at the same time [default: all]
    #[arg(long, value_name = "PARTITIONS", value_parser = clap::value_parser!(u32).range(1..))]
    at_once: Option<u32>,
    /// Start the moves without waiting until they are done
    #[arg(long, conflicts_with_all = ["within", "at_once"])]
    no_wait: bool,
    /// How long to wait, as in 90s, 10m, 2h [default: until all moves are done]
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    within: Option<Duration>,
    #[command(flatten)]
    connection: BrokerOrController,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct ReassignedPartition {
    topic: String,
    partition: i32,
    replicas: Vec<i32>,
    state: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

impl ReassignArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let mut brokers = Brokers::reach(&self.connection).await?;
        if self.list {
            let moving = list_reassignments(&mut brokers, None).await?;
            return self.output.write(&moving, |moving| render_moving(moving));
        }
        if let Some(places) = &self.cancel {
            return self.cancel_moves(&mut brokers, places).await;
        }
        // The checks before and after a move read the partitions, which a controller doesn't describe.
        ensure!(
            !brokers.are_controllers(),
            "--bootstrap-controller works only with --list and --cancel; {USE_A_BROKER}"
        );
        let plan = match &self.file {
            Some(file) => read_plan_file(file)?,
            None => self.moves.clone(),
        };
        let targets = as_targets(&plan)?;
        if targets.is_empty() {
            bail!("nothing to move: name partitions, or give --file. To see running reassignments, use --list");
        }
        let at_once = self.at_once.map_or(targets.len(), |count| count as usize);
        let deadline = match (self.no_wait, self.within) {
            (true, _) => Some(Instant::now()),
            (false, within) => within.and_then(deadline_in),
        };
        let moves = Moves {
            targets: &targets,
            begun: BTreeSet::new(),
            at_once,
            // A plan may change the number of replicas.
            factor_may_change: true,
            deadline: deadline.map(Into::into),
        };
        let moved = carry_out(&self.connection, &mut brokers, moves, &mut Progress::begin()).await?;
        let results: Vec<ReassignedPartition> = targets
            .into_iter()
            .map(|(place, replicas)| {
                let missed = moved.missed.get(&place);
                let refused = moved.refused.get(&place);
                ReassignedPartition {
                    state: match (refused, missed) {
                        (Some(_), _) => "refused",
                        (None, Some(_)) => "not moved",
                        (None, None) if moved.done.contains(&place) => "moved",
                        (None, None) => "moving",
                    },
                    error: refused.or(missed).map(ToString::to_string),
                    topic: place.0,
                    partition: place.1,
                    replicas,
                }
            })
            .collect();
        self.output.write(&results, |results| render(results))?;
        self.note_balancer_work().await;
        let errors: Vec<&str> = results.iter().filter_map(|one| one.error.as_deref()).collect();
        ensure!(errors.is_empty(), errors.join("\n"));
        if !self.no_wait && !moved.remaining.is_empty() {
            bail!(
                "{} partitions are still moving or waiting; see `klamm cluster reassign --list`",
                moved.remaining.len()
            );
        }
        Ok(())
    }

    /// Names the balancer's jobs that go on. Without a balancer, or the permission to see it, there is nothing to say.
    async fn note_balancer_work(&self) {
        let response = self.connection.call(&describe_request()).await;
        let Ok(status) = response.and_then(|response| status_in(&response)) else {
            return;
        };
        let draining = status.brokers.iter().filter(|it| it.is_draining() && it.replicas > 0);
        let draining = Vec::from_iter(draining.map(|broker| broker.id));
        for id in &draining {
            note(&format!(
                "note: the drain of broker {id} goes on, and moves all its replicas. `klamm cluster resume {id}` ends it"
            ));
        }
        if draining.is_empty() && self.cancel.as_ref().is_some_and(Vec::is_empty) && status.moves_total() > 0 {
            note(
                "note: the balancer starts further moves. See `klamm cluster describe` and `klamm cluster balance --cancel`",
            );
        }
    }

    async fn cancel_moves(&self, brokers: &mut Brokers, places: &[TopicPartition]) -> Result<()> {
        let places = if places.is_empty() {
            let moving = list_reassignments(brokers, None).await?;
            moving.iter().map(Reassignment::place).collect()
        } else {
            places.to_vec()
        };
        let wanted: BTreeMap<TopicPartition, Option<Vec<i32>>> =
            places.into_iter().map(|place| (place, None)).collect();
        let mut refused = BTreeMap::new();
        if !wanted.is_empty() {
            refused = alter_reassignments(brokers, &wanted, true).await?;
        }
        let taken: Vec<String> = wanted
            .keys()
            .filter(|place| !refused.contains_key(place))
            .map(|(topic, partition)| format!("{topic}/{partition}"))
            .collect();
        self.output.write(&taken, |taken| match taken.as_slice() {
            [] => "no move was cancelled".to_owned(),
            taken => format!("cancelled the moves of {}", taken.join(", ")),
        })?;
        self.note_balancer_work().await;
        let errors: Vec<String> = refused.values().map(ToString::to_string).collect();
        ensure!(errors.is_empty(), errors.join("\n"));
        Ok(())
    }
}

fn render_moving(moving: &[Reassignment]) -> String {
    if moving.is_empty() {
        return "nothing moves".to_owned();
    }
    let rows = moving.iter().map(|one| {
        [
            one.topic.clone(),
            one.partition.to_string(),
            join_ids(&one.replicas),
            join_ids(&one.adding),
            join_ids(&one.removing),
        ]
    });
    table(&["topic", "partition", "replicas", "adding", "removing"], rows)
}

fn render(results: &[ReassignedPartition]) -> String {
    let rows = results.iter().map(|one| {
        [
            one.topic.clone(),
            one.partition.to_string(),
            join_ids(&one.replicas),
            one.state.to_owned(),
        ]
    });
    table(&["topic", "partition", "replicas", "state"], rows)
}
