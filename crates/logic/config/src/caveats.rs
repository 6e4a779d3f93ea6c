//! Says why a valid value doesn't apply as it is written: Klamm caps it, another key overrules it, or it has no effect.
//!
//! The warnings at startup, the warnings about dynamic values and DescribeConfigs all take their texts from here.

use std::time::Duration;

use crate::defaults::BrokerDefaults;
use crate::describe::{ConfigEntry, ConfigSource};
use crate::error::Warning;
use crate::group_keys::{RETRY_DELAY, RETRY_DELAY_MAX, bounds_of, check_bounds, group_key};
use crate::server::{LEADER_SELECTOR, RACK_AWARE_SELECTOR, aiven};
use crate::value;
use crate::without_effect::{stored_without_effect, without_effect};

/// Compaction can enlarge a segment, so a compacted log's segments stay well below Kafka's limit of 2 GiB (CLEAN-7).
pub const COMPACTED_SEGMENT_BYTES_MAX: u32 = 1 << 30;
/// An active segment of the offsets topic is rolled at this size, so that it can be compacted. With Kafka's default of
/// 100 MiB, the topic's fifty partitions would occupy gigabytes, and a new coordinator would load them slowly.
pub const OFFSETS_ROLL_BYTES: u64 = 16 << 20;
/// The most fetchers for one leader. Each may hold 16 MiB of the leader's memory for each log directory.
pub const FETCHERS_MAX: usize = 16;

/// The upper limit of the heartbeat interval.
///
/// Each heartbeat response gives the broker a lease: for at most 1 s, the broker may assume that it isn't fenced. With
/// Kafka's default interval of 2 s, the lease would expire between heartbeats. A leader whose lease has expired may
/// have been replaced, so it must not answer a consumer with OFFSET_OUT_OF_RANGE.
const LONGEST_HEARTBEAT: Duration = Duration::from_millis(250);

/// Groups of keys for the same setting. In each group, the first key that is set takes effect, as in Kafka.
const SYNONYMS: &[&[&str]] = &[
    &["log.dirs", "log.dir"],
    &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
    &["log.roll.ms", "log.roll.hours"],
    &["log.roll.jitter.ms", "log.roll.jitter.hours"],
];

pub(crate) fn longest_heartbeat(session_timeout: Duration) -> Duration {
    (session_timeout / 8).clamp(Duration::from_millis(1), LONGEST_HEARTBEAT)
}

/// What applies in place of a value, and why. `own` looks up the other values of the same topic or group.
#[must_use]
pub fn overruled<'a>(
    key: &str,
    text: &str,
    own: impl Fn(&str) -> Option<&'a str>,
    broker: &BrokerDefaults,
) -> Option<String> {
    let number = value::long(text).ok();
    let capped = |most: u64, reason: &str| {
        (u64::try_from(number?).ok()? > most).then(|| format!("only {most} applies, {reason}"))
    };
    match key {
        "broker.heartbeat.interval.ms" => {
            let session = Duration::from_millis(broker.number("broker.session.timeout.ms")?.unsigned_abs());
            let most = longest_heartbeat(session).as_millis().try_into().ok()?;
            capped(most, "so that a dead broker is detected quickly")
        }
        "num.replica.fetchers" => capped(FETCHERS_MAX as u64, "because each fetcher takes memory of the leader"),
        "offsets.topic.segment.bytes" => capped(OFFSETS_ROLL_BYTES, "so that coordinators have less to load"),
        "replica.selector.class" if !["", RACK_AWARE_SELECTOR, LEADER_SELECTOR].contains(&text.trim()) => Some(
            format!("{text} can't be loaded, so consumers fetch from leaders; use {RACK_AWARE_SELECTOR}"),
        ),
        "segment.bytes" => {
            let policy = own("cleanup.policy").or_else(|| broker.text("log.cleanup.policy"))?;
            let reason = "because compaction can enlarge a segment";
            capped(COMPACTED_SEGMENT_BYTES_MAX.into(), reason).filter(|_| policy.contains("compact"))
        }
        RETRY_DELAY => {
            let most = value::long(own(RETRY_DELAY_MAX)?).ok()?.try_into().ok()?;
            capped(most, &format!("because {RETRY_DELAY_MAX} is lower"))
        }
        // The broker's limits may have changed since the value was set. A consumer group keeps its value.
        _ if group_key(key).is_some() && !key.starts_with("consumer.") => {
            let (low, high) = bounds_of(key, |bound| broker.number(bound));
            let expected = check_bounds(number?, (low, high)).err()?;
            let applied = number?.min(high).max(low);
            Some(format!(
                "{applied} applies, because by the broker's limits it {expected}"
            ))
        }
        _ => {
            let synonyms = SYNONYMS.iter().find(|synonyms| synonyms.contains(&key))?;
            let is_set = |name: &&&str| broker.get(name).is_some_and(|text| !text.trim().is_empty());
            let counts = synonyms.iter().take_while(|name| **name != key).find(is_set)?;
            Some(format!(
                "it has no effect, because {counts} is set: leave one of them out"
            ))
        }
    }
}

/// Why a described value doesn't apply as it is shown. `own` is that of [`overruled`].
#[must_use]
pub fn caveat<'a>(
    entry: &ConfigEntry,
    own: impl Fn(&str) -> Option<&'a str>,
    broker: &BrokerDefaults,
) -> Option<String> {
    let (key, text) = (&*entry.name, entry.value.as_deref().or_else(|| own(&entry.name))?);
    let instead = match entry.source {
        ConfigSource::Default => return None,
        ConfigSource::StaticBroker if aiven::is_taken(key, broker.file()) => None,
        ConfigSource::DynamicBroker | ConfigSource::DynamicDefaultBroker => stored_without_effect(key, text, broker),
        ConfigSource::Topic | ConfigSource::StaticBroker | ConfigSource::Group => without_effect(key, text),
    };
    instead.map_or_else(
        || overruled(key, text, &own, broker),
        |instead| Some(format!("it has no effect ({instead})")),
    )
}

/// Warns about the overruled values of a node's properties.
pub(crate) fn warnings(broker: &BrokerDefaults) -> impl Iterator<Item = Warning> {
    let given = broker.file().iter().filter(|(_, text)| !text.trim().is_empty());
    given.filter_map(|(key, text)| Some(Warning::doubtful(key, overruled(key, text, |_| None, broker)?)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Properties;
    use crate::describe::{describe_broker, describe_group, describe_topic};

    fn said(entries: &[ConfigEntry], own: &Properties, broker: &BrokerDefaults) -> Vec<String> {
        let line = |entry: &ConfigEntry| {
            Some(format!(
                "{}: {}",
                entry.name,
                caveat(entry, |key| own.get(key), broker)?
            ))
        };
        entries.iter().filter_map(line).collect()
    }

    #[track_caller]
    fn assert_starts(said: &[String], expected: &[&str]) {
        assert_eq!(said.len(), expected.len(), "{said:#?}");
        for (said, expected) in said.iter().zip(expected) {
            assert!(said.starts_with(expected), "{said}");
        }
    }

    #[test]
    fn a_broker_names_what_it_caps_and_ignores() {
        let file = "broker.heartbeat.interval.ms=2000\nlog.retention.hours=1\nnum.io.threads=16\nnum.partitions=5";
        let dynamic = [("log.retention.ms", "5"), ("num.replica.fetchers", "17")];
        let broker = BrokerDefaults::new(Properties::parse(file)).with_dynamic(dynamic, []);
        let expected = [
            "broker.heartbeat.interval.ms: only 250 applies",
            "log.retention.hours: it has no effect, because log.retention.ms is set",
            "num.io.threads: it has no effect (Klamm adapts",
            "num.replica.fetchers: only 16 applies",
        ];
        assert_starts(
            &said(&describe_broker(&broker), &Properties::default(), &broker),
            &expected,
        );
    }

    #[test]
    fn only_a_compacted_topic_has_smaller_segments() {
        let broker = BrokerDefaults::default();
        for (policy, expected) in [
            ("delete", &[][..]),
            ("compact", &["segment.bytes: only 1073741824 applies"]),
        ] {
            let own = Properties::parse(&format!("segment.bytes=2000000000\ncleanup.policy={policy}"));
            assert_starts(
                &said(&describe_topic(own.iter(), 3, |_| true, &broker), &own, &broker),
                expected,
            );
        }
    }

    #[test]
    fn a_group_names_what_its_limits_cut() {
        let broker = BrokerDefaults::new(Properties::parse("group.share.max.record.lock.duration.ms=40000"));
        let own = Properties::parse(
            "klamm.share.retry.delay.ms=600000\nklamm.share.retry.delay.max.ms=60000\n\
             share.record.lock.duration.ms=50000\nstreams.num.warmup.replicas=5\nshare.delivery.count.limit=3",
        );
        let expected = [
            "klamm.share.retry.delay.ms: only 60000 applies",
            "share.record.lock.duration.ms: 40000 applies",
            "streams.num.warmup.replicas: it has no effect",
        ];
        assert_starts(
            &said(&describe_group(|key| own.get(key), &broker), &own, &broker),
            &expected,
        );
    }
}
