//! The difference between files and a cluster, as steps in the order in which they are made.
//!
//! The steps follow only from the two states. So the plan after an interrupted run is the rest of that run.

use std::collections::{BTreeMap, BTreeSet};

use access::Acl;
use config::topic_keys::topic_key;
use config::{ConfigType, USUAL_REPLICAS};
use metadata::proto::Policy;

use crate::access_plan::{Caller, access_steps};
use crate::read::{Files, Subject};
use crate::state::{Entity, Place, Problem, Section, State, Topic, Values, claimed_name_of_entity};
use crate::write::rules;

/// A value that changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    /// Its name.
    pub key: String,
    /// `None` if it is new.
    pub from: Option<String>,
    /// `None` if it is removed.
    pub to: Option<String>,
}

/// One change of a cluster.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Change {
    /// Creates or replaces a policy.
    SetPolicy { policy: Policy, is_new: bool },
    /// Deletes the policy of a prefix.
    DeletePolicy { prefix: String },
    /// Creates an ACL.
    AddAcl(Acl),
    /// Deletes an ACL.
    RemoveAcl(Acl),
    /// Creates a topic.
    CreateTopic { name: String, topic: Topic },
    /// Makes the step's edits to a topic's settings.
    Configure { name: String },
    /// Gives each partition of a topic this many replicas.
    Replicate { name: String, factor: i16 },
    /// Adds partitions until the topic has this many.
    AddPartitions { name: String, count: i32 },
    /// Deletes a topic.
    DeleteTopic { name: String },
    /// Makes the step's edits to an entity's quotas.
    SetQuotas { entity: Entity },
    /// Changes all groups of a user at once.
    SetGroups {
        user: String,
        join: Vec<String>,
        leave: Vec<String>,
    },
}

/// A consequence that needs its own consent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// Records are deleted, at once or later.
    LostRecords,
    /// A client may get access that no new ALLOW gives it.
    OpenAccess,
    /// The caller or a node may lose its access to the cluster.
    Lockout,
}

/// A risk of one step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Marked {
    /// Its kind.
    pub risk: Risk,
    /// What happens, in whole sentences.
    pub reason: String,
}

/// A change with what the operator must know about it.
#[derive(Debug, Clone, PartialEq)]
pub struct Step {
    /// The change.
    pub change: Change,
    /// The values that it changes.
    pub edits: Vec<Edit>,
    /// The line that asks for it. A deletion has none.
    pub place: Option<Place>,
    /// Its risks. `admin` adds those of settings and deletions, which depend on the cluster's defaults.
    pub risks: Vec<Marked>,
}

impl Step {
    pub(crate) fn new(change: Change, edits: Vec<Edit>, place: Option<Place>) -> Self {
        Self {
            change,
            edits,
            place,
            risks: Vec::new(),
        }
    }

    /// Adds a risk.
    pub fn mark(&mut self, risk: Risk, reason: impl Into<String>) {
        let reason = reason.into();
        self.risks.push(Marked { risk, reason });
    }

    /// A reason why this step can't be made.
    pub fn problem(&self, message: impl Into<String>) -> Problem {
        Problem {
            place: self.place.clone(),
            message: message.into(),
        }
    }
}

/// What makes a cluster match the files.
#[derive(Debug, Default)]
pub struct Plan {
    /// In order.
    pub steps: Vec<Step>,
    /// If there is one, no step may be made.
    pub problems: Vec<Problem>,
    /// The number of subjects that stay only because pruning is off.
    pub unpruned: usize,
}

/// Decides what is deleted, and counts what would be.
pub(crate) struct Pruning<'a> {
    files: &'a Files,
    is_on: bool,
    spared: usize,
}

impl Pruning<'_> {
    /// Call it once for each subject that no file lists.
    pub(crate) fn deletes(&mut self, section: Section, name: &str) -> bool {
        let is_claimed = self.files.claims(section, name);
        self.spared += usize::from(is_claimed && !self.is_on);
        is_claimed && self.is_on
    }
}

/// Compares files without problems with a cluster.
pub fn plan(files: &Files, cluster: &State, caller: &Caller, prune: bool) -> Plan {
    let mut problems = Vec::new();
    let mut pruning = Pruning {
        files,
        is_on: prune,
        spared: 0,
    };
    let access = access_steps(files, cluster, caller, &mut pruning, &mut problems);
    let mut steps = policy_steps(files, cluster, &mut pruning);
    steps.extend(access.before_topics);
    steps.extend(topic_steps(files, cluster, &mut problems));
    steps.extend(quota_steps(files, cluster, &mut pruning, &mut problems));
    for name in cluster.topics.keys() {
        if !files.state.topics.contains_key(name) && pruning.deletes(Section::Topics, name) {
            steps.push(Step::new(Change::DeleteTopic { name: name.clone() }, Vec::new(), None));
        }
    }
    steps.extend(access.after_topics);
    Plan {
        steps,
        problems,
        unpruned: pruning.spared,
    }
}

fn policy_steps(files: &Files, cluster: &State, pruning: &mut Pruning<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (prefix, policy) in &files.state.policies {
        let old = cluster.policies.get(prefix);
        if old != Some(policy) {
            let edits = edits(&old.map(rules).unwrap_or_default(), &rules(policy));
            let (policy, is_new) = (policy.clone(), old.is_none());
            let place = files.place(&Subject::Policy(prefix.clone()));
            steps.push(Step::new(Change::SetPolicy { policy, is_new }, edits, place));
        }
    }
    for (prefix, policy) in &cluster.policies {
        if !files.state.policies.contains_key(prefix) && pruning.deletes(Section::Policies, prefix) {
            let (prefix, edits) = (prefix.clone(), edits(&rules(policy), &Values::new()));
            steps.push(Step::new(Change::DeletePolicy { prefix }, edits, None));
        }
    }
    steps
}

/// Settings change before replicas and partitions, because they can be reverted. Replicas change before partitions,
/// because new partitions get the factor of the existing ones.
fn topic_steps(files: &Files, cluster: &State, problems: &mut Vec<Problem>) -> Vec<Step> {
    let [mut created, mut configured, mut replicated, mut grown] = [const { Vec::new() }; 4];
    let (mut new_names, missing) = (BTreeMap::new(), Topic::default());
    for (name, topic) in &files.state.topics {
        let step = |change, edits| Step::new(change, edits, files.place(&Subject::Topic(name.clone())));
        let found = cluster.topics.get(name);
        let old = found.unwrap_or(&missing);
        let partitions = number_edit("partitions", old.partitions, topic.partitions);
        let factor = number_edit("replication-factor", old.replication_factor, topic.replication_factor);
        let mut settings = edits(&old.config, &topic.config);
        settings.retain(|edit| !is_same_setting(edit));
        if found.is_none() {
            let (name, topic) = (name.clone(), topic.clone());
            let other = new_names.insert(name.replace('.', "_"), name.clone());
            let step = step(
                Change::CreateTopic { name, topic },
                [partitions, factor, settings].concat(),
            );
            problems.extend(
                other.map(|it| step.problem(format!("the name collides with {it}: . and _ count as the same"))),
            );
            created.push(step);
            continue;
        }
        if !settings.is_empty() {
            configured.push(step(Change::Configure { name: name.clone() }, settings));
        }
        if let Some(wanted) = topic.replication_factor.filter(|_| !factor.is_empty()) {
            let name = name.clone();
            let mut step = step(Change::Replicate { name, factor: wanted }, factor);
            // A file may have been exported before its topic grew.
            if usize::from(wanted.unsigned_abs()) < USUAL_REPLICAS
                && old.replication_factor.is_none_or(|it| wanted < it)
            {
                step.mark(
                    Risk::LostRecords,
                    "From now on, one lost disk can take acknowledged records.",
                );
            }
            replicated.push(step);
        }
        if let (Some(count), Some(present)) = (topic.partitions, old.partitions)
            && count != present
        {
            let step = step(
                Change::AddPartitions {
                    name: name.clone(),
                    count,
                },
                partitions,
            );
            if count > present {
                grown.push(step);
            } else {
                problems.push(step.problem(format!(
                    "{name} has {present} partitions, and they can't be reduced to {count}"
                )));
            }
        }
    }
    [created, configured, replicated, grown].into_iter().flatten().collect()
}

fn quota_steps(files: &Files, cluster: &State, pruning: &mut Pruning<'_>, problems: &mut Vec<Problem>) -> Vec<Step> {
    let (wanted, none, mut steps) = (&files.state.quotas, Values::new(), Vec::new());
    for entity in BTreeSet::from_iter(wanted.keys().chain(cluster.quotas.keys())) {
        let (old, new) = (cluster.quotas.get(entity), wanted.get(entity));
        let edits = edits(old.unwrap_or(&none), new.unwrap_or(&none));
        if !edits.is_empty() && (new.is_some() || pruning.deletes(Section::Quotas, claimed_name_of_entity(entity))) {
            let place = files.place(&Subject::Quotas(entity.clone()));
            let step = Step::new(Change::SetQuotas { entity: entity.clone() }, edits, place);
            if old.is_none() && claimed_name_of_entity(entity).starts_with("User:") {
                problems.push(step.problem("these quotas would apply to nobody: remove User: before the name"));
            }
            steps.push(step);
        }
    }
    steps
}

fn edits(old: &Values, new: &Values) -> Vec<Edit> {
    let keys = BTreeSet::from_iter(old.keys().chain(new.keys())).into_iter();
    let changed = keys.filter(|key| old.get(*key) != new.get(*key));
    Vec::from_iter(changed.map(|key| Edit {
        key: key.clone(),
        from: old.get(key).cloned(),
        to: new.get(key).cloned(),
    }))
}

/// Empty if the file has no number, or the same one.
fn number_edit<T: ToString + PartialEq>(key: &str, old: Option<T>, new: Option<T>) -> Vec<Edit> {
    Vec::from_iter((new.is_some() && new != old).then(|| Edit {
        key: key.to_owned(),
        from: old.map(|it| it.to_string()),
        to: new.map(|it| it.to_string()),
    }))
}

/// Brokers return a value in their own spelling, such as `0.5` for `0.50`.
fn is_same_setting(edit: &Edit) -> bool {
    let (Some(from), Some(to)) = (&edit.from, &edit.to) else {
        return false;
    };
    let spelled = |value: &str| {
        let value = value.trim();
        let typed = match topic_key(&edit.key).map(|key| key.kind) {
            Some(ConfigType::Boolean) => Some(value.to_lowercase()),
            Some(ConfigType::Int | ConfigType::Long) => value.parse::<i64>().ok().map(|it| it.to_string()),
            Some(ConfigType::Double) => value.parse::<f64>().ok().map(|it| it.to_string()),
            Some(ConfigType::List) => Some(format!("{:?}", BTreeSet::from_iter(value.split(',').map(str::trim)))),
            _ => None,
        };
        typed.unwrap_or_else(|| value.to_owned())
    };
    spelled(from) == spelled(to)
}
