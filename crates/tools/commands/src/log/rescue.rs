//! `klamm log rescue`: takes set-aside logs back as a topic.
//!
//! For each topic, the command inspects the logs, claims the chosen ones for a new topic id, and creates the topic. No
//! step deletes a record, so the command can be repeated after an interruption.

use std::collections::{BTreeMap, BTreeSet};

use admin::brokers::{Brokers, describe_cluster};
use admin::cluster::AsideLog;
use admin::connection::Connection;
use admin::output::{Output, join_ids, note, table};
use admin::pair::parse_config;
use admin::topics::wait_for_leaders;
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use metadata::proto::set_aside_call::Call;
use metadata::proto::{ConfigEntry, RescueTopicRequest, SetAsidePaths, SetTopicAsideRequest};
use metadata::rescue_plan::{Candidate, KEEPING, in_rescue_order, is_ambiguous, plan, topic_losing_offsets};
use serde::Serialize;
use wire::messages::MetadataResponse;

use super::set_aside::{aside_logs, call, call_about};

/// A higher partition number comes from a damaged directory name. The rescue would create all partitions below it.
const PARTITIONS_MAX: i32 = 100_000;

/// `klamm log rescue`.
#[derive(Debug, Args)]
pub struct RescueArgs {
    /// The topic whose logs are set aside
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    topic: Option<String>,
    /// Rescue every topic that has set-aside logs, the internal topics last
    #[arg(long)]
    all: bool,
    /// The name of the rescued topic, if its own name is taken
    #[arg(long = "as", value_name = "NEW_NAME", conflicts_with_all = ["all", "replace"])]
    new_name: Option<String>,
    /// Only the logs with this topic id, as `klamm log list` shows it
    #[arg(long, allow_hyphen_values = true, conflicts_with = "all")]
    id: Option<String>,
    /// If the name is taken, set that topic aside too. Each partition then gets the longer log. Stop the clients first
    #[arg(long)]
    replace: bool,
    /// A configuration of the rescued topic; may be given more than once [default: unlimited retention, no compaction]
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config, conflicts_with = "all")]
    configs: Vec<(String, String)>,
    /// Go on although brokers are down, which may have more complete logs
    #[arg(long)]
    ignore_missing_brokers: bool,
    #[command(flatten)]
    connection: Connection,
    #[command(flatten)]
    output: Output,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Rescued {
    topic: String,
    /// The log end offset of each partition.
    log_end_offsets: Vec<i64>,
    /// The partitions of which no broker had a log.
    missing_partitions: Vec<i32>,
    /// The number of logs with records or damaged bytes that stay aside.
    logs_left_aside: usize,
}

/// The rescue of one topic.
struct Rescue {
    /// The name of the set-aside logs.
    source: String,
    request: RescueTopicRequest,
    candidates: Vec<Candidate>,
}

impl RescueArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut brokers, metadata) = Brokers::of(&self.connection).await?;
        self.check_all_brokers_run().await?;
        let logs = aside_logs(&mut brokers).await?;
        let mut existing = names_in(&metadata);
        let (mut rescues, mut failures) = (Vec::new(), Vec::new());
        for source in self.sources(&logs)? {
            match self.prepare(&mut brokers, source, &logs, &existing).await {
                Ok(Some(rescue)) => {
                    existing.insert(rescue.request.name.clone());
                    rescues.push(rescue);
                }
                Ok(None) => note(&format!("{source} exists, and only empty logs of it were left aside")),
                Err(error) => failures.push(format!("{source}: {error:#}")),
            }
        }
        if self.replace {
            set_namesakes_aside(&mut brokers, &mut rescues).await?;
        }
        let mut rescued = Vec::new();
        for rescue in rescues {
            let what = format!(
                "rescuing {} was interrupted: repeat the command, without --replace",
                rescue.source
            );
            rescued.push(carry_out(&mut brokers, rescue).await.context(what)?);
        }
        if !rescued.is_empty() || failures.is_empty() {
            let names: Vec<&str> = rescued.iter().map(|rescued| rescued.topic.as_str()).collect();
            if !wait_for_leaders(&mut brokers, &names).await? {
                note("some partitions have no leader yet: see `klamm cluster describe`");
            }
            self.report(&rescued)?;
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    async fn check_all_brokers_run(&self) -> Result<()> {
        let cluster = describe_cluster(&mut self.connection.connect().await?, true).await?;
        let fenced = cluster.brokers.iter().filter(|broker| broker.is_fenced);
        let down: Vec<i32> = fenced.map(|broker| broker.broker_id.0).collect();
        ensure!(
            down.is_empty() || self.ignore_missing_brokers,
            "broker {} is down, and may have the most complete logs: start it, or give --ignore-missing-brokers",
            join_ids(&down)
        );
        Ok(())
    }

    /// The names to rescue.
    fn sources<'a>(&'a self, logs: &'a [AsideLog]) -> Result<Vec<&'a str>> {
        let names: BTreeSet<&str> = logs.iter().map(|log| log.topic.as_str()).collect();
        if let Some(topic) = self.topic.as_deref() {
            ensure!(
                names.contains(topic),
                "no log of {topic} is set aside: see `klamm log list`"
            );
            return Ok(vec![topic]);
        }
        Ok(in_rescue_order(names))
    }

    /// Inspects a topic's logs, and lets the controller check the request. Returns `None` if an earlier run has rescued
    /// the topic.
    async fn prepare(
        &self,
        brokers: &mut Brokers,
        source: &str,
        logs: &[AsideLog],
        existing: &BTreeSet<String>,
    ) -> Result<Option<Rescue>> {
        let name = self.new_name.as_deref().unwrap_or(source);
        let is_chosen = |log: &&AsideLog| log.topic == source && self.id.as_ref().is_none_or(|id| id == log.id_text());
        let candidates = inspect(brokers, logs.iter().filter(is_chosen)).await?;
        ensure!(!candidates.is_empty(), "no log has this id: see `klamm log list`");
        ensure!(
            candidates.iter().all(|found| found.log.partition < PARTITIONS_MAX),
            "a log has an impossible partition number: see `klamm log list {source}`"
        );
        let has_records = candidates.iter().any(|found| found.summary.log_end_offset > 0);
        if existing.contains(source) && !has_records && self.new_name.is_none() {
            let (empty, damaged): (Vec<_>, Vec<_>) = candidates.iter().partition(|found| found.is_empty());
            call_about(brokers, empty.iter().map(|empty| &empty.log), Call::Discard).await?;
            if !damaged.is_empty() {
                note(&format!(
                    "the .damaged files of {source} stay aside until `klamm log discard {source}`"
                ));
            }
            return Ok(None);
        }
        ensure!(
            self.replace || !existing.contains(name),
            "the topic {name} exists: give another name with --as, or give --replace"
        );
        ensure!(
            !is_ambiguous(&candidates),
            "the logs have several topic ids: choose one from `klamm log list` with --id"
        );
        let is_waiting = |log: &&AsideLog| log.topic != source && !existing.contains(&log.topic);
        if let Some(topic) = topic_losing_offsets(name, logs.iter().filter(is_waiting)) {
            bail!("the offsets of {topic} would be deleted: first rescue or discard that topic, or give --all");
        }
        let keeping = KEEPING.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let configs = keeping.iter().chain(&self.configs).map(|(key, value)| ConfigEntry {
            key: key.clone(),
            value: Some(value.clone()),
        });
        let mut request = RescueTopicRequest {
            name: name.to_owned(),
            configs: configs.collect(),
            replace: self.replace,
            ..RescueTopicRequest::default()
        };
        let broker = any_of(brokers)?;
        request.topic_id = call(brokers, broker, Call::RescueTopic(request.clone()), 0)
            .await?
            .topic_id;
        Ok(Some(Rescue {
            source: source.to_owned(),
            request,
            candidates,
        }))
    }

    fn report(&self, rescued: &[Rescued]) -> Result<()> {
        if rescued.is_empty() {
            return self.output.write(&rescued, |_| "there is nothing to rescue".to_owned());
        }
        note(
            "Unless --config says otherwise, rescued topics keep all records. Set their retention and cleanup.policy \
             with `klamm config alter topic`.",
        );
        self.output.write(&rescued, |rescued| {
            let row = |rescued: &Rescued| {
                [
                    rescued.topic.clone(),
                    rescued.log_end_offsets.len().to_string(),
                    join_ids(&rescued.missing_partitions),
                    rescued.logs_left_aside.to_string(),
                ]
            };
            let header = ["rescued", "partitions", "without a log", "logs left aside"];
            table(&header, rescued.iter().map(row))
        })
    }
}

fn names_in(metadata: &MetadataResponse) -> BTreeSet<String> {
    let names = metadata.topics.iter().filter_map(|topic| topic.name.as_ref());
    names.map(|name| name.to_string()).collect()
}

fn any_of(brokers: &Brokers) -> Result<i32> {
    brokers.ids().first().copied().context("no broker is running")
}

async fn inspect<'a>(brokers: &mut Brokers, logs: impl IntoIterator<Item = &'a AsideLog>) -> Result<Vec<Candidate>> {
    let replies = call_about(brokers, logs, Call::Inspect).await?;
    let pairs = replies
        .into_iter()
        .flat_map(|(logs, reply)| logs.into_iter().zip(reply.logs));
    let candidate = |(log, summary): (&AsideLog, _)| Candidate {
        log: log.clone(),
        summary,
    };
    Ok(pairs.map(candidate).collect())
}

/// Sets the topics aside that have the names of the rescues, and adds their logs and configurations to the rescues. The
/// coordinators' topics go first, so that no coordinator sees a topic missing.
async fn set_namesakes_aside(brokers: &mut Brokers, rescues: &mut [Rescue]) -> Result<()> {
    let (broker, mut offset) = (any_of(brokers)?, 0);
    for Rescue { request, .. } in rescues.iter_mut().rev() {
        let name = request.name.clone();
        let reply = call(brokers, broker, Call::SetTopicAside(SetTopicAsideRequest { name }), 0).await?;
        let text = |entry: &ConfigEntry| format!("{}={}", entry.key, entry.value.as_deref().unwrap_or_default());
        if !reply.configs.is_empty() {
            let configs: Vec<String> = reply.configs.iter().map(text).collect();
            note(&format!("{} had the configuration {}", request.name, configs.join(" ")));
        }
        // Of two entries with one key, the later one counts.
        request.configs.splice(..0, reply.configs);
        offset = offset.max(reply.metadata_offset);
    }
    for broker in brokers.ids() {
        call(brokers, broker, Call::Inspect(SetAsidePaths::default()), offset).await?;
    }
    let mut by_topic: BTreeMap<String, Vec<AsideLog>> = BTreeMap::new();
    for log in aside_logs(brokers).await? {
        by_topic.entry(log.topic.clone()).or_default().push(log);
    }
    for rescue in rescues {
        let mut logs = by_topic.remove(&rescue.source).unwrap_or_default();
        logs.retain(|log| rescue.candidates.iter().all(|known| known.log != *log));
        rescue.candidates.extend(inspect(brokers, &logs).await?);
    }
    Ok(())
}

async fn carry_out(brokers: &mut Brokers, rescue: Rescue) -> Result<Rescued> {
    let (mut request, candidates) = (rescue.request, rescue.candidates);
    let plan = plan(&candidates);
    let claim = |paths| {
        Call::Claim(SetAsidePaths {
            topic_id: request.topic_id.clone(),
            ..paths
        })
    };
    call_about(brokers, plan.taken.iter().map(|taken| &taken.log), claim).await?;
    request.highest_producer_id = plan.highest_producer_id();
    request.partitions = plan.partitions;
    let (topic, broker) = (request.name.clone(), any_of(brokers)?);
    call(brokers, broker, Call::RescueTopic(request), 0).await?;
    let (empty, with_records): (Vec<_>, Vec<_>) = plan.left.into_iter().partition(|left| left.is_empty());
    call_about(brokers, empty.iter().map(|empty| &empty.log), Call::Discard).await?;
    Ok(Rescued {
        topic,
        log_end_offsets: plan.ends,
        missing_partitions: plan.missing,
        logs_left_aside: with_records.len(),
    })
}
