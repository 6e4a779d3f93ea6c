//! Compares one topic with the rules of one policy.

use std::collections::BTreeMap;

use config::topic_keys::topic_key;
use config::{BrokerDefaults, ConfigType, MinIsr};

use crate::image::{ConfigMap, MIN_INSYNC_REPLICAS, MetadataImage, TopicImage};
use crate::proto::Policy;

/// What the rules look at in a topic.
#[derive(Debug, Clone, Copy)]
pub struct Shape<'a> {
    /// The number of partitions.
    pub partitions: usize,
    /// The fewest replicas of a partition, once its reassignment has ended.
    pub replicas: usize,
    /// The topic's own settings.
    pub configs: &'a ConfigMap,
}

/// How a topic breaks one rule.
#[derive(Debug)]
pub(super) struct Breach {
    /// Grows with the distance from the rule.
    pub(super) excess: u64,
    pub(super) message: String,
}

/// The worst breach of each rule, by a name of the rule.
#[derive(Debug, Default)]
pub(super) struct Breaches(pub(super) BTreeMap<String, Breach>);

impl<'a> Shape<'a> {
    pub(crate) fn of(image: &'a MetadataImage, topic: &TopicImage) -> Self {
        let replicas = topic
            .partitions
            .iter()
            .map(|it| it.replicas.len().saturating_sub(it.removing.len()));
        Self {
            partitions: topic.partitions.len(),
            replicas: replicas.min().unwrap_or(0),
            configs: image.topic_config(&topic.name),
        }
    }

    /// The rules that the topic breaks on a broker with any of these defaults.
    pub(super) fn breaches(&self, policy: &Policy, brokers: &[BrokerDefaults]) -> Breaches {
        let mut found = Breaches::default();
        let partitions = self.partitions as u64;
        if let Some(most) = policy.max_partitions.filter(|most| partitions > u64::from(*most)) {
            let message = format!("it may have at most {most} partitions, not {partitions}");
            found.add("partitions", partitions, message);
        }
        // Each partition counts, so that a topic with too few copies gets no further partitions.
        let mut at_least = |rule: &str, least: Option<u32>, value: usize, cause: &str| {
            if let Some(least) = least.map(u64::from).filter(|least| (value as u64) < *least) {
                let message = format!("it needs at least {least} {rule}, not {value}{cause}");
                found.add(rule, (least - value as u64).saturating_mul(partitions), message);
            }
        };
        at_least("replicas", policy.min_replicas, self.replicas, "");
        for broker in brokers {
            let own = self.own(MIN_INSYNC_REPLICAS);
            let min_isr = MinIsr::parse(own.or_else(|| broker.get(MIN_INSYNC_REPLICAS))).effective(self.replicas);
            let cause = match min_isr == self.replicas {
                true => " (the number of its replicas)",
                false => self.origin(MIN_INSYNC_REPLICAS),
            };
            at_least(MIN_INSYNC_REPLICAS, policy.min_insync_replicas, min_isr, cause);
        }
        for broker in brokers {
            if let Some(most) = policy.max_retention_ms {
                self.check_retention(most, broker, &mut found);
            }
            for setting in &policy.forbidden_settings {
                self.check_setting(setting, broker, &mut found);
            }
        }
        found
    }

    /// A topic that is only compacted has no retention. `cleanup.policy=compact` can be forbidden instead.
    fn check_retention(&self, most: u64, broker: &BrokerDefaults, found: &mut Breaches) {
        let (cleanup, text) = (self.value("cleanup.policy", broker), self.value("retention.ms", broker));
        let retention = text.parse().unwrap_or(u64::MAX);
        if cleanup.is_empty() {
            let message = format!("it may keep records for at most {most} ms, so it needs a cleanup.policy");
            found.add("retention", u64::MAX, message);
        } else if entries(&cleanup).any(|entry| entry == "delete") && retention > most {
            let origin = self.origin("retention.ms");
            let message = format!("it needs a retention.ms from 0 to {most}, not {text}{origin}");
            found.add("retention", retention, message);
        }
    }

    fn check_setting(&self, setting: &str, broker: &BrokerDefaults, found: &mut Breaches) {
        match setting.split_once('=') {
            // The value is part of the rule's name, so the only change is to delete it.
            None => {
                if let Some(value) = self.configs.get(setting) {
                    found.add(&format!("{setting}: {value}"), 1, format!("it may not set {setting}"));
                }
            }
            Some((key, value)) if is_same(key, value, &self.value(key, broker)) => {
                found.add(setting, 1, format!("it may not have {setting}{}", self.origin(key)));
            }
            Some(_) => {}
        }
    }

    /// An invalid value that an earlier release has stored has no effect.
    fn own(&self, key: &str) -> Option<&str> {
        let value = self.configs.get(key)?;
        topic_key(key)?.validate(value).is_ok().then(|| value.trim())
    }

    fn value(&self, key: &str, broker: &BrokerDefaults) -> String {
        let own = self.own(key).map(str::to_owned);
        own.or_else(|| broker.topic_value(key)).unwrap_or_default()
    }

    fn origin(&self, key: &str) -> &'static str {
        self.own(key).map_or(" (the cluster's default)", |_| "")
    }
}

impl Breaches {
    fn add(&mut self, rule: &str, excess: u64, message: String) {
        if !self.excuses(rule, excess) {
            self.0.insert(rule.to_owned(), Breach { excess, message });
        }
    }

    /// Whether the rule is already broken at least this far.
    pub(super) fn excuses(&self, rule: &str, excess: u64) -> bool {
        self.0.get(rule).is_some_and(|known| known.excess >= excess)
    }
}

/// Whether a topic's value is the forbidden one, however it is spelled. A list may have further entries.
fn is_same(key: &str, forbidden: &str, value: &str) -> bool {
    if topic_key(key).is_some_and(|row| row.kind == ConfigType::List) {
        return entries(forbidden).all(|wanted| entries(value).any(|entry| entry == wanted));
    }
    let numbers = forbidden.trim().parse::<i64>().ok().zip(value.parse::<i64>().ok());
    forbidden.trim().eq_ignore_ascii_case(value) || numbers.is_some_and(|(one, other)| one == other)
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}
