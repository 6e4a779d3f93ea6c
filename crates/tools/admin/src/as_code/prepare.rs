//! Compares files with a cluster, and checks every step before the first one is made.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use access::Operation;
use anyhow::Result;
use config::security::SaslLogin;
use config::topic::validate_topic_config;
use desired::{Caller, Change, Files, Plan, Problem, Risk, Section, Subject, plan};
use metadata::levels::Level;
use types::ErrorCode;

use super::batches::{Refused, batches, config_changes, send};
use super::observe::Observed;
use crate::acls::allows_without_acl;
use crate::brokers::metadata_request;
use crate::cluster::Versions;
use crate::configs::{ConfigResource, ResourceType, affects_records, describe_each, loss};
use crate::connection::Connection;
use crate::dry_run;
use crate::error_advice::{Refusal, accepted, is_refused_with};
use crate::groups::TopicPartition;
use crate::mirrors::{counted, mirrors_by_topic, seconds_text, some_names};
use crate::partitions::plan_replication_factor;
use crate::policies;
use crate::topics::{Deletion, check_room, mirrored_among};

/// The leaders are asked what retention would delete for this many topics, with one request for each.
const EXPIRIES_MAX: usize = 20;

/// The difference between files and a cluster, checked.
#[derive(Debug)]
pub struct Prepared {
    /// Its steps have all their risks, and its problems include the cluster's refusals.
    pub plan: Plan,
    /// What else the operator should know before the answer.
    pub notes: Vec<String>,
    pub(super) observed: Observed,
    /// By topic.
    pub(super) deletions: BTreeMap<String, Deletion>,
    /// The new replicas of the partitions whose replication factor changes.
    pub(super) targets: BTreeMap<TopicPartition, Vec<i32>>,
}

/// Plans and checks the changes that make the cluster match the files. It changes nothing.
pub async fn prepare(connection: &Connection, files: &Files, prune: bool) -> Result<Prepared> {
    let mut sections = files.state.sections.clone();
    // The risks of a change of ACLs depend on the groups, and the other way round.
    let access = [Section::Acls, Section::UserGroups];
    if access.iter().any(|section| sections.contains(section)) {
        sections.extend(access);
    }
    let is_listed = |name: &str| files.state.topics.contains_key(name);
    let mut observed = Observed::of(connection, &sections, &is_listed).await?;
    if files.state.topics.values().any(|it| it.replication_factor.is_some()) && observed.may(Operation::Alter) {
        observed.read(Section::Policies, &is_listed).await?;
    }
    let (mut notes, mut caller) = (Vec::new(), Caller::default());
    let is_prunable = |name: &str| !is_listed(name) && files.claims(Section::Topics, name);
    let prunable = Vec::from_iter(observed.state.topics.keys().filter(|name| is_prunable(name)).cloned());
    if !prunable.is_empty() {
        let mut mirrored = mirrored_among(&mut observed.cluster, prunable).await?;
        // Release 0.5 tells only in this list.
        mirrored.extend(mirrors_by_topic(connection).await.into_keys());
        mirrored.retain(|name| is_prunable(name) && observed.state.topics.remove(name).is_some());
        if prune && !mirrored.is_empty() {
            notes.push(format!(
                "note: these topics stay, because a mirror copies them: {}",
                some_names(&mirrored)
            ));
        }
    }
    if let Some(
        SaslLogin::Plain { user, .. }
        | SaslLogin::Scram {
            user, is_token: false, ..
        },
    ) = connection.security().sasl
    {
        caller.user = Some(user);
    }
    if observed.state.sections.contains(&Section::Acls) {
        let may_ask = observed.may(Operation::DescribeConfigs);
        caller.may_allow_without_acl = !may_ask || allows_without_acl(&mut observed.brokers).await?;
    }
    let mut prepared = Prepared {
        plan: plan(files, &observed.state, &caller, prune),
        notes,
        observed,
        deletions: BTreeMap::new(),
        targets: BTreeMap::new(),
    };
    prepared.check_support().await?;
    prepared.validate(files, connection.timeout_ms()).await?;
    prepared.check_each().await?;
    prepared.check_policies(files).await?;
    prepared.mark_losses().await?;
    prepared.plan.problems.sort();
    prepared.plan.problems.dedup();
    Ok(prepared)
}

impl Prepared {
    /// Whether a consent to this plan also covers the other one. A topic that was created again is another topic.
    pub fn is_same(&self, other: &Self) -> bool {
        let ids = |it: &Self| Vec::from_iter(it.deletions.values().map(|deletion| deletion.id));
        self.plan.steps == other.plan.steps && ids(self) == ids(other)
    }

    /// Refuses the steps that the cluster has no feature for, or that need Alter on the cluster.
    async fn check_support(&mut self) -> Result<()> {
        let mut reported = BTreeSet::new();
        let mut lacks_level = false;
        if self.observed.may(Operation::Describe)
            && self
                .plan
                .steps
                .iter()
                .any(|it| matches!(it.change, Change::SetGroups { .. }))
        {
            let versions = Versions::ask_one(&mut self.observed.cluster).await?;
            lacks_level = versions.is_some_and(|it| it.level < Level::USER_GROUPS.0);
        }
        for step in &self.plan.steps {
            let lacks = |section| !self.observed.state.sections.contains(&section);
            let message = match &step.change {
                Change::AddAcl(_) if lacks(Section::Acls) => "ACLs need authorizer.class.name on the nodes",
                Change::SetGroups { .. } if lacks(Section::UserGroups) || lacks_level => {
                    "groups of users need Klamm 0.6 or later, with a finished upgrade"
                }
                Change::SetPolicy { .. } if lacks(Section::Policies) => {
                    "policies need Klamm 0.6 or later, with a finished upgrade"
                }
                Change::AddAcl(_) | Change::RemoveAcl(_) | Change::SetGroups { .. } | Change::Replicate { .. }
                    if !self.observed.may(Operation::Alter) =>
                {
                    "a change of ACLs, groups of users or a replication factor needs Alter on the cluster"
                }
                Change::CreateTopic { name, .. } if self.observed.topics.get(name).is_some_and(|it| it.internal) => {
                    "this is an internal topic, which the brokers manage"
                }
                _ => continue,
            };
            if reported.insert(message) {
                self.plan.problems.push(step.problem(message));
            }
        }
        Ok(())
    }

    /// Sends the batches with `validate_only`.
    async fn validate(&mut self, files: &Files, timeout_ms: i32) -> Result<()> {
        // These policies change before the topics do. `check_policies` applies their successors.
        let outdated = Vec::from_iter(self.changed_policies().iter().map(|it| format!("policy for {it}*:")));
        for batch in batches(&self.plan.steps) {
            for refused in send(&mut self.observed.cluster, batch, timeout_ms, true).await? {
                let message = refused.error.to_string();
                if !outdated.iter().any(|policy| message.contains(policy)) {
                    self.plan.problems.extend(explained(files, &refused));
                }
            }
        }
        Ok(())
    }

    /// Checks the steps that have no batched `validate_only`.
    async fn check_each(&mut self) -> Result<()> {
        let observed = &mut self.observed;
        let mut placed = BTreeMap::new();
        if self
            .plan
            .steps
            .iter()
            .any(|it| matches!(it.change, Change::Replicate { .. }))
        {
            for (name, topic) in &observed.topics {
                placed.extend(
                    topic
                        .partitions
                        .iter()
                        .map(|it| ((name.clone(), it.partition), it.replicas.clone())),
                );
            }
        }
        let has_policies = observed.state.sections.contains(&Section::Policies);
        for step in &mut self.plan.steps {
            let checked = match &step.change {
                Change::SetPolicy { policy, .. } if has_policies => {
                    policies::set(&mut observed.cluster, policy, true).await.map(|status| {
                        let topics = BTreeSet::from_iter(status.breaches.iter().map(|it| match it.topic.as_str() {
                            "" => "all together",
                            topic => topic,
                        }));
                        if status.breach_count > 0 {
                            let (prefix, topics) = (&policy.prefix, some_names(&Vec::from_iter(topics)));
                            self.notes.push(format!(
                                "note: existing topics break the policy for {prefix}* now: {topics}"
                            ));
                        }
                    })
                }
                Change::DeletePolicy { prefix } => {
                    policies::delete(&mut observed.cluster, prefix, true).await.map(drop)
                }
                Change::DeleteTopic { name } => {
                    let name = name.clone();
                    planned_deletion(observed, &name).await.map(|deletion| {
                        step.mark(Risk::LostRecords, fate(&deletion));
                        self.deletions.insert(name, deletion);
                    })
                }
                Change::Replicate { name, factor } => {
                    let Some(topic) = observed.topics.get(name) else {
                        continue;
                    };
                    match plan_replication_factor(topic, *factor as usize, &observed.racks, &placed) {
                        Ok(targets) if targets.keys().any(|place| observed.moving.contains(place)) => {
                            let message = format!(
                                "partitions of {name} are moving: wait until `klamm cluster reassign --list` shows none"
                            );
                            self.plan.problems.push(step.problem(message));
                        }
                        Ok(targets) => {
                            placed.extend(targets.clone());
                            self.targets.extend(targets);
                        }
                        Err(error) => self.plan.problems.push(step.problem(format!("{error:#}"))),
                    }
                    continue;
                }
                _ => continue,
            };
            match checked {
                Err(error) if error.is::<Refusal>() => self.plan.problems.push(step.problem(error.to_string())),
                other => other?,
            }
        }
        let mut deletions = Vec::from_iter(self.deletions.values().cloned());
        check_room(&mut observed.brokers, &mut deletions).await;
        let warnings = deletions.iter().filter_map(Deletion::room_warning);
        self.notes.extend(warnings.map(|text| format!("warning: {text}")));
        Ok(())
    }

    /// Marks the changes of settings that delete records. They need the values that the topic inherits.
    async fn mark_losses(&mut self) -> Result<()> {
        let (mut steps, mut resources) = (Vec::new(), Vec::new());
        for step in &mut self.plan.steps {
            if let Change::Configure { name } = &step.change
                && step.edits.iter().any(|edit| affects_records(&edit.key))
            {
                resources.push(ConfigResource::new(ResourceType::Topic, name));
                steps.push(step);
            }
        }
        let described = describe_each(&mut self.observed.brokers, &resources).await?;
        let mut asked = 0;
        for ((step, resource), entries) in steps.into_iter().zip(&resources).zip(described) {
            let mut changes = config_changes(&step.edits);
            let Some(reason) = loss(&entries, &changes, resource.own_source()) else {
                continue;
            };
            step.mark(Risk::LostRecords, reason);
            changes.retain(|change| affects_records(&change.key));
            if let ([change], Some(topic)) = (&changes[..], self.observed.topics.get(resource.name()))
                && asked < EXPIRIES_MAX
                && self.plan.problems.is_empty()
            {
                asked += 1;
                let expiry = dry_run::expiry(&mut self.observed.brokers, topic, change).await;
                if expiry.deleted > 0 {
                    let (name, records) = (&topic.topic, counted(expiry.deleted, "record"));
                    self.notes.push(format!(
                        "warning: the next check of retention would delete about {records} of {name}"
                    ));
                }
            }
        }
        Ok(())
    }
}

/// The cluster judges settings, because Apache Kafka may have others than Klamm. Klamm's table adds the line and the
/// nearest key.
fn explained(files: &Files, Refused { step, error }: &Refused<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    if let Change::CreateTopic { name, .. } | Change::Configure { name } = &step.change
        && is_refused_with(error, ErrorCode::InvalidConfig)
    {
        for (key, value) in files.state.topics.get(name).into_iter().flat_map(|it| &it.config) {
            let (topic, message) = (name.clone(), validate_topic_config(key, value).err());
            problems.extend(message.map(|message| Problem {
                place: files.place(&Subject::Setting {
                    topic,
                    key: key.clone(),
                }),
                message: message.to_string(),
            }));
        }
    }
    if problems.is_empty() {
        problems.push(step.problem(error.to_string()));
    }
    problems
}

async fn planned_deletion(observed: &mut Observed, name: &str) -> Result<Deletion> {
    if !dry_run::topic_deletion(&mut observed.brokers, name).await? {
        let request = metadata_request(Some(&[name])).with_include_topic_authorized_operations(true);
        let topics = observed.cluster.call(&request).await?.topics;
        if topics
            .iter()
            .any(|it| it.topic_authorized_operations & Operation::Delete.bit() == 0)
        {
            accepted(
                &format!("deleting topic {name}"),
                ErrorCode::TopicAuthorizationFailed.code(),
                None,
            )?;
        }
    }
    Deletion::plan(&mut observed.cluster, name).await
}

fn fate(deletion: &Deletion) -> String {
    match u64::try_from(deletion.keep_ms) {
        Ok(ms @ 1..) => {
            let time = seconds_text(Duration::from_millis(ms).as_secs_f64());
            format!("The topic can be undeleted for {time}, unless a disk needs the space.")
        }
        _ => "This deletion can't be undone.".to_owned(),
    }
}
