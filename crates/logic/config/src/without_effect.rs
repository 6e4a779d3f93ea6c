//! Keys that have no effect in Klamm, each with advice on what to use instead. A warning at startup lists those that
//! are set.

use std::collections::BTreeMap;

use crate::broker_keys::{broker_key, is_plugins};
use crate::defaults::BrokerDefaults;
use crate::error::Warning;
use crate::group_keys::group_key;
use crate::key::{ConfigKey, Support};
use crate::security::{is_of_tls_listener, is_security_key, needs_restart};
use crate::server::aiven;
use crate::sources::properties::Properties;
use crate::topic_keys::topic_key;

/// The keys that `listener.name.NAME.KEY` can set for a single listener.
pub(crate) const OF_ONE_LISTENER: &[&str] = &["max.connections", "max.connection.creation.rate"];

const OWN_PACE: &str = "Klamm adapts its threads, buffers and intervals to the load: nothing needs to be set";
const QUORUM: &str = "Klamm's metadata quorum has its own timeouts and file sizes: nothing needs to be set";
const REPLICATION: &str = "leaders push new records to followers at once: nothing needs to be set";
const TIERED: &str = "tiered storage is built in, with its own threads and caches: it needs only klamm.bucket.url";
const TRANSACTIONS: &str = "the coordinator has a timer for each transaction, and requests wait for it without polling";
const METRICS: &str =
    "Java classes can't be loaded: set klamm.http.listener, and collect the metrics from its /metrics";
const POLICY: &str = "Java classes can't be loaded: set rules for topics with `klamm policy`";

/// Keys without effect, in groups, each with advice on what to use instead. A name that ends with a dot is a prefix.
/// The first group that matches a key supplies its advice.
const INSTEAD: &[(&[&str], &str)] = &[
    (&["metric.reporters", "kafka.metrics.", "metrics."], METRICS),
    (
        &["alter.config.policy.class.name", "create.topic.policy.class.name"],
        POLICY,
    ),
    (
        &["client.quota.callback.class"],
        "Java classes can't be loaded: set quotas with kafka-configs.sh --entity-type clients",
    ),
    (
        &["log.preallocate", "preallocate"],
        "files grow as they are written: nothing needs to be set",
    ),
    (
        &["log.dir.failure.timeout.ms"],
        "the next heartbeat reports a failed directory to the controller: nothing needs to be set",
    ),
    (
        &["controlled.shutdown.enable"],
        "a broker always moves its leaderships to others before it stops: nothing needs to be set",
    ),
    (
        &["early.start.listeners"],
        "listeners open as soon as the broker can serve them: nothing needs to be set",
    ),
    (
        &["unclean.leader.election.interval.ms"],
        "unclean elections happen at once if the topic allows them: nothing needs to be set",
    ),
    (
        &["queued.max.request.bytes", "queued.max.requests"],
        "requests in progress are limited for each connection and for the node: limit clients with quotas or max.connections",
    ),
    (
        &["alter.log.dirs.replication.quota.window.", "replication.quota.window."],
        "replication quotas are measured over one second: nothing needs to be set",
    ),
    (
        &["unstable."],
        "Klamm has no unstable API or feature versions: nothing needs to be set",
    ),
    (
        &[
            "remote.",
            "rsm.config.",
            "rlmm.config.",
            "follower.fetch.last.tiered.offset.enable",
        ],
        TIERED,
    ),
    (
        &["sasl.kerberos."],
        "a login gets a new Kerberos ticket with the keytab when it needs one: nothing needs to be set",
    ),
    (
        &["sasl.oauthbearer.assertion."],
        "assertions aren't supported: a node gets its token with a client secret or from a file",
    ),
    (
        &["sasl.login.", "sasl.oauthbearer.jwks.endpoint.retry."],
        "requests to the identity provider have their own timeouts and intervals: nothing needs to be set",
    ),
    (
        &["ssl.protocol"],
        "the newest common version of TLS is used: limit the versions with ssl.enabled.protocols",
    ),
    (
        &["ssl.secure.random.implementation"],
        "the TLS library has its own random numbers: nothing needs to be set",
    ),
    (
        &["transaction.two.phase.commit.enable"],
        "two-phase commit (KIP-939) isn't supported",
    ),
    (
        &["transaction.state.log.load.buffer.size"],
        "coordinators load in reads of 4 MiB",
    ),
    (
        &["transaction.abort.", "transaction.remove.", "add.partitions.to.txn."],
        TRANSACTIONS,
    ),
    (
        &[
            "group.share.assignors",
            "group.streams.assignors",
            "streams.assignor.name",
        ],
        "Java classes can't be loaded: share groups use the assignor simple, and streams groups sticky",
    ),
    (
        &["group.share.dlq.manager.class.name", "group.share.persister.class.name"],
        "Java classes can't be loaded: the broker itself writes the state of share groups and their dead letters",
    ),
    (
        &["group.streams.topology.description.plugin.class"],
        "Java classes can't be loaded: kafka-streams-groups.sh --describe shows a group's tasks and topics",
    ),
    (
        &["group.streams.num.warmup.replicas", "streams.num.warmup.replicas"],
        "warm-up tasks aren't assigned, as in Kafka 4.4: use group.streams.num.standby.replicas",
    ),
    (
        &[
            "controller.quorum.",
            "metadata.",
            "internal.metadata.",
            "controller.performance.",
        ],
        QUORUM,
    ),
    (&["replica.fetch.", "replica.socket."], REPLICATION),
    (
        &[
            "background.threads",
            "consumer.assignor.offload.enable",
            "controller.socket.timeout.ms",
            "delete.records.purgatory.purge.interval.requests",
            "fetch.purgatory.purge.interval.requests",
            "group.consumer.assignor.offload.enable",
            "group.consumer.regex.refresh.interval.ms",
            "group.coordinator.",
            "group.share.assignor.offload.enable",
            "group.share.initialize.retry.interval.ms",
            "group.streams.assignor.offload.enable",
            "log.cleaner.",
            "log.initial.task.delay.ms",
            "num.io.threads",
            "num.network.threads",
            "num.replica.alter.log.dirs.threads",
            "offsets.load.buffer.size",
            "offsets.topic.compression.codec",
            "producer.purgatory.purge.interval.requests",
            "request.timeout.ms",
            "server.max.startup.time.ms",
            "share.assignor.offload.enable",
            "share.coordinator.",
            "share.fetch.purgatory.purge.interval.requests",
            "socket.connection.setup.timeout.",
            "streams.assignor.offload.enable",
        ],
        OWN_PACE,
    ),
];

/// Advice on what to use instead of a broker, listener, topic or group key that has no effect in Klamm. `None` if the
/// key has an effect, or if the value is the default.
#[must_use]
pub fn without_effect(key: &str, value: &str) -> Option<&'static str> {
    let row = broker_key(key).or_else(|| topic_key(key)).or_else(|| group_key(key));
    match row {
        Some(row) if row.support == Support::Acts || is_default(row, value) => None,
        Some(row) => instead(row.name),
        None if is_plugins(key) => instead(key),
        None => None,
    }
}

/// Like [`without_effect`], for a dynamic broker configuration. It also covers security keys that have no effect when
/// they are set at run time.
#[must_use]
pub fn stored_without_effect(key: &str, value: &str, broker: &BrokerDefaults) -> Option<&'static str> {
    let is_acting = |row: &&ConfigKey| row.support == Support::Acts && !is_default(row, value);
    match broker_key(key).filter(is_acting) {
        Some(_) if needs_restart(key) => Some("a node reads it only from its file: set it there and restart the node"),
        Some(_) if is_security_key(key) && !is_of_tls_listener(key, broker) => {
            Some("this node has no TLS listener with this name")
        }
        Some(_) | None => without_effect(key, value),
    }
}

pub(crate) fn is_default(row: &ConfigKey, value: &str) -> bool {
    let value = value.trim();
    value.is_empty()
        || row
            .default_text()
            .is_some_and(|default| default.eq_ignore_ascii_case(value))
}

fn instead(name: &str) -> Option<&'static str> {
    let fits = |known: &&str| *known == name || (known.ends_with('.') && name.starts_with(known));
    let row = INSTEAD.iter().find(|(names, _)| names.iter().any(fits));
    row.map(|(_, instead)| *instead)
}

/// Warns about the configured keys that have no effect. Keys with the same advice share one warning.
pub(crate) fn warnings(properties: &Properties) -> Vec<Warning> {
    let mut keys: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (key, value) in properties.iter() {
        let own = key.strip_prefix("listener.name.").and_then(|rest| rest.split_once('.'));
        let acts_for_all = own.filter(|(_, name)| {
            let row = broker_key(key);
            row.is_some_and(|row| row.support == Support::Acts)
                && !OF_ONE_LISTENER.contains(name)
                && !is_security_key(key)
        });
        let instead = match acts_for_all {
            Some(_) => Some("it can't be set for one listener: set it without listener.name.NAME"),
            None if aiven::is_taken(key, properties) => None,
            None => without_effect(key, value),
        };
        if let Some(instead) = instead {
            keys.entry(instead).or_default().push(key.to_owned());
        }
    }
    let warnings = keys.into_iter().map(|(instead, keys)| Warning::NotActedOn {
        keys: keys.join(", "),
        instead,
    });
    warnings.collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker_keys::all_broker_keys;
    use crate::topic_keys::TOPIC_KEYS;

    #[test]
    fn every_key_without_effect_has_an_alternative() {
        for row in all_broker_keys()
            .chain(TOPIC_KEYS)
            .chain(crate::group_keys::group_keys())
        {
            assert!(
                row.support == Support::Acts || instead(row.name).is_some(),
                "{}",
                row.name
            );
        }
    }

    #[test]
    fn keys_with_the_same_alternative_share_a_warning() {
        let text = "num.io.threads=16\nnum.network.threads=3\nbackground.threads=4\nmetric.reporters=com.example.Reporter\n\
                    listener.name.a.ssl.protocol=TLS\nlistener.name.a.num.partitions=5\nlistener.name.a.max.connections=5\n\
                    rsm.config.chunk.size=1\nremote.log.reader.threads=3\ntransaction.max.timeout.ms=\n";
        let texts: Vec<String> = warnings(&Properties::parse(text))
            .iter()
            .map(ToString::to_string)
            .collect();
        for (named, others) in [
            ("background.threads, num.io.threads", "nothing needs to be set"),
            ("metric.reporters", "klamm.http.listener"),
            ("listener.name.a.ssl.protocol", "TLS"),
            ("listener.name.a.num.partitions", "without listener.name"),
            ("remote.log.reader.threads, rsm.config.chunk.size", "tiered"),
        ] {
            let found = texts.iter().find(|text| text.contains(&format!(": {named} (")));
            assert!(found.is_some_and(|text| text.contains(others)), "{named} in {texts:#?}");
        }
        assert_eq!(texts.len(), 5, "{texts:#?}");
    }

    #[test]
    fn topic_keys_have_alternatives_too() {
        assert!(without_effect("preallocate", "true").is_some());
        assert_eq!(without_effect("preallocate", "false"), None);
        assert_eq!(without_effect("retention.ms", "5"), None);
    }
}
