//! Plans the rescue of all chosen topics before `steps` changes one of them.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, bail, ensure};
use metadata::TOPIC_REPLACED;
use metadata::audit::{AUDIT_TOPIC, RESCUED_TOPIC};
use metadata::proto::set_aside_call::Call;
use metadata::proto::{ConfigEntry, OutlookRequest, ReplacedTopic, RescueTopicRequest, SetAsidePaths, TransactionFate};
use metadata::record::uuid_from;
use metadata::rescue_plan::{Candidate, KEEPING, in_rescue_order, is_ambiguous, logs_meant, topic_losing_offsets};
use types::TopicId;

use super::set_aside::{aside_logs, call, call_about};
use super::steps::{Rescue, Rescued, any_of, carry_out, inspect, set_namesakes_aside};
use crate::brokers::{Brokers, describe_cluster};
use crate::cluster::AsideLog;
use crate::connection::Connection;
use crate::notices::note;
use crate::topics::{Accepted, RecoveryPlan, wait_for_leaders};
use crate::words::join_ids;

const TRANSACTIONS_TOPIC: &str = "__transaction_state";
/// A higher partition number comes from a damaged directory name. The rescue would create all partitions below it.
const PARTITIONS_MAX: i32 = 100_000;

/// The operator's choices.
#[derive(Debug, Clone, Default)]
pub struct RescueOptions {
    /// The topic whose logs are set aside. `None` for all topics that weren't deleted.
    pub topic: Option<String>,
    /// The name that the topic gets, instead of its own.
    pub new_name: Option<String>,
    /// Take only the logs with this topic id.
    pub id: Option<String>,
    /// Set a topic of the same name aside.
    pub replace: bool,
    /// These override the configuration that keeps all records.
    pub configs: Vec<(String, String)>,
    /// Continue although brokers are down.
    pub ignore_missing_brokers: bool,
    /// Rescue `__consumer_offsets` although other topics stay aside.
    pub accept_lost_offsets: bool,
    /// The doubts that don't stop the rescue.
    pub accepted: Accepted,
    /// Keep even the empty logs that an earlier run has left. Otherwise the planning discards them.
    pub dry_run: bool,
}

/// The planned rescues of one run.
#[derive(Debug)]
pub struct Rescues {
    /// The plan of each topic, also of one with a doubt that isn't accepted.
    pub plans: Vec<RecoveryPlan>,
    /// The topics that are left out, each with the reason.
    pub failures: Vec<String>,
    ready: Vec<Rescue>,
    brokers: Brokers,
    found: Found,
}

/// The cluster before the rescue.
#[derive(Debug)]
struct Found {
    logs: Vec<AsideLog>,
    topics: BTreeMap<String, TopicId>,
    /// The topics that an interrupted run has set aside already.
    interrupted: BTreeSet<String>,
}

impl Found {
    /// Puts the topics back that an interrupted run has set aside, so that this run makes the same plan (RESCUE-4).
    async fn resume(&mut self, brokers: &mut Brokers, options: &RescueOptions) -> Result<()> {
        let is_replaced = |log: &AsideLog| log.reason == TOPIC_REPLACED;
        if !self.logs.iter().any(is_replaced) {
            return Ok(());
        }
        let reply = call(brokers, any_of(brokers)?, Call::Inspect(SetAsidePaths::default()), 0).await?;
        let wanted = options.new_name.as_ref().or(options.topic.as_ref());
        for ReplacedTopic { name, topic_id, .. } in reply.replaced {
            let id = TopicId(uuid_from(&topic_id)?);
            let (source, text) = (options.topic.as_ref().unwrap_or(&name), id.to_string());
            let is_own = |log: &AsideLog| log.id_text() == text && is_replaced(log);
            // The operator may also want only the replaced topic back.
            let has_others = logs_meant(&self.logs, source, options.id.as_deref())
                .into_iter()
                .any(|log| !is_own(log));
            if has_others && wanted.is_none_or(|wanted| *wanted == name) && !self.topics.contains_key(&name) {
                self.logs.retain(|log| !is_own(log));
                self.topics.insert(name.clone(), id);
                self.interrupted.insert(name);
            }
        }
        Ok(())
    }
}

impl Rescues {
    /// Inspects the logs, and plans the rescue of each topic.
    pub async fn plan(connection: &Connection, options: &RescueOptions) -> Result<Self> {
        let (mut brokers, metadata) = Brokers::of(connection).await?;
        options.check_all_brokers_run(connection, &brokers.ids()).await?;
        let mut found = Found {
            logs: aside_logs(&mut brokers).await?,
            topics: metadata
                .topics
                .iter()
                .filter_map(|topic| Some((topic.name.as_ref()?.to_string(), TopicId(topic.topic_id))))
                .collect(),
            interrupted: BTreeSet::new(),
        };
        found.resume(&mut brokers, options).await?;
        let (mut plans, mut rescues, mut failures) = (Vec::new(), Vec::new(), Vec::new());
        for source in options.sources(&found.logs)? {
            let checked = match options.prepare(&mut brokers, source, &found, &rescues).await {
                Ok(Some(rescue)) => {
                    plans.push(rescue.shown.clone());
                    rescue
                        .shown
                        .doubts
                        .check(options.accepted)
                        .map(|()| rescues.push(rescue))
                }
                other => other.map(drop),
            };
            failures.extend(checked.err().map(|error| format!("{source}: {error:#}")));
        }
        Ok(Self {
            plans,
            failures,
            ready: rescues,
            brokers,
            found,
        })
    }

    /// Whether no topic can be rescued.
    pub fn is_empty(&self) -> bool {
        self.ready.is_empty()
    }

    /// Rescues the topics that aren't left out, and waits for their leaders.
    pub async fn apply(mut self) -> Result<Vec<Rescued>> {
        let (brokers, mut rescues, found) = (&mut self.brokers, self.ready, self.found);
        for line in rescues.iter().flat_map(|rescue| rescue.shown.announcements()) {
            note(&line);
        }
        if rescues.iter().any(|rescue| rescue.request.replace) {
            let replaced = set_namesakes_aside(brokers, &mut rescues, &found.logs).await;
            replaced.context("the rescue was interrupted: repeat the command")?;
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
        Ok(rescued)
    }
}

impl RescueOptions {
    /// Only the brokers in `searched` are asked for logs. One that has come back since they were listed counts as down.
    async fn check_all_brokers_run(&self, connection: &Connection, searched: &[i32]) -> Result<()> {
        let cluster = describe_cluster(&mut connection.connect().await?, true).await?;
        let missing = cluster
            .brokers
            .iter()
            .filter(|broker| broker.is_fenced || !searched.contains(&broker.broker_id.0));
        let down: Vec<i32> = missing.map(|broker| broker.broker_id.0).collect();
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
        let usual_name = if source == AUDIT_TOPIC { RESCUED_TOPIC } else { source };
        let name = self.new_name.as_deref().unwrap_or(usual_name);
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
        let is_resumed = found.interrupted.contains(name);
        if found.topics.contains_key(source) && !has_records && self.new_name.is_none() && !is_resumed {
            return self.drop_empty(brokers, source, &candidates).await.map(|()| None);
        }
        let (namesake, replace) = (found.topics.get(name).copied(), self.replace || is_resumed);
        ensure!(
            replace || namesake.is_none(),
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
        let request = RescueTopicRequest {
            name: name.to_owned(),
            source: source.to_owned(),
            configs,
            replace,
            ..RescueTopicRequest::default()
        };
        let mut rescue = Rescue {
            source: source.to_owned(),
            chosen_id: self.id.clone(),
            namesake,
            request,
            candidates,
            shown: RecoveryPlan::default(),
        };
        // Without an id, the request only checks. It has the partitions, so that a policy refuses before any log is claimed.
        let check = RescueTopicRequest {
            partitions: rescue.steps().partitions,
            ..rescue.request.clone()
        };
        let broker = any_of(brokers)?;
        rescue.request.topic_id = call(brokers, broker, Call::RescueTopic(check), 0).await?.topic_id;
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
            && (!found.topics.contains_key(TRANSACTIONS_TOPIC)
                || found.interrupted.contains(TRANSACTIONS_TOPIC)
                || (self.topic.is_none() && self.replace));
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
