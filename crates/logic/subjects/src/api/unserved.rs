//! Finds what another registry has stored in `_schemas`, and this one can't serve as that one did.

use std::collections::BTreeSet;

use schema::framing::SchemaId;
use serde_json::Value;

use super::compatibility::Level;
use super::config::LEVEL;
use super::flaws::VALIDATE;
use super::mode::Mode;
use crate::State;
use crate::store::definition::Definition;
use crate::store::record::Key;
use crate::store::state::in_context;

/// A subject or a setting whose clients would fail, or get other answers than before.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unserved {
    /// The subject, or the name of a global setting.
    pub name: String,
    /// What is wrong.
    pub reason: String,
}

impl State {
    /// Looks at all versions and settings, and parses no schema.
    pub fn unserved(&self) -> BTreeSet<Unserved> {
        let mut all = BTreeSet::new();
        let mut add = |name: &str, reason: String| {
            _ = all.insert(Unserved {
                name: name.to_owned(),
                reason,
            })
        };
        for (key, unloaded) in &self.unloaded {
            add(subject_of(key).unwrap_or("config"), unloaded.error.to_string());
        }
        for version in self.versions.subjects().flat_map(|subject| self.versions.all(subject)) {
            if let Some(feature) = missing_feature(&version.definition) {
                add(&version.subject, format!("{feature} isn't supported"));
            }
        }
        for (key, stored) in &self.settings {
            let subject = subject_of(key);
            if let Some(subject) = subject.filter(|subject| subject.starts_with(":.")) {
                add(subject, in_context(subject).to_string());
                continue;
            }
            for (name, value) in stored.iter() {
                let is_served = if name == "mode" {
                    Mode::named_in(stored).is_some()
                } else {
                    is_served(name, value)
                };
                if !is_served {
                    add(
                        subject.unwrap_or(name),
                        format!("the setting {name}={value} isn't supported"),
                    );
                }
            }
        }
        all
    }

    /// Whether only a context has this id in a subject of this name. Here the id may stand for another schema.
    pub(super) fn is_only_in_context(&self, subject: &str, id: SchemaId) -> bool {
        let with_id = self
            .unloaded
            .iter()
            .filter(|(_, it)| it.id.map(SchemaId::Number) == Some(id));
        let mut names = with_id.filter_map(|(key, _)| subject_of(key)?.strip_prefix(":.")?.split_once(':'));
        names.any(|(_, name)| name == subject) && self.versions.with(id.into()).all(|it| it.subject != subject)
    }
}

fn subject_of(key: &Key) -> Option<&str> {
    match key {
        Key::Schema { subject, .. } | Key::DeleteSubject { subject } => Some(subject),
        Key::Config { subject } | Key::Mode { subject } | Key::ClearSubject { subject } | Key::Noop { subject } => {
            subject.as_deref()
        }
        Key::Unknown => None,
    }
}

fn missing_feature(definition: &Definition) -> Option<&'static str> {
    let mut rule_types = definition.rules().filter_map(|rule| rule.get("type")?.as_str());
    if definition.format().is_none() {
        Some("its type of schema")
    } else if definition.references.iter().any(|it| it.subject.starts_with(":.")) {
        Some("a reference to a context")
    } else {
        // Clients fetch the keys for these rules from the registry.
        rule_types
            .any(|name| name.starts_with("ENCRYPT"))
            .then_some("field encryption")
    }
}

/// Whether a member of a CONFIG record has its effect here, or asks for what this registry does anyway.
fn is_served(name: &str, value: &Value) -> bool {
    match name {
        _ if value.is_null() => true,
        "subject" | "offset" | "ts" | "normalize" | "compatibilityGroup" => true,
        "defaultMetadata" | "overrideMetadata" | "defaultRuleSet" | "overrideRuleSet" => true,
        LEVEL => Level::named(value).is_some(),
        "compatibilityPolicy" => value == "STRICT",
        VALIDATE => value.is_boolean(),
        _ => *value == false || value == "",
    }
}
