//! Policies: the rules for all topics whose names have one prefix.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use config::BrokerDefaults;
use metadata::ConfigMap;
use metadata::policies::{PlannedTopic, Shape, violations};
use metadata::proto::{AlterPolicyRequest, PolicyCall};
pub use metadata::proto::{Policy, PolicyBreach, PolicyStatus};
use types::ErrorCode;
use wire::OwnCall as _;
use wire::messages::DescribeClusterResponse;

use crate::brokers::Brokers;
use crate::configs::{ConfigResource, ResourceType, describe_each};
use crate::connection::{Cluster, Connection};
use crate::error_advice::accepted;
use crate::topics::describe_one;

/// The error of every function here on a cluster that has no policies. Test for it with `error.is::<Unsupported>()`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unsupported {
    /// The broker is Apache Kafka, or an older Klamm.
    UnknownCall,
    /// The cluster still runs at the level of an older release.
    UnfinishedUpgrade,
}

impl std::fmt::Display for Unsupported {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::UnknownCall => "the broker doesn't know policies: they need Klamm 0.6 or later",
            Self::UnfinishedUpgrade => "policies need a finished upgrade: run `klamm cluster upgrade finish`",
        })
    }
}

impl std::error::Error for Unsupported {}

/// All policies, sorted by prefix.
pub async fn list(cluster: &mut Cluster) -> Result<Vec<Policy>> {
    Ok(statuses(cluster)
        .await?
        .into_iter()
        .filter_map(|it| it.policy)
        .collect())
}

/// All policies with what their topics use, sorted by prefix.
pub async fn statuses(cluster: &mut Cluster) -> Result<Vec<PolicyStatus>> {
    ask(cluster, "listing the policies", &PolicyCall::default()).await
}

/// The policy of exactly this prefix with the topics that break it, if there is one.
pub async fn describe(cluster: &mut Cluster, prefix: &str) -> Result<Option<PolicyStatus>> {
    let call = PolicyCall {
        describe: Some(prefix.to_owned()),
        ..PolicyCall::default()
    };
    Ok(ask(cluster, "reading the policy", &call).await?.pop())
}

/// Creates or replaces the policy of a prefix. Returns it as it is stored, with the existing topics that break it.
pub async fn set(cluster: &mut Cluster, policy: &Policy, validate_only: bool) -> Result<PolicyStatus> {
    let call = change(policy.clone(), false, validate_only);
    let mut statuses = ask(cluster, "setting the policy", &call).await?;
    statuses.pop().context("the broker's reply has no policy")
}

/// Deletes the policy of exactly this prefix. Returns whether there was one.
pub async fn delete(cluster: &mut Cluster, prefix: &str, validate_only: bool) -> Result<bool> {
    let policy = Policy {
        prefix: prefix.to_owned(),
        ..Policy::default()
    };
    let deleted = ask(cluster, "deleting the policy", &change(policy, true, validate_only)).await?;
    Ok(!deleted.is_empty())
}

/// The bytes that count for `max_bytes`, by prefix: of all policies, or `only` of one prefix, which needs no policy.
/// Partitions without a leader are missing. Fails if a running broker doesn't answer.
pub async fn stored_bytes(brokers: &mut Brokers, only: Option<&str>) -> Result<BTreeMap<String, u64>> {
    let call = PolicyCall {
        measure: only.map(str::to_owned),
        ..PolicyCall::default()
    };
    let requests = Vec::from_iter(brokers.ids().into_iter().map(|id| (id, call.request())));
    let mut sums = BTreeMap::<String, u64>::new();
    for (id, response) in brokers.call_each(requests, brokers.timeout()).await {
        for status in statuses_in(&format!("asking broker {id} for sizes"), &response?)? {
            *sums.entry(status.policy.unwrap_or_default().prefix).or_default() += status.led_bytes;
        }
    }
    Ok(sums)
}

/// Fails if a policy would refuse this number of replicas, after the settings `set`. Kafka's reassignment has no
/// `validate_only`, so this applies the controller's rules here.
pub async fn check_replicas(
    connection: &Connection,
    name: &str,
    replicas: usize,
    set: &[(String, String)],
) -> Result<()> {
    let mut cluster = connection.connect().await?;
    let mut policies = match list(&mut cluster).await {
        Err(error) if error.is::<Unsupported>() => return Ok(()),
        listed => listed?,
    };
    policies.retain(|policy| policy.covers(name));
    if policies.is_empty() {
        return Ok(());
    }
    let (topic, resource) = (
        describe_one(&mut cluster, name).await?,
        ConfigResource::new(ResourceType::Topic, name),
    );
    let entries = describe_each(&mut Brokers::reach(connection).await?, &[resource]).await?;
    // The built-in min ISR depends on the replicas, so defaults are left to the rules.
    let chosen = entries.into_iter().flatten().filter(|entry| !entry.is_default());
    let mut configs = ConfigMap::from_iter(chosen.filter_map(|entry| Some((entry.key, entry.value?))));
    configs.extend(set.iter().cloned());
    let before = Shape {
        partitions: topic.partitions.len(),
        replicas: topic
            .partitions
            .iter()
            .map(|it| it.replicas.len())
            .min()
            .unwrap_or(replicas),
        configs: &configs,
    };
    let planned = [PlannedTopic {
        name,
        before: Some(before),
        after: Shape { replicas, ..before },
    }];
    let defaults = BrokerDefaults::default();
    let mut found = policies
        .iter()
        .flat_map(|policy| violations(policy, &planned, &defaults));
    found.next().map_or(Ok(()), |violation| Err(violation.into()))
}

fn change(policy: Policy, delete: bool, validate_only: bool) -> PolicyCall {
    PolicyCall {
        change: Some(AlterPolicyRequest {
            policy: Some(policy),
            delete,
            validate_only,
        }),
        ..PolicyCall::default()
    }
}

async fn ask(cluster: &mut Cluster, what: &str, call: &PolicyCall) -> Result<Vec<PolicyStatus>> {
    statuses_in(what, &cluster.call(&call.request()).await?)
}

fn statuses_in(what: &str, response: &DescribeClusterResponse) -> Result<Vec<PolicyStatus>> {
    let reply = PolicyCall::reply_in(response)?.ok_or(Unsupported::UnknownCall)?;
    let code = i16::try_from(reply.error_code).unwrap_or(-1);
    if code == ErrorCode::UnsupportedVersion.code() {
        return Err(Unsupported::UnfinishedUpgrade.into());
    }
    accepted(what, code, Some(&reply.error_message))?;
    Ok(reply.policies)
}
