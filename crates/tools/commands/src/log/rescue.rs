//! `klamm log rescue`: takes set-aside logs back as a topic.
//!
//! The command first plans all topics, and changes nothing meanwhile. `rescue_steps` carries the plans out.

use std::collections::{BTreeMap, BTreeSet};

use admin::brokers::{Brokers, describe_cluster};
use admin::cluster::AsideLog;
use admin::topics::{Accepted, RecoveryPlan, wait_for_leaders};
use admin::words::join_ids;
use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use metadata::proto::set_aside_call::Call;
use metadata::proto::{ConfigEntry, OutlookRequest, RescueTopicRequest, TransactionFate};
use metadata::rescue_plan::{Candidate, KEEPING, in_rescue_order, is_ambiguous, logs_meant, topic_losing_offsets};
use terminal::connection_options::ConnectionArgs;
use terminal::output::{Output, note, table};
use terminal::pair::parse_config;
use types::TopicId;

use super::rescue_steps::{Rescue, Rescued, any_of, carry_out, inspect, set_namesakes_aside};
use super::set_aside::{aside_logs, call, call_about};

const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// A higher partition number comes from a damaged directory name. The rescue would create all partitions below it.
const PARTITIONS_MAX: i32 = 100_000;

/// `klamm log rescue`.
#[derive(Debug, Args)]
pub struct RescueArgs {
    /// The topic whose logs are set aside
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    topic: Option<String>,
    /// Rescue every topic that has set-aside logs, the internal topics last. Deleted topics are left out
    #[arg(long)]
    all: bool,
    /// The name of the rescued topic, if its own name is taken
    #[arg(long = "as", value_name = "NEW_NAME", conflicts_with_all = ["all", "replace"])]
    new_name: Option<String>,
    /// Only the logs with this topic id, as `klamm log list` shows it
    #[arg(long, allow_hyphen_values = true, conflicts_with = "all")]
    id: Option<String>,
    /// If the name is taken, set that topic aside too. Without --id, each partition gets the longer log. Stop the clients first
    #[arg(long)]
    replace: bool,
    /// A setting of the rescued topic; may be given more than once [default: unlimited retention, no compaction]
    #[arg(short, long = "config", value_name = "KEY=VALUE", value_parser = parse_config, conflicts_with = "all")]
    configs: Vec<(String, String)>,
    /// Continue even if brokers are down, which may have more complete logs
    #[arg(long)]
    ignore_missing_brokers: bool,
    /// Rescue __consumer_offsets although other topics stay aside. Their groups lose their offsets
    #[arg(long)]
    accept_lost_offsets: bool,
    /// Continue even if the outcome of an open transaction is lost. It is then usually aborted in this topic
    #[arg(long)]
    accept_open_transactions: bool,
    /// Continue even if the ACLs let more users read the new name than the old one
    #[arg(long)]
    accept_new_readers: bool,
    /// Only show the plan. The exit code is 1 if a real run would stop
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectionArgs,
    #[command(flatten)]
    output: Output,
}

/// The cluster before the rescue.
struct Found {
    logs: Vec<AsideLog>,
    topics: BTreeMap<String, TopicId>,
}

impl RescueArgs {
    pub(crate) async fn run(self) -> Result<()> {
        let (mut brokers, metadata) = Brokers::of(&self.connection).await?;
        self.check_all_brokers_run().await?;
        let found = Found {
            logs: aside_logs(&mut brokers).await?,
            topics: metadata
                .topics
                .iter()
                .filter_map(|topic| Some((topic.name.as_ref()?.to_string(), TopicId(topic.topic_id))))
                .collect(),
        };
        let accepted = Accepted {
            open_transactions: self.accept_open_transactions,
            new_readers: self.accept_new_readers,
            ..Accepted::default()
        };
        let (mut plans, mut rescues, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        for source in self.sources(&found.logs)? {
            let checked = match self.prepare(&mut brokers, source, &found, &rescues).await {
                Ok(Some(rescue)) => {
                    plans.push(rescue.shown.clone());
                    rescue.shown.doubts.check(accepted).map(|()| rescues.push(rescue))
                }
                other => other.map(drop),
            };
            failures.extend(checked.err().map(|error| format!("{source}: {error:#}")));
        }
        if self.dry_run {
            self.output.write(&plans, |plans| RecoveryPlan::render(plans))?;
        } else if !rescues.is_empty() || failures.is_empty() {
            self.carry_out_all(&mut brokers, rescues, &found).await?;
        }
        ensure!(failures.is_empty(), failures.join("\n"));
        Ok(())
    }

    async fn carry_out_all(&self, brokers: &mut Brokers, mut rescues: Vec<Rescue>, found: &Found) -> Result<()> {
        for line in rescues.iter().flat_map(|rescue| rescue.shown.announcements()) {
            note(&line);
        }
        if self.replace {
            set_namesakes_aside(brokers, &mut rescues, &found.logs).await?;
        }
        let mut rescued = Vec::new();
        for rescue in rescues {
            let what = format!(
                "rescuing {} was interrupted: repeat the command, without --replace",
                rescue.source
            );
            rescued.push(carry_out(brokers, rescue, &found.logs).await.context(what)?);
        }
        let names: Vec<&str> = rescued.iter().map(|rescued| rescued.topic.as_str()).collect();
        if !wait_for_leaders(brokers, &names).await? {
            note("some partitions have no leader yet: see `klamm cluster describe`");
        }
        self.report(&rescued)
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
        if let Some(topic) = self.topic.as_deref() {
            ensure!(
                logs.iter().any(|log| log.topic == topic),
                "no log of {topic} is set aside: see `klamm log list`"
            );
            return Ok(vec![topic]);
        }
        let (deleted, others): (Vec<_>, Vec<_>) = logs.iter().partition(|log| log.is_of_deleted_topic());
        if let Some(first) = deleted.first() {
            note(&format!(
                "note: {} log(s) of deleted topics stay aside, such as {}. Rescue or discard them by name: see `klamm log list`",
                deleted.len(),
                first.topic
            ));
        }
        Ok(in_rescue_order(others.iter().map(|log| log.topic.as_str()).collect()))
    }

    /// Inspects a topic's logs, and lets the controller check the request. Returns `None` if an earlier run has rescued
    /// the topic.
    async fn prepare(
        &self,
        brokers: &mut Brokers,
        source: &str,
        found: &Found,
        planned: &[Rescue],
    ) -> Result<Option<Rescue>> {
        let name = self.new_name.as_deref().unwrap_or(source);
        let keeping = KEEPING.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let configs = Vec::from_iter(keeping.iter().chain(&self.configs).map(|(key, value)| ConfigEntry {
            key: key.clone(),
            value: Some(value.clone()),
        }));
        let candidates = inspect(brokers, logs_meant(&found.logs, source, self.id.as_deref()), &configs).await?;
        ensure!(!candidates.is_empty(), "no log has this id: see `klamm log list`");
        ensure!(
            candidates.iter().all(|found| found.log.partition < PARTITIONS_MAX),
            "a log has an impossible partition number: see `klamm log list`"
        );
        let has_records = candidates.iter().any(|found| found.summary.log_end_offset > 0);
        if found.topics.contains_key(source) && !has_records && self.new_name.is_none() {
            return self.drop_empty(brokers, source, &candidates).await.map(|()| None);
        }
        let namesake = found.topics.get(name).copied();
        ensure!(
            self.replace || namesake.is_none(),
            "the topic {name} exists: give another name with --as, or give --replace"
        );
        ensure!(
            !is_ambiguous(&candidates),
            "the logs have several topic ids: choose one from `klamm log list` with --id"
        );
        let is_other = |found: &&Candidate| {
            let has_other_id = namesake.is_some_and(|id| id.to_string() != found.log.id_text());
            has_other_id && !found.is_empty() && (found.was_served() || found.log.is_of_deleted_topic())
        };
        if let Some(other) = candidates.iter().find(is_other).filter(|_| self.id.is_none()) {
            bail!(
                "these are the logs of an earlier topic {name}: give another name with --as, or --id={} to serve them instead",
                other.log.id_text()
            );
        }
        if let Some(topic) = topic_losing_offsets(name, waiting(found, planned)).filter(|_| !self.accept_lost_offsets) {
            bail!(
                "the offsets of {topic} would be deleted: first rescue or discard that topic, or give --accept-lost-offsets"
            );
        }
        let mut request = RescueTopicRequest {
            name: name.to_owned(),
            configs,
            replace: self.replace,
            ..RescueTopicRequest::default()
        };
        let broker = any_of(brokers)?;
        request.topic_id = call(brokers, broker, Call::RescueTopic(request.clone()), 0)
            .await?
            .topic_id;
        let mut rescue = Rescue {
            source: source.to_owned(),
            chosen_id: self.id.clone(),
            namesake,
            request,
            candidates,
            shown: RecoveryPlan::default(),
        };
        rescue.shown = self.describe(brokers, &rescue, found).await?;
        Ok(Some(rescue))
    }

    /// Discards the logs without records that an earlier run has left.
    async fn drop_empty(&self, brokers: &mut Brokers, source: &str, candidates: &[Candidate]) -> Result<()> {
        let (empty, damaged): (Vec<_>, Vec<_>) = candidates.iter().partition(|found| found.is_empty());
        if !self.dry_run {
            call_about(brokers, empty.iter().map(|empty| &empty.log), Call::Discard).await?;
        }
        if !damaged.is_empty() {
            note(&format!(
                "the .damaged files of {source} stay aside until you discard them: see `klamm log list`"
            ));
        }
        note(&format!("{source} exists, and only empty logs of it were left aside"));
        Ok(())
    }

    async fn describe(&self, brokers: &mut Brokers, rescue: &Rescue, found: &Found) -> Result<RecoveryPlan> {
        let (steps, name) = (rescue.steps(), &rescue.request.name);
        let ids = BTreeSet::from_iter(steps.taken.iter().map(|taken| taken.log.id_text().to_owned()));
        let mut plan = RecoveryPlan {
            topic: name.clone(),
            source_ids: Vec::from_iter(ids),
            replaced_id: rescue.namesake.map(|id| id.to_string()),
            ..RecoveryPlan::default()
        };
        plan.add_partitions(
            &steps.spans,
            steps
                .partitions
                .iter()
                .map(|it| [&it.holders[..], &it.others].concat())
                .collect(),
        );
        let awaits_coordinators = found.logs.iter().any(|log| log.topic == TRANSACTIONS_TOPIC)
            && (!found.topics.contains_key(TRANSACTIONS_TOPIC) || (self.all && self.replace));
        let mut transactions = steps.transactions.clone();
        if rescue.namesake.is_some() && !steps.taken.iter().any(|taken| taken.was_served()) {
            // The topic may get logs of both ids, and then the namesake's outcomes come first.
            transactions
                .iter_mut()
                .for_each(|open| open.transaction.set_fate(TransactionFate::Unknown));
        }
        plan.add_transactions(&transactions, awaits_coordinators);
        let mut remark = |applies: bool, text: &str| plan.notes.extend(applies.then(|| text.to_owned()));
        remark(
            steps.taken.iter().any(|taken| taken.log.is_of_deleted_topic()),
            "these are the logs of a deleted topic",
        );
        remark(
            !steps.missing.is_empty(),
            &format!("no log of partition {} is set aside", join_ids(&steps.missing)),
        );
        remark(
            rescue.namesake.is_some(),
            match self.id {
                Some(_) => "where the logs of this id have records, those of another id stay aside, also longer ones",
                None => "a partition keeps its present log if that is longer",
            },
        );
        remark(
            *name != rescue.source,
            "consumer groups have no offsets under the new name",
        );
        if *name != rescue.source {
            let asked = OutlookRequest {
                old_name: rescue.source.clone(),
                new_name: name.clone(),
                ..OutlookRequest::default()
            };
            plan.add_outlook(brokers, asked, &[]).await?;
        }
        Ok(plan)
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

/// The logs whose groups would lose their offsets if `__consumer_offsets` returned now: those that no topic serves, and
/// that this run doesn't rescue.
fn waiting<'a>(found: &'a Found, planned: &'a [Rescue]) -> impl Iterator<Item = &'a AsideLog> {
    found.logs.iter().filter(|log| {
        let is_unserved = found
            .topics
            .get(&log.topic)
            .is_none_or(|id| log.size_bytes > 0 && id.to_string() != log.id_text());
        is_unserved && !log.is_of_deleted_topic() && planned.iter().all(|rescue| rescue.source != log.topic)
    })
}
