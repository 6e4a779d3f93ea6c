//! The share group's settings and its dead-letter topic.

use std::time::Duration;

use admin::configs::{ConfigChange, ConfigResource, ResourceType, alter_configs, describe_each};
use admin::groups::delete_group;
use admin::message_fields::str_bytes;
use anyhow::{Context as _, Result, ensure};
use wire::messages::ApiVersionsRequest;

use crate::plan::Plan;
use crate::probe::{Probe, until};

/// Kafka's internal topic for the state of share groups.
pub(crate) const STATE_TOPIC: &str = "__share_group_state";
/// The settings of a test cluster. With Kafka's defaults, each new member would cause a pause of 5 s, and hide those of
/// the faults.
pub(crate) const NODE_OVERRIDES: [&str; 5] = [
    "group.share.min.heartbeat.interval.ms=100",
    "group.share.heartbeat.interval.ms=100",
    "group.share.assignment.interval.ms=0",
    "group.share.min.record.lock.duration.ms=2000",
    "group.share.record.lock.duration.ms=5000",
];
/// Kafka's default, which every cluster allows a group to set.
pub(super) const DELIVERY_LIMIT: u16 = 5;
/// The level of the feature `share.version` that has dead letters.
const WITH_DEAD_LETTERS: i16 = 2;
const PREFIX_KEY: &str = "errors.deadletterqueue.topic.name.prefix";
const MIN_LOCK_KEY: &str = "group.share.min.record.lock.duration.ms";
const SET_UP_WITHIN: Duration = Duration::from_secs(30);

/// The share group of a run.
#[derive(Debug, Clone)]
pub(crate) struct QueueSetup {
    pub(crate) members: u16,
    pub(crate) group: String,
    /// The dead-letter topic. A record that no member has accepted must be found there.
    pub(crate) letters: String,
    /// Set if the group keeps the order of each key. Each kill then stops keys for one lock, so the group gets the
    /// shortest lock that the brokers allow.
    pub(crate) ordered_lock_ms: Option<u32>,
}

impl QueueSetup {
    /// Names the group and its dead-letter topic. The error says why the cluster can't run them.
    pub(crate) fn of(plan: &Plan, members: u16, is_ordered: bool, probe: &mut Probe) -> Result<Self> {
        let request = ApiVersionsRequest::default()
            .with_client_software_name(str_bytes("klamm"))
            .with_client_software_version(str_bytes(env!("CARGO_PKG_VERSION")));
        let features = probe.call_any(&request)?.finalized_features;
        let feature = features.iter().find(|feature| feature.name.as_str() == "share.version");
        let level = feature.map_or(0, |feature| feature.max_version_level);
        ensure!(
            level >= WITH_DEAD_LETTERS,
            "the cluster has share.version {level}, and share groups with dead letters need {WITH_DEAD_LETTERS}"
        );
        let configs = probe.ask(async |brokers| {
            let broker = brokers.ids().first().copied().context("the cluster has no broker")?;
            describe_each(
                brokers,
                &[ConfigResource::new(ResourceType::Broker, broker.to_string())],
            )
            .await
        })?;
        let value = |key: &str| {
            let config = configs.iter().flatten().find(|config| config.key == key);
            let value = config.map(|config| config.value.clone().unwrap_or_default());
            value.with_context(|| format!("the brokers have no {key}"))
        };
        let group = format!("klamm-verify-{:x}-queue", plan.run);
        Ok(Self {
            members,
            letters: format!("{}{group}", value(PREFIX_KEY)?),
            ordered_lock_ms: if is_ordered {
                Some(value(MIN_LOCK_KEY)?.parse()?)
            } else {
                None
            },
            group,
        })
    }

    /// The configs of the dead-letter topic.
    pub(crate) fn letter_configs(plan: &Plan) -> Vec<(String, String)> {
        let accepts = ("errors.deadletterqueue.group.enable".to_owned(), "true".to_owned());
        plan.topic_configs.iter().cloned().chain([accepts]).collect()
    }

    /// Sets the group's configs. The topics are created afterwards, so each broker that knows them has the configs, too.
    pub(crate) fn configure(&self, probe: &mut Probe) -> Result<()> {
        let changes: Vec<_> = self
            .configs()
            .map(|(key, value)| ConfigChange::set(key, value))
            .collect();
        until(SET_UP_WITHIN, || false, || self.change(probe, &changes))
    }

    /// Deletes the group and its configs. Unlike other groups, a share group never expires.
    pub(crate) fn remove(&self, probe: &mut Probe) -> Result<()> {
        probe.ask(async |brokers| delete_group(brokers, &self.group).await)?;
        let changes: Vec<_> = self.configs().map(|(key, _)| ConfigChange::delete(key)).collect();
        self.change(probe, &changes)
    }

    fn configs(&self) -> impl Iterator<Item = (&'static str, String)> {
        let order = self.ordered_lock_ms.map(|lock_ms| {
            [
                ("klamm.share.order", "key".to_owned()),
                ("share.record.lock.duration.ms", lock_ms.to_string()),
            ]
        });
        let always = [
            ("share.auto.offset.reset", "earliest".to_owned()),
            ("share.delivery.count.limit", DELIVERY_LIMIT.to_string()),
            ("errors.deadletterqueue.topic.name", self.letters.clone()),
        ];
        always.into_iter().chain(order.into_iter().flatten())
    }

    fn change(&self, probe: &mut Probe, changes: &[ConfigChange]) -> Result<()> {
        let resources = [(ConfigResource::new(ResourceType::Group, &self.group), changes.to_vec())];
        probe.ask(async |brokers| alter_configs(brokers, &resources, false).await)
    }
}
