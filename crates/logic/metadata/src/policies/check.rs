//! Refuses the changes that policies forbid (POLICY-1), and lists the topics that break a policy.

use std::collections::BTreeMap;

use config::BrokerDefaults;
use thiserror::Error;
use types::{ErrorCode, TopicName};

use super::rules::Shape;
use crate::control::{ApiError, ControlDefaults};
use crate::image::MetadataImage;
use crate::proto::{Policy, PolicyBreach, PolicyStatus};

/// A status names at most so many breaches, and counts all.
const BREACHES_NAMED: usize = 1_000;

/// A change that a policy forbids.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("topic {topic} would break the policy for {prefix}*: {rules}")]
pub struct PolicyViolation {
    topic: String,
    prefix: String,
    rules: String,
}

impl PolicyViolation {
    /// The topic that would break the policy.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.topic
    }
}

impl From<PolicyViolation> for ApiError {
    fn from(violation: PolicyViolation) -> Self {
        Self::new(ErrorCode::PolicyViolation, violation)
    }
}

/// The checks of one request, which changes each topic at most once.
#[derive(Debug)]
pub(crate) struct PolicyCheck<'a> {
    /// The metadata before the request.
    image: &'a MetadataImage,
    defaults: Vec<BrokerDefaults>,
    elects_uncleanly: bool,
    /// The partitions of each prefix, with those that the request has added so far.
    totals: BTreeMap<&'a str, usize>,
}

impl<'a> PolicyCheck<'a> {
    pub(crate) fn new(image: &'a MetadataImage, controller: &ControlDefaults) -> Self {
        let elects_uncleanly = controller.unclean_leader_election_enable;
        Self {
            image,
            defaults: defaults_of(image, elects_uncleanly),
            elects_uncleanly,
            totals: BTreeMap::new(),
        }
    }

    /// Checks a topic that is created or changed, and counts its new partitions.
    pub(crate) fn admit(&mut self, name: &str, after: Shape<'_>) -> Result<(), PolicyViolation> {
        let image = self.image;
        let before = image.topic(name).map(|topic| Shape::of(image, topic));
        let had = before.map_or(0, |before| before.partitions);
        let mut totals = Vec::new();
        for policy in image.policies_of(name) {
            let known = before.map(|before| (before, self.defaults.as_slice()));
            compare(policy, name, known, (after, &self.defaults))?;
            if let Some(most) = policy.max_total_partitions.filter(|_| after.partitions > had) {
                let present = self
                    .totals
                    .entry(&policy.prefix)
                    .or_insert_with(|| partitions_under(image, policy));
                let total = *present + after.partitions - had;
                if let Some(rules) = total_breach(most, total) {
                    return Err(violation(policy, name, rules));
                }
                totals.push((policy.prefix.as_str(), total));
            }
        }
        self.totals.extend(totals);
        Ok(())
    }

    /// As [`Self::admit`], for the topic as `after` has it.
    pub(crate) fn admit_in(&mut self, after: &MetadataImage, name: &str) -> Result<(), PolicyViolation> {
        after
            .topic(name)
            .map_or(Ok(()), |topic| self.admit(name, Shape::of(after, topic)))
    }

    /// Checks the new number of replicas of one partition.
    pub(crate) fn admit_move(&self, name: &TopicName, from: usize, to: usize) -> Result<(), PolicyViolation> {
        let with = |replicas| {
            let shape = Shape {
                partitions: 1,
                replicas,
                configs: self.image.topic_config(name),
            };
            (shape, self.defaults.as_slice())
        };
        let mut policies = self.image.policies_of(name.as_str());
        policies.try_for_each(|policy| compare(policy, name.as_str(), Some(with(from)), with(to)))
    }

    /// Checks a change of the brokers' settings against the topics that inherit them. `after` has that change, and the
    /// request's earlier ones.
    pub(crate) fn admit_defaults(&mut self, after: &MetadataImage) -> Result<(), PolicyViolation> {
        let defaults = defaults_of(after, self.elects_uncleanly);
        for policy in after.policies().filter(|_| defaults != self.defaults) {
            for topic in after.topics_under(policy) {
                let shape = Shape::of(after, topic);
                compare(
                    policy,
                    topic.name.as_str(),
                    Some((shape, &self.defaults)),
                    (shape, &defaults),
                )?;
            }
        }
        self.defaults = defaults;
        Ok(())
    }
}

/// A topic before and after changes that a client plans.
#[derive(Debug, Clone, Copy)]
pub struct PlannedTopic<'a> {
    /// Its name.
    pub name: &'a str,
    /// `None` for a new topic.
    pub before: Option<Shape<'a>>,
    /// The same as `before` if it doesn't change.
    pub after: Shape<'a>,
}

/// The planned changes that a policy would refuse. The policy needn't be stored. `topics` also has those that don't change.
#[must_use]
pub fn violations(policy: &Policy, topics: &[PlannedTopic<'_>], defaults: &BrokerDefaults) -> Vec<PolicyViolation> {
    let (defaults, covered) = (std::slice::from_ref(defaults), || {
        topics.iter().filter(|it| policy.covers(it.name))
    });
    let total = covered().map(|it| it.after.partitions).sum();
    let together = policy.max_total_partitions.and_then(|most| total_breach(most, total));
    let check = |&PlannedTopic { name, before, after }: &PlannedTopic<'_>| {
        let grows = after.partitions > before.map_or(0, |it| it.partitions);
        let alone = compare(policy, name, before.map(|it| (it, defaults)), (after, defaults)).err();
        alone.or_else(|| {
            together
                .clone()
                .filter(|_| grows)
                .map(|rules| violation(policy, name, rules))
        })
    };
    covered().filter_map(check).collect()
}

/// What the topics of each policy use, and which rules they break. The policies needn't be stored.
/// Without `names_breaches`, the breaches are only counted.
pub fn statuses(image: &MetadataImage, policies: Vec<Policy>, names_breaches: bool) -> Vec<PolicyStatus> {
    let defaults = image.topic_defaults(false);
    let status_of = |policy: Policy| {
        let partitions = partitions_under(image, &policy);
        let mut status = PolicyStatus {
            topics: u32::try_from(image.topics_under(&policy).count()).unwrap_or(u32::MAX),
            partitions: u32::try_from(partitions).unwrap_or(u32::MAX),
            is_full: image.fullness(&policy.prefix).is_some_and(|full| policy.keeps(full)),
            ..PolicyStatus::default()
        };
        let together = policy
            .max_total_partitions
            .and_then(|most| total_breach(most, partitions));
        let single = image.topics_under(&policy).flat_map(|topic| {
            let breaches = Shape::of(image, topic).breaches(&policy, &defaults);
            breaches
                .0
                .into_values()
                .map(move |breach| (topic.name.as_str(), breach.message))
        });
        for (topic, message) in together.map(|message| ("", message)).into_iter().chain(single) {
            status.breach_count += 1;
            if names_breaches && status.breaches.len() < BREACHES_NAMED {
                let topic = topic.to_owned();
                status.breaches.push(PolicyBreach { topic, message });
            }
        }
        status.policy = Some(policy);
        status
    };
    policies.into_iter().map(status_of).collect()
}

/// A topic, and the defaults that it inherits.
type Setting<'a> = (Shape<'a>, &'a [BrokerDefaults]);

fn compare(
    policy: &Policy,
    name: &str,
    before: Option<Setting<'_>>,
    after: Setting<'_>,
) -> Result<(), PolicyViolation> {
    let breaches = |(shape, defaults): Setting<'_>| shape.breaches(policy, defaults);
    let (known, mut new) = (before.map(breaches).unwrap_or_default(), breaches(after).0);
    new.retain(|rule, breach| !known.excuses(rule, breach.excess));
    if new.is_empty() {
        return Ok(());
    }
    let messages = Vec::from_iter(new.into_values().map(|breach| breach.message));
    Err(violation(policy, name, messages.join("; ")))
}

fn violation(policy: &Policy, name: &str, rules: String) -> PolicyViolation {
    PolicyViolation {
        topic: name.to_owned(),
        prefix: policy.prefix.clone(),
        rules,
    }
}

/// A cluster without policies needs none.
fn defaults_of(image: &MetadataImage, elects_uncleanly: bool) -> Vec<BrokerDefaults> {
    let first = image.policies().next();
    first.map_or_else(Vec::new, |_| image.topic_defaults(elects_uncleanly))
}

fn partitions_under(image: &MetadataImage, policy: &Policy) -> usize {
    image.topics_under(policy).map(|topic| topic.partitions.len()).sum()
}

fn total_breach(most: u32, total: usize) -> Option<String> {
    (total as u64 > u64::from(most))
        .then(|| format!("the topics may have at most {most} partitions together, not {total}"))
}
