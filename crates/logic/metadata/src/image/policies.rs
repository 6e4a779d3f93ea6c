//! The policies, and which of them have reached their bytes.

use std::sync::Arc;

use access::AUDIT_TOPIC;
use imbl::OrdMap;
use types::TopicName;

use super::{MetadataImage, TopicImage};
use crate::control::topics::coordinator_topics::is_coordinator_topic;
use crate::proto::{MetadataRecord, Policy, PolicyFullness};
use crate::schemas::SCHEMAS_TOPIC;

/// Both maps are keyed by prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Policies {
    all: OrdMap<String, Arc<Policy>>,
    full: OrdMap<String, PolicyFullness>,
}

impl Policies {
    pub(super) fn set(&mut self, policy: &Policy) {
        self.all.insert(policy.prefix.clone(), Arc::new(policy.clone()));
    }

    pub(super) fn remove(&mut self, prefix: &str) {
        self.all.remove(prefix);
        self.full.remove(prefix);
    }

    pub(super) fn set_fullness(&mut self, record: &PolicyFullness) {
        if record.is_full {
            self.full.insert(record.prefix.clone(), record.clone());
        } else {
            self.full.remove(&record.prefix);
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> + '_ {
        let policies = self.all.values().map(|policy| Policy::clone(policy).into());
        policies.chain(self.full.values().cloned().map(MetadataRecord::from))
    }
}

impl Policy {
    /// Whether the policy applies to the topic. None applies to the topics that the cluster needs for itself.
    #[must_use]
    pub fn covers(&self, topic: &str) -> bool {
        topic.starts_with(&self.prefix)
            && !is_coordinator_topic(topic)
            && ![SCHEMAS_TOPIC, AUDIT_TOPIC].contains(&topic)
    }
}

impl MetadataImage {
    /// The policy of exactly this prefix.
    #[must_use]
    pub fn policy(&self, prefix: &str) -> Option<&Policy> {
        self.policies.all.get(prefix).map(|policy| &**policy)
    }

    /// All policies, ordered by prefix.
    pub fn policies(&self) -> impl Iterator<Item = &Policy> {
        self.policies.all.values().map(|policy| &**policy)
    }

    /// The policies that apply to a topic, with the shortest prefix first.
    pub fn policies_of<'a>(&'a self, topic: &str) -> impl Iterator<Item = &'a Policy> {
        let found = (0..=topic.len()).filter_map(move |end| self.policy(topic.get(..end)?));
        found.filter(move |policy| policy.covers(topic))
    }

    /// The topics to which a policy applies, ordered by name. The policy needn't be stored.
    pub fn topics_under<'a>(&'a self, policy: &'a Policy) -> impl Iterator<Item = &'a Arc<TopicImage>> {
        let names = self.names.range(TopicName::new(&policy.prefix)..);
        names
            .take_while(move |(name, _)| name.as_str().starts_with(&policy.prefix))
            .filter(move |(name, _)| policy.covers(name.as_str()))
            .filter_map(move |(_, id)| self.topics.get(id))
    }

    /// The verdict on the policy of this prefix, if its topics have reached its bytes.
    #[must_use]
    pub fn fullness(&self, prefix: &str) -> Option<&PolicyFullness> {
        self.policies.full.get(prefix)
    }

    /// A policy that refuses a batch of the topic's producers. Every Produce request asks this.
    #[inline]
    #[must_use]
    pub fn full_policy_of(&self, topic: &str, only_deletes: bool) -> Option<&Policy> {
        if self.policies.full.is_empty() {
            return None;
        }
        self.policies_of(topic).find(|policy| {
            self.fullness(&policy.prefix)
                .is_some_and(|full| !only_deletes || policy.max_bytes.is_some_and(|most| full.refuses_tombstones(most)))
        })
    }
}
