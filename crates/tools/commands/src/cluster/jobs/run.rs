//! The steps of every job: get the plan, ask, start, wait, and write the result.

use std::collections::BTreeMap;

use admin::advice::completed;
use admin::balance::{BalanceClient, BalanceStatus, Job, describe_request, is_passing};
use admin::brokers::{Brokers, metadata_request};
use admin::cluster::LeftBehind;
use admin::connection::Cluster;
use admin::groups::TopicPartition;
use admin::partitions::replicas_of;
use admin::topics::last_kept_logs;
use anyhow::{Result, bail, ensure};
use serde::Serialize;
use terminal::output::note;
use terminal::stop_signal::StopSignal;

use super::arguments::{JobOptions, WaitOptions};
use super::text;
use super::wait::wait_for;
use crate::cluster::drain::{DrainedPartition, name};

const NO_PLAN: &str = "no active controller has sent a plan (see `klamm cluster describe`)";

type Replicas = BTreeMap<TopicPartition, Vec<i32>>;

/// The result of a command.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) broker: Option<i32>,
    pub(super) dry_run: bool,
    /// Whether the command has seen the end of the job.
    pub(super) done: bool,
    #[serde(flatten)]
    pub(super) drain: Option<DrainResult>,
    /// The last status, or the plan of a dry run. A cluster without a balancer has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) balance: Option<BalanceStatus>,
}

/// The partitions of a drain, with the same fields as in a drain without a balancer.
#[derive(Debug, Serialize)]
pub(super) struct DrainResult {
    moved: Vec<DrainedPartition>,
    remaining: Vec<String>,
}

/// Runs a job. A cluster without a balancer gives the error `NoBalancer`, before anything is printed.
pub(super) async fn run(job: Job, options: &JobOptions, wait: &WaitOptions) -> Result<()> {
    let JobOptions { dry_run, output, .. } = options;
    let mut client = BalanceClient::connect(&options.connection).await?;
    let plan = client.call(&job.plan_request(*dry_run && output.is_json())).await;
    let plan = plan.map_err(|it| if is_passing(&it) { it.context(NO_PLAN) } else { it })?;
    let plan = plan.starting_from(&client.call(&describe_request()).await?);
    if let Some(obstacle) = job.obstacle(&plan) {
        bail!("{obstacle}\nnothing was changed");
    }
    let mut left = left_behind(&mut client, job).await?;
    // A command that waits also waits for the logs whose check is pending.
    let blocking = left.as_ref().filter(|left| wait.no_wait || !left.logs.is_empty());
    check_removal(job, blocking, "nothing was changed")?;
    if let Job::Drain { broker, .. } = job
        && let Ok(mut brokers) = Brokers::reach(&options.connection).await
    {
        for kept in last_kept_logs(&mut brokers, &[broker]).await.values() {
            note(&format!("warning: {kept}"));
        }
    }
    let listed = job
        .broker()
        .filter(|_| matches!(job, Job::Drain { .. }) && output.is_json());
    let before = match listed {
        Some(broker) => Some((broker, origins(client.ask(replicas).await?, &plan))),
        None => None,
    };
    let (done, status) = if *dry_run {
        (false, plan)
    } else if job == Job::Balance && plan.moves_total() == 0 && plan.pinned_total == 0 && plan.waits_for.is_empty() {
        (
            true,
            BalanceStatus {
                is_requested: false,
                ..plan
            },
        )
    } else {
        options.agree(job, &text::plan(job, &plan))?;
        carry_out(&mut client, job, wait, &mut left).await?
    };
    let drain = match before {
        Some((broker, before)) if *dry_run => Some(DrainResult::of(broker, &before, &targets(&status), &before)),
        Some((broker, before)) => {
            let now = client.ask(replicas).await?;
            Some(DrainResult::of(broker, &before, &now, &now))
        }
        None => None,
    };
    if done {
        check_removal(
            job,
            left.as_ref(),
            "Its replicas have moved. Don't stop it yet: that unregisters it",
        )?;
    }
    let report = Report {
        broker: job.broker(),
        dry_run: *dry_run,
        done,
        drain,
        balance: Some(status),
    };
    output.write(&report, |report| completed(&text::report(job, report)))?;
    if let Some(warning) = left.as_ref().and_then(LeftBehind::warning) {
        note(&warning);
    }
    ensure!(
        done || *dry_run || wait.no_wait,
        "the work isn't done within the given time"
    );
    Ok(())
}

/// The set-aside logs of the broker that the job drains.
async fn left_behind(client: &mut BalanceClient, job: Job) -> Result<Option<LeftBehind>> {
    let Job::Drain { broker, .. } = job else {
        return Ok(None);
    };
    let connection = client.connection().clone();
    let left = client
        .ask(async |cluster| LeftBehind::ask(&connection, cluster, broker).await)
        .await?;
    Ok(Some(left))
}

/// Set-aside logs are an error for `--remove`, whose text ends with `state`.
fn check_removal(job: Job, left: Option<&LeftBehind>, state: &str) -> Result<()> {
    match (job, left.and_then(LeftBehind::obstacle)) {
        (Job::Drain { remove: true, .. }, Some(obstacle)) => bail!("{obstacle}\n{state}"),
        _ => Ok(()),
    }
}

/// Starts the job. Returns whether it is done, and the last status.
async fn carry_out(
    client: &mut BalanceClient,
    job: Job,
    wait: &WaitOptions,
    left: &mut Option<LeftBehind>,
) -> Result<(bool, BalanceStatus)> {
    const UNKNOWN: &str = "the job may have started (see `klamm cluster describe`)";
    let stop = StopSignal::listen()?;
    let request = job.request();
    let mut status = tokio::select! {
        status = client.call(&request) => status.map_err(|it| if is_passing(&it) { it.context(UNKNOWN) } else { it })?,
        _ = stop.received() => bail!("interrupted: {UNKNOWN}"),
    };
    let done = match job {
        Job::Cordon(_) | Job::Resume(_) | Job::Cancel => true,
        _ if wait.no_wait => false,
        _ => tokio::select! {
            done = wait_for(client, job, &mut status, left, wait.within) => done?,
            _ = stop.received() => bail!("stopped waiting. {}", text::goes_on(job)),
        },
    };
    Ok((done, status))
}

/// The replicas of all partitions, as this broker knows them.
pub(super) async fn replicas(broker: &mut Cluster) -> Result<Replicas> {
    Ok(replicas_of(&broker.call(&metadata_request(None)).await?))
}

/// The replicas before the running moves. During a move, Metadata lists both the old and the new ones.
fn origins(mut replicas: Replicas, status: &BalanceStatus) -> Replicas {
    let running = status.running.iter().filter(|one| !one.topic.is_empty());
    replicas.extend(running.map(|one| ((one.topic.clone(), one.partition), one.from.clone())));
    replicas
}

fn targets(plan: &BalanceStatus) -> Replicas {
    plan.moves()
        .map(|one| ((one.topic.clone(), one.partition), one.to.clone()))
        .collect()
}

impl DrainResult {
    fn of(broker: i32, before: &Replicas, after: &Replicas, now: &Replicas) -> Self {
        let has_broker = |(_, replicas): &(&TopicPartition, &Vec<i32>)| replicas.contains(&broker);
        let moved = before.iter().filter(has_broker).filter_map(|(place, from)| {
            let to = after.get(place).filter(|to| !to.contains(&broker))?;
            Some(DrainedPartition {
                topic: place.0.clone(),
                partition: place.1,
                from: from.clone(),
                to: to.clone(),
            })
        });
        Self {
            moved: moved.collect(),
            remaining: now.iter().filter(has_broker).map(|(place, _)| name(place)).collect(),
        }
    }
}
