//! Reads a cluster's topics, ACLs, groups of users, quotas and policies with few requests.

use std::collections::{BTreeMap, BTreeSet};

use access::{AclFilter, Operation};
use anyhow::{Context as _, Result};
use desired::{Section, State, Topic, Values, is_internal, is_managed_setting};
use futures::{StreamExt as _, stream};
use types::ErrorCode;
use wire::OWN_VALUES_TAG;
use wire::messages::DescribeClusterRequest;

use crate::acls::{described, known_groups};
use crate::brokers::Brokers;
use crate::cluster::View;
use crate::configs::ResourceType;
use crate::connection::{Cluster, Connection};
use crate::error_advice::accepted;
use crate::groups::TopicPartition;
use crate::notices::note;
use crate::partitions::all_reassignments;
use crate::policies::{self, Unsupported};
use crate::quotas::describe_quotas;
use crate::topics::{DYNAMIC_TOPIC_CONFIG, TopicDescription, topics_in};

/// The topics of one DescribeConfigs request. Each adds about 1.5 kB to the response of Apache Kafka, which sends all keys.
const TOPICS_AT_ONCE: usize = 500;
/// The broker builds the next responses while this process reads one.
const REQUESTS_AT_ONCE: usize = 4;

/// A cluster, and what was read from it.
#[derive(Debug)]
pub(super) struct Observed {
    pub(super) brokers: Brokers,
    pub(super) cluster: Cluster,
    /// It lacks the sections that the cluster doesn't have, and internal topics.
    pub(super) state: State,
    /// Also the internal ones. A moving partition has the replicas of its target.
    pub(super) topics: BTreeMap<String, TopicDescription>,
    pub(super) moving: BTreeSet<TopicPartition>,
    pub(super) racks: BTreeMap<i32, Option<String>>,
    /// The caller's operations on the cluster, as bits.
    operations: i32,
}

/// What a claim of one of these prefixes would cover in these sections. Fails unless it could read all of that.
pub async fn export(connection: &Connection, sections: &BTreeSet<Section>, prefixes: &[&str]) -> Result<State> {
    let is_wanted = |name: &str| prefixes.iter().any(|prefix| name.starts_with(prefix));
    let mut observed = Observed::of(connection, sections, &is_wanted).await?;
    if sections.contains(&Section::Topics)
        && (!observed.may(Operation::Alter) || View::ask(&mut observed.cluster).await.hides_topics)
    {
        note("note: the export has only the topics that this user may describe");
    }
    observed.state.retain(is_wanted);
    Ok(observed.state)
}

impl Observed {
    /// Only the topics for which `needs_settings` holds get their settings.
    pub(super) async fn of(
        connection: &Connection,
        sections: &BTreeSet<Section>,
        needs_settings: &dyn Fn(&str) -> bool,
    ) -> Result<Self> {
        let mut brokers = Brokers::reach(connection).await?;
        let mut cluster = brokers.take_any().await?;
        let request = DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
        let response = cluster.call(&request).await?;
        let message = response.error_message.as_deref();
        accepted("describing the cluster", response.error_code, message)?;
        let racks = response.brokers.iter();
        let mut observed = Self {
            brokers,
            cluster,
            state: State::default(),
            topics: BTreeMap::new(),
            moving: BTreeSet::new(),
            racks: BTreeMap::from_iter(racks.map(|it| (it.broker_id.0, it.rack.as_ref().map(ToString::to_string)))),
            operations: response.cluster_authorized_operations,
        };
        for section in sections.iter().copied() {
            let read = observed.read(section, needs_settings).await;
            if read.with_context(|| format!("can't read the {}", section.name()))? {
                observed.state.sections.insert(section);
            }
        }
        Ok(observed)
    }

    /// Whether the caller may perform this operation on the cluster.
    pub(super) fn may(&self, operation: Operation) -> bool {
        self.operations & operation.bit() != 0
    }

    /// False if the cluster doesn't have such a section.
    pub(super) async fn read(&mut self, section: Section, needs_settings: &dyn Fn(&str) -> bool) -> Result<bool> {
        match section {
            Section::Topics => {
                self.read_topics().await?;
                self.read_settings(needs_settings).await?;
            }
            Section::Acls => match described(&mut self.cluster, AclFilter::default()).await? {
                Some(acls) => self.state.acls.extend(acls),
                None => return Ok(false),
            },
            Section::UserGroups => {
                let Some(users) = known_groups(&mut self.cluster).await? else {
                    return Ok(false);
                };
                for user in users {
                    for group in user.groups {
                        let members = self.state.user_groups.entry(group).or_default();
                        members.insert(user.user.clone());
                    }
                }
            }
            Section::Quotas => {
                for (entity, values) in describe_quotas(&mut self.cluster, &[], false).await? {
                    let values = values.into_iter().map(|(key, value)| (key, value.to_string()));
                    self.state.quotas.insert(entity, values.collect());
                }
            }
            Section::Policies => match policies::list(&mut self.cluster).await {
                Err(error) if error.is::<Unsupported>() => return Ok(false),
                listed => self.state.policies = listed?.into_iter().map(|it| (it.prefix.clone(), it)).collect(),
            },
        }
        Ok(true)
    }

    async fn read_topics(&mut self) -> Result<()> {
        // In this order, a move that ends in between has its target in both responses.
        let mut targets = BTreeMap::new();
        if self.may(Operation::Describe) {
            let moves = all_reassignments(&mut self.cluster).await?;
            targets.extend(moves.iter().map(|it| (it.place(), it.target())));
        }
        self.moving = targets.keys().cloned().collect();
        for mut topic in topics_in(self.brokers.refresh(None).await?.topics) {
            for partition in &mut topic.partitions {
                if let Some(target) = targets.remove(&(topic.topic.clone(), partition.partition)) {
                    partition.replicas = target;
                }
            }
            topic.internal |= is_internal(&topic.topic);
            if !topic.internal {
                let factors = BTreeSet::from_iter(topic.partitions.iter().map(|it| it.replicas.len()));
                let factor = factors.first().filter(|_| factors.len() == 1);
                let found = Topic {
                    partitions: topic.partitions.len().try_into().ok(),
                    replication_factor: factor.and_then(|it| (*it).try_into().ok()),
                    config: Values::new(),
                };
                self.state.topics.insert(topic.topic.clone(), found);
            }
            self.topics.insert(topic.topic.clone(), topic);
        }
        Ok(())
    }

    async fn read_settings(&mut self, is_needed: &dyn Fn(&str) -> bool) -> Result<()> {
        let names = Vec::from_iter(self.state.topics.keys().map(String::as_str).filter(|it| is_needed(it)));
        let request = |names: &[&str]| {
            let request = client::configs_request(ResourceType::Topic.code(), names, None);
            request.with_unknown_tagged_field(OWN_VALUES_TAG, Vec::new().into())
        };
        let requests = Vec::from_iter(names.chunks(TOPICS_AT_ONCE).map(request));
        let calls = requests.iter().map(|request| {
            let mut brokers = self.brokers.clone();
            async move { brokers.call_any(request).await }
        });
        let mut responses = stream::iter(calls).buffered(REQUESTS_AT_ONCE);
        while let Some(response) = responses.next().await {
            for result in response?.results {
                let name = result.resource_name.as_str();
                if result.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                    self.state.topics.remove(name);
                    continue;
                }
                let what = format!("reading the settings of topic {name}");
                accepted(&what, result.error_code, result.error_message.as_deref())?;
                let own = result.configs.iter().filter(|it| {
                    it.config_source == DYNAMIC_TOPIC_CONFIG && !it.is_sensitive && is_managed_setting(&it.name)
                });
                if let Some(topic) = self.state.topics.get_mut(name) {
                    topic.config = own
                        .filter_map(|it| Some((it.name.to_string(), it.value.as_ref()?.to_string())))
                        .collect();
                }
            }
        }
        Ok(())
    }
}
