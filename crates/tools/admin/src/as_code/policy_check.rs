//! Checks changed topics against the policies that the cluster will have, with the controller's own rules.
//!
//! The controller validates only against its present policies, and a reassignment has no `validate_only`.

use std::collections::BTreeMap;

use access::Operation;
use anyhow::Result;
use config::{BrokerDefaults, Properties, USUAL_REPLICAS};
use desired::{Change, Files, Subject, Topic};
use metadata::policies::{PlannedTopic, Shape, violations};

use super::prepare::Prepared;
use crate::configs::{ConfigResource, ResourceType, describe_each};

impl Prepared {
    /// The prefixes whose policies the plan sets or deletes.
    pub(super) fn changed_policies(&self) -> Vec<String> {
        let prefixes = self.plan.steps.iter().filter_map(|step| match &step.change {
            Change::SetPolicy { policy, .. } => Some(policy.prefix.clone()),
            Change::DeletePolicy { prefix } => Some(prefix.clone()),
            _ => None,
        });
        prefixes.collect()
    }

    pub(super) async fn check_policies(&mut self, files: &Files) -> Result<()> {
        let mut policies = BTreeMap::from_iter(&self.observed.state.policies);
        let changed = self.changed_policies();
        policies.retain(|prefix, _| !self.targets.is_empty() && !changed.contains(prefix));
        policies.extend(
            files
                .state
                .policies
                .iter()
                .filter(|(prefix, _)| changed.contains(prefix)),
        );
        if policies.is_empty() || !self.observed.may(Operation::DescribeConfigs) {
            return Ok(());
        }
        let id = self.observed.brokers.first_reachable().await?;
        let broker = ConfigResource::new(ResourceType::Broker, id.to_string());
        let mut properties = Properties::new();
        for entry in describe_each(&mut self.observed.brokers, &[broker])
            .await?
            .into_iter()
            .flatten()
        {
            if let Some(value) = entry.value.as_ref().filter(|_| !entry.is_default()) {
                properties.set(&entry.key, value);
            }
        }
        let defaults = BrokerDefaults::new(properties);
        let number = |key| defaults.get(key).and_then(|it| it.trim().parse().ok());
        let partitions = number("num.partitions").unwrap_or(1);
        let replicas = number("default.replication.factor").unwrap_or(self.observed.racks.len().min(USUAL_REPLICAS));
        let (present, wanted) = (&self.observed.state.topics, &files.state.topics);
        let mut topics = Vec::new();
        for (name, topic) in wanted
            .iter()
            .chain(present.iter().filter(|(name, _)| !wanted.contains_key(*name)))
        {
            let described = self.observed.topics.get(name).into_iter().flat_map(|it| &it.partitions);
            let fewest = described.map(|it| it.replicas.len()).min().unwrap_or(replicas);
            let before = present.get(name).map(|old| shape(old, partitions, fewest));
            let after = shape(topic, before.map_or(partitions, |it| it.partitions), fewest);
            topics.push(PlannedTopic { name, before, after });
        }
        for violation in policies
            .values()
            .flat_map(|policy| violations(policy, &topics, &defaults))
        {
            let place = files.place(&Subject::Topic(violation.topic().to_owned()));
            if self.plan.problems.iter().all(|problem| problem.place != place) {
                let message = violation.to_string();
                self.plan.problems.push(desired::Problem { place, message });
            }
        }
        Ok(())
    }
}

/// The numbers apply where the topic has none.
fn shape(topic: &Topic, partitions: usize, replicas: usize) -> Shape<'_> {
    Shape {
        partitions: topic.partitions.map_or(partitions, |it| it as usize),
        replicas: topic.replication_factor.map_or(replicas, |it| it as usize),
        configs: &topic.config,
    }
}
