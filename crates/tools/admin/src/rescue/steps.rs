//! The steps of `klamm log rescue`: inspect the logs, claim the chosen ones for a new topic id, and create the topic. No
//! step deletes a record, so the command can be repeated after an interruption.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result};
use metadata::proto::set_aside_call::Call;
use metadata::proto::{ConfigEntry, RescueTopicRequest, SetAsidePaths, SetTopicAsideRequest};
use metadata::record::uuid_bytes;
use metadata::rescue_plan::{Candidate, Plan, plan};
use serde::Serialize;
use types::TopicId;

use super::set_aside::{aside_logs, call, call_about};
use crate::brokers::Brokers;
use crate::cluster::AsideLog;
use crate::notices::note;
use crate::topics::RecoveryPlan;

/// A topic that is back.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Rescued {
    /// Its name.
    pub topic: String,
    /// The log end offset of each partition.
    pub log_end_offsets: Vec<i64>,
    /// The partitions of which no broker had a log.
    pub missing_partitions: Vec<i32>,
    /// The number of logs with records or damaged bytes that stay aside.
    pub logs_left_aside: usize,
}

/// The rescue of one topic.
#[derive(Debug)]
pub(super) struct Rescue {
    /// The name of the set-aside logs.
    pub(super) source: String,
    pub(super) chosen_id: Option<String>,
    /// The topic that is replaced.
    pub(super) namesake: Option<TopicId>,
    pub(super) request: RescueTopicRequest,
    pub(super) candidates: Vec<Candidate>,
    pub(super) shown: RecoveryPlan,
}

impl Rescue {
    pub(super) fn steps(&self) -> Plan<'_> {
        if bugs::is_planted(bugs::Bug::RescueIgnoresId) {
            return plan(&self.candidates, None);
        }
        plan(&self.candidates, self.chosen_id.as_deref())
    }

    /// The request with the ids whose offsets and transactions follow the topic, and those whose offsets must not.
    fn request_with_origin(&self, plan: &Plan<'_>, before: &[AsideLog]) -> RescueTopicRequest {
        let id_of = |log: &AsideLog| TopicId::parse(log.id_text());
        let mut taken = BTreeSet::from_iter(plan.taken.iter().filter_map(|taken| id_of(&taken.log)));
        let mut strangers = BTreeSet::new();
        if self.chosen_id.is_some() || self.source != self.request.name {
            let others = before.iter().chain(plan.left.iter().map(|left| &left.log));
            strangers.extend(
                others
                    .filter(|log| log.topic == self.request.name && log.size_bytes > 0)
                    .filter_map(id_of),
            );
            strangers.retain(|id| !taken.contains(id));
        }
        // A log with a damaged id belongs to the topic that has its name. The logs of a replaced topic don't.
        if !plan.taken.iter().any(|taken| taken.was_served()) {
            taken.extend(self.namesake.filter(|id| !strangers.contains(id)));
        }
        let mut predecessors = Vec::from_iter(taken);
        predecessors.sort_by_key(|id| Some(*id) != self.namesake);
        RescueTopicRequest {
            predecessors: predecessors.into_iter().map(|id| uuid_bytes(id.0)).collect(),
            strangers: strangers.into_iter().map(|id| uuid_bytes(id.0)).collect(),
            ..self.request.clone()
        }
    }
}

pub(super) fn any_of(brokers: &Brokers) -> Result<i32> {
    brokers.ids().first().copied().context("no broker is running")
}

pub(super) async fn inspect<'a>(
    brokers: &mut Brokers,
    logs: impl IntoIterator<Item = &'a AsideLog>,
    configs: &[ConfigEntry],
) -> Result<Vec<Candidate>> {
    let inspect = |paths| {
        Call::Inspect(SetAsidePaths {
            configs: configs.to_vec(),
            ..paths
        })
    };
    let replies = call_about(brokers, logs, inspect).await?;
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
pub(super) async fn set_namesakes_aside(
    brokers: &mut Brokers,
    rescues: &mut [Rescue],
    before: &[AsideLog],
) -> Result<()> {
    let (broker, mut offset) = (any_of(brokers)?, 0);
    for Rescue { request, .. } in rescues.iter_mut().rev().filter(|it| it.request.replace) {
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
    let known = BTreeSet::from_iter(before.iter().map(|log| (log.broker, log.path.as_str())));
    for log in aside_logs(brokers).await? {
        // The plan has chosen among the logs that were aside before.
        if !known.contains(&(log.broker, log.path.as_str())) || bugs::is_planted(bugs::Bug::RescueIgnoresId) {
            by_topic.entry(log.topic.clone()).or_default().push(log);
        }
    }
    for rescue in rescues {
        let logs = by_topic.remove(&rescue.source).unwrap_or_default();
        rescue
            .candidates
            .extend(inspect(brokers, &logs, &rescue.request.configs).await?);
    }
    Ok(())
}

pub(super) async fn carry_out(brokers: &mut Brokers, rescue: Rescue, before: &[AsideLog]) -> Result<Rescued> {
    let plan = rescue.steps();
    let mut request = rescue.request_with_origin(&plan, before);
    if bugs::is_planted(bugs::Bug::RescueCreatesBeforeClaim) {
        request.partitions.clone_from(&plan.partitions);
        call(brokers, any_of(brokers)?, Call::RescueTopic(request.clone()), 0).await?;
    }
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
        log_end_offsets: plan.spans.iter().map(|span| span.end_offset).collect(),
        missing_partitions: plan.missing,
        logs_left_aside: with_records.len(),
    })
}
