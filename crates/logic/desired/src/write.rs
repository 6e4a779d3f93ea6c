//! Writes a [`State`] as a file that reads back as the same state.

use std::collections::BTreeMap;

use access::{Acl, Operation, PatternType, Permission, Resource, ResourceType, WILDCARD};
use metadata::proto::Policy;
use types::shell::is_control;

use crate::format::{operation_word, resource_key};
use crate::state::{Section, State, Topic, Values};

/// Other programs would read these words as booleans or null.
const SPECIAL_WORDS: [&str; 9] = ["true", "false", "yes", "no", "y", "n", "on", "off", "null"];

/// The state's sections as YAML.
pub fn write(state: &State) -> String {
    let section = |section: &Section| {
        let (lines, empty) = match section {
            Section::Topics => (Vec::from_iter(state.topics.iter().flat_map(topic)), "{}"),
            Section::Acls => (acls(state), "[]"),
            Section::UserGroups => (groups(state), "{}"),
            Section::Quotas => (quotas(state), "[]"),
            Section::Policies => (Vec::from_iter(state.policies.values().flat_map(policy)), "{}"),
        };
        nested(section.name(), lines, empty).join("\n") + "\n"
    };
    Vec::from_iter(state.sections.iter().map(section)).join("\n")
}

/// A policy's rules by their keys in a file.
pub(crate) fn rules(policy: &Policy) -> Values {
    let numbers = [
        ("min-replicas", policy.min_replicas.map(u64::from)),
        ("min-insync-replicas", policy.min_insync_replicas.map(u64::from)),
        ("max-partitions", policy.max_partitions.map(u64::from)),
        ("max-total-partitions", policy.max_total_partitions.map(u64::from)),
        ("max-retention-ms", policy.max_retention_ms),
        ("max-bytes", policy.max_bytes),
    ];
    let numbers = numbers.into_iter();
    let mut rules = Values::from_iter(numbers.filter_map(|(key, number)| Some((key.to_owned(), number?.to_string()))));
    if !policy.forbidden_settings.is_empty() {
        rules.insert("forbid".to_owned(), list(policy.forbidden_settings.iter()));
    }
    rules
}

fn topic((name, topic): (&String, &Topic)) -> Vec<String> {
    let mut lines = Vec::from_iter(topic.partitions.map(|count| format!("partitions: {count}")));
    lines.extend(
        topic
            .replication_factor
            .map(|count| format!("replication-factor: {count}")),
    );
    if !topic.config.is_empty() {
        let settings = topic.config.iter().map(|(key, value)| {
            let is_typed =
                value.parse::<i64>().is_ok_and(|it| it.to_string() == *value) || value.parse::<bool>().is_ok();
            format!("{}: {}", text(key), if is_typed { value.clone() } else { text(value) })
        });
        lines.extend(nested("config", settings.collect(), "{}"));
    }
    nested(&text(name), lines, "{}")
}

fn acls(state: &State) -> Vec<String> {
    let mut operations: BTreeMap<Acl, Vec<String>> = BTreeMap::new();
    for acl in &state.acls {
        let operation = Operation::All;
        let entry = operations.entry(Acl {
            operation,
            ..acl.clone()
        });
        entry.or_default().push(operation_word(acl.operation));
    }
    let entries = operations.into_iter().flat_map(|(acl, operations)| {
        let permission = if acl.permission == Permission::Allow {
            "allow"
        } else {
            "deny"
        };
        let name = &acl.resource_name;
        let resource = match acl.pattern_type {
            PatternType::Prefixed => text(&format!("{name}*")),
            _ if acl.resource_type == ResourceType::Cluster && name == Resource::CLUSTER.name => "true".to_owned(),
            PatternType::Literal => text(name),
        };
        let mut lines = vec![
            format!("{permission}: {}", text(&acl.principal)),
            format!("operations: {}", list(operations.iter())),
            format!("{}: {resource}", resource_key(acl.resource_type)),
        ];
        if acl.pattern_type == PatternType::Literal && name != WILDCARD && name.ends_with('*') {
            lines.push("literal: true".to_owned());
        }
        lines.extend((acl.host != WILDCARD).then(|| format!("host: {}", text(&acl.host))));
        item(lines)
    });
    entries.collect()
}

fn groups(state: &State) -> Vec<String> {
    let groups = state.user_groups.iter().flat_map(|(name, users)| {
        let users = users.iter().map(|user| format!("- {}", text(user)));
        nested(&text(name), users.collect(), "[]")
    });
    groups.collect()
}

fn quotas(state: &State) -> Vec<String> {
    let entries = state.quotas.iter().flat_map(|(entity, values)| {
        let names = entity.iter().rev().map(|(kind, name)| match name {
            Some(name) => format!("{kind}: {}", text(name)),
            None => format!("default-{kind}: true"),
        });
        item(names.chain(pairs(values)).collect())
    });
    entries.collect()
}

fn policy(policy: &Policy) -> Vec<String> {
    nested(&text(&policy.prefix), pairs(&rules(policy)).collect(), "{}")
}

fn pairs(values: &Values) -> impl Iterator<Item = String> {
    values.iter().map(|(key, value)| format!("{key}: {value}"))
}

fn nested(key: &str, lines: Vec<String>, empty: &str) -> Vec<String> {
    if lines.is_empty() {
        return vec![format!("{key}: {empty}")];
    }
    let inner = lines.into_iter().map(|line| format!("  {line}"));
    [format!("{key}:")].into_iter().chain(inner).collect()
}

fn item(lines: Vec<String>) -> Vec<String> {
    let marked = lines.into_iter().enumerate();
    Vec::from_iter(marked.map(|(at, line)| format!("{} {line}", if at == 0 { '-' } else { ' ' })))
}

fn list<'a>(items: impl Iterator<Item = &'a String>) -> String {
    format!("[{}]", Vec::from_iter(items.map(|it| text(it))).join(", "))
}

/// A scalar that every YAML reader takes as this text, and that has no control characters.
fn text(value: &str) -> String {
    let is_plain = value.starts_with(|first: char| first.is_ascii_alphabetic())
        && value
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || "._-:*=@/".contains(it))
        && !value.ends_with(':')
        && !SPECIAL_WORDS.iter().any(|word| word.eq_ignore_ascii_case(value));
    if is_plain {
        return value.to_owned();
    }
    let escaped = value.chars().map(|letter| match letter {
        '"' | '\\' => format!("\\{letter}"),
        _ if is_control(letter) || matches!(letter, '\u{feff}' | '\u{fffe}' | '\u{ffff}') => {
            format!("\\u{:04x}", u32::from(letter))
        }
        _ => letter.to_string(),
    });
    format!("\"{}\"", String::from_iter(escaped))
}
