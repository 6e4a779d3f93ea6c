//! Checks that each key in the configuration tables is correctly marked as `Acts` or `Accepts`. Production code must
//! read every `Acts` key, and no `Accepts` key. This ensures that the warning at startup lists exactly the keys that
//! have no effect.
//!
//! The test finds out in two steps whether a key is read. First, it sets the key to a non-default value, and notes
//! which fields of `ServerConfig` or `TopicSettings` change. Then it searches the sources outside this crate for one of
//! these fields, or for the key itself.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fs;
use std::path::Path;

use crate::broker_keys::all_broker_keys;
use crate::topic_keys::TOPIC_KEYS;
use crate::{BrokerDefaults, ConfigKey, ConfigType, Properties, ServerConfig, Support, TopicSettings, Validator};

/// The source folders that are searched for code that reads a key. Commands and tools are excluded, because they
/// mention keys only to print them or to start nodes.
const PRODUCT: &[&str] = &[
    "crates/io",
    "crates/logic/coordinator",
    "crates/logic/metadata",
    "crates/logic/partition",
    "crates/logic/quota",
    "crates/logic/telemetry",
    "crates/logic/tier",
    "crates/klamm/src/http.rs",
    "crates/klamm/src/node.rs",
    "crates/klamm/src/server.rs",
];

const FILE: &str = "process.roles=broker,controller\nnode.id=2\nlog.dirs=/a,/b\n\
    listeners=PLAINTEXT://127.0.0.1:1,OTHER://127.0.0.1:3,CONTROLLER://127.0.0.1:2\ncontroller.listener.names=CONTROLLER\n\
    listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT,CONTROLLER:PLAINTEXT\n\
    controller.quorum.voters=2@127.0.0.1:2\nklamm.bucket.url=file:///c\n";

/// Keys that this test can't change on their own, because other keys would have to change with them. Each is listed
/// with the configuration field that it sets.
const WITH_OTHERS: &[(&str, &str)] = &[
    ("klamm.bucket.encryption", "encryption"),
    ("klamm.bucket.encryption.kms.key.id", "kms_key_id"),
    ("log.dir", "log_dirs"),
    ("process.roles", "roles"),
    ("remote.log.storage.system.enable", "bucket"),
    ("security.inter.broker.protocol", "inter_broker"),
];

/// Keys and key prefixes that only this crate reads: config providers, the listeners' security protocols, the rules
/// for dead-letter topics, the limits for group configurations, and the memory limit, which it divides into shares.
const CHECKED_HERE: &[&str] = &[
    "config.providers",
    "errors.deadletterqueue.",
    "group.consumer.max.",
    "group.consumer.min.",
    "group.share.max.",
    "group.share.min.",
    "group.streams.max.",
    "group.streams.min.",
    "klamm.memory.limit.bytes",
    "listener.security.protocol.map",
];

/// Keys that have no effect, although this test finds their name or field in the sources. For example, a secured node
/// reads the two `*.policy.class.name` keys only to refuse them.
const SAME_NAME: &[&str] = &[
    "alter.config.policy.class.name",
    "create.topic.policy.class.name",
    "sasl.oauthbearer.assertion.claim.iss",
    "sasl.oauthbearer.assertion.file",
];

/// Valid test values for keys that don't accept the usual test value `x`.
const VALUES: &[(&str, &str)] = &[
    ("advertised.listeners", "PLAINTEXT://127.0.0.1:7"),
    ("compression.gzip.level", "5"),
    ("controller.listener.names", "CONTROLLER,OTHER"),
    ("controller.quorum.bootstrap.servers", "127.0.0.1:5"),
    ("controller.quorum.voters", "5@127.0.0.1:5,2@127.0.0.1:2"),
    ("cordoned.log.dirs", "/a"),
    ("follower.replication.throttled.replicas", "0:1"),
    ("group.consumer.assignors", "range"),
    ("group.coordinator.rebalance.protocols", "classic"),
    ("inter.broker.listener.name", "OTHER"),
    ("klamm.bucket.endpoint", "http://127.0.0.1:5"),
    ("klamm.bucket.restore", "none"),
    ("klamm.bucket.seal.key", "0123456789abcdef0123456789abcdef"),
    ("klamm.bucket.url", "file:///d"),
    ("klamm.http.listener", "127.0.0.1:5"),
    ("leader.replication.throttled.replicas", "0:1"),
    ("listeners", "PLAINTEXT://127.0.0.1:7,CONTROLLER://127.0.0.1:2"),
    (
        "replica.selector.class",
        "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    ),
];

#[test]
fn every_key_has_a_reader_or_is_marked_as_without_effect() {
    let sources = Sources::read();
    let (node, topic) = (node_fields("node.id", "2").unwrap(), topic_fields("", ""));
    let mut wrong = Vec::new();
    let mut check = |row: &ConfigKey, fields: BTreeSet<String>| {
        let with_others = WITH_OTHERS.iter().filter(|(key, _)| *key == row.name);
        let mut fields = fields
            .iter()
            .map(String::as_str)
            .chain(with_others.map(|(_, field)| *field));
        let is_read = sources.keys.contains(row.name)
            || CHECKED_HERE.iter().any(|key| row.name.starts_with(key))
            || fields.any(|field| sources.fields.contains(field));
        if (is_read && !SAME_NAME.contains(&row.name)) != (row.support == Support::Acts) {
            wrong.push(format!("{} is marked {:?}", row.name, row.support));
        }
    };
    for row in all_broker_keys() {
        let others = other_values(row).into_iter();
        check(
            row,
            changed(&node, others.filter_map(|value| node_fields(row.name, &value))),
        );
    }
    for row in TOPIC_KEYS {
        let others = other_values(row).into_iter();
        check(row, changed(&topic, others.map(|value| topic_fields(row.name, &value))));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

type Fields = BTreeMap<String, String>;

/// The names of the fields whose value in any of `others` differs from the value in `usual`.
fn changed(usual: &Fields, others: impl Iterator<Item = Fields>) -> BTreeSet<String> {
    let mut changed = BTreeSet::new();
    for other in others {
        let names = usual.keys().chain(other.keys());
        changed.extend(names.filter(|name| usual.get(*name) != other.get(*name)).cloned());
    }
    changed
}

/// The fields of a node's configuration in which `key` is set to `value`. `None` if the value is invalid.
fn node_fields(key: &str, value: &str) -> Option<Fields> {
    let mut properties = Properties::parse(FILE);
    properties.set(key, value);
    let (mut config, _) = ServerConfig::from_properties(&properties).ok()?;
    let topic = TopicSettings::resolve(std::iter::empty::<(&str, &str)>(), &config.defaults);
    // Clear `defaults`. It contains the whole properties file, so it would differ for every changed key.
    config.defaults = BrokerDefaults::default();
    Some(fields(&format!("{config:#?}\n{topic:#?}")))
}

fn topic_fields(key: &str, value: &str) -> Fields {
    let topic = TopicSettings::resolve([(key, value)], &BrokerDefaults::default());
    fields(&format!("{topic:#?}"))
}

/// Parses `{:#?}` output into a map from field name to text. Each line is assigned to the innermost field that contains
/// it.
fn fields(text: &str) -> Fields {
    let mut fields = Fields::new();
    let mut names: Vec<(usize, &str)> = Vec::new();
    for line in text.lines() {
        let content = line.trim_start();
        let depth = line.len() - content.len();
        names.retain(|(above, _)| *above < depth);
        let name = content.split_once(": ").map(|(name, _)| name);
        if let Some(name) = name.filter(|name| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')) {
            names.push((depth, name));
        }
        if let Some((_, name)) = names.last() {
            let lines = fields.entry((*name).to_owned()).or_default();
            lines.push_str(content);
        }
    }
    fields
}

/// Valid values of a key that aren't its default.
fn other_values(row: &ConfigKey) -> Vec<String> {
    let default = row.default_text().unwrap_or_default();
    let known = VALUES.iter().filter(|(key, _)| *key == row.name);
    let mut values: Vec<String> = known.map(|(_, value)| (*value).to_owned()).collect();
    if let Validator::OneOf(known) | Validator::OneOfIgnoringCase(known) | Validator::ListOf(known) = row.validator {
        values.extend(known.iter().map(|known| (*known).to_owned()));
    }
    match row.kind {
        ConfigType::Boolean => values.extend(["true".to_owned(), "false".to_owned()]),
        ConfigType::Int | ConfigType::Short | ConfigType::Long => {
            let number = default.parse::<i64>().unwrap_or(1);
            let others = [number / 2, number.saturating_add(1), 5_000_000];
            values.extend(others.iter().map(i64::to_string));
        }
        ConfigType::Double => values.push("0.25".to_owned()),
        ConfigType::String | ConfigType::List | ConfigType::Class | ConfigType::Password => values.push("x".to_owned()),
    }
    values.retain(|value| value != default && row.validate(value).is_ok());
    values
}

/// The string literals and field names in production code, excluding comments and tests.
#[derive(Default)]
struct Sources {
    /// String literals.
    keys: HashSet<String>,
    /// Field names: words after a dot that aren't calls.
    fields: HashSet<String>,
}

impl Sources {
    fn read() -> Self {
        let root = Path::new("../../..");
        let mut sources = Self::default();
        // Security keys affect the configuration's fields only on a secured listener. So for these keys, this test only
        // searches the sources for their names. `security/tests.rs` checks the fields.
        sources.gather(&root.join("crates/logic/config/src/security"));
        sources.fields.clear();
        for place in PRODUCT {
            sources.gather(&root.join(place));
        }
        sources
    }

    fn gather(&mut self, place: &Path) {
        let name = place.file_name().unwrap().to_string_lossy().into_owned();
        if place.is_dir() {
            if !matches!(name.as_str(), "tests" | "benches" | "testing") {
                for entry in fs::read_dir(place).unwrap() {
                    self.gather(&entry.unwrap().path());
                }
            }
        } else if name.ends_with(".rs") && !name.ends_with("tests.rs") && name != "fixture.rs" {
            let text = fs::read_to_string(place).unwrap();
            let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
            let lines = product.lines().filter(|line| !line.trim_start().starts_with("//"));
            lines.for_each(|line| self.note(line));
        }
    }

    fn note(&mut self, line: &str) {
        self.keys.extend(line.split('"').skip(1).step_by(2).map(str::to_owned));
        for after_dot in line.split('.').skip(1) {
            let is_part = |letter: char| letter.is_alphanumeric() || letter == '_';
            let end = after_dot.find(|letter| !is_part(letter)).unwrap_or(after_dot.len());
            if !after_dot[end..].starts_with('(') {
                self.fields.insert(after_dot[..end].to_owned());
            }
        }
    }
}
