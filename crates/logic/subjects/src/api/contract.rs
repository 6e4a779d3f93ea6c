//! A schema's metadata and rule set. The registry stores them, and clients run the rules.

use std::collections::BTreeSet;

use serde_json::Value;

use super::request::Call;
use crate::store::definition::{Definition, Object};

/// A property in the schema's metadata.
pub(super) fn property<'a>(definition: &'a Definition, name: &str) -> Option<&'a str> {
    definition.metadata.as_ref()?.get("properties")?.get(name)?.as_str()
}

/// The schema's metadata, with another number or none in the property that repeats its version.
pub(super) fn with_version(definition: &Definition, number: Option<i32>) -> Option<Object> {
    const VERSION: &str = "confluent:version";
    let mut metadata = definition.metadata.clone()?;
    if let Some(Value::Object(properties)) = metadata.get_mut("properties")
        && properties.remove(VERSION).is_some()
    {
        properties.extend(number.map(|number| (VERSION.to_owned(), number.to_string().into())));
    }
    Some(metadata)
}

impl Call<'_> {
    /// Takes the metadata or rule set that a request lacks from the latest version. Then it adds the subject's defaults
    /// and overrides.
    pub(super) fn complete_contract(&self, subject: &str, definition: &mut Definition) {
        let latest = self.state.versions.live(subject).next_back();
        let next = self
            .state
            .versions
            .all(subject)
            .next_back()
            .map(|last| last.version.saturating_add(1));
        let metadata = definition
            .metadata
            .take()
            .or_else(|| with_version(&latest?.definition, next));
        let rule_set = definition
            .rule_set
            .as_ref()
            .or_else(|| latest?.definition.rule_set.as_ref());
        let setting = |name| self.setting(subject, name).and_then(Value::as_object);
        definition.metadata = merged([
            setting("defaultMetadata"),
            metadata.as_ref(),
            setting("overrideMetadata"),
        ]);
        definition.rule_set = merged([setting("defaultRuleSet"), rule_set, setting("overrideRuleSet")]);
    }
}

/// Merges metadata or rule sets. A later property, tag or rule replaces an earlier one of its name. Empty members are
/// dropped, because only some clients send them.
pub(super) fn merged<'a>(layers: impl IntoIterator<Item = Option<&'a Object>>) -> Option<Object> {
    let name_of = |item: &Value| item.get("name").unwrap_or(item).to_string();
    let mut result = Object::new();
    for (name, value) in layers.into_iter().flatten().flatten() {
        match (result.get_mut(name), value) {
            (_, Value::Null) => {}
            (_, Value::Object(new)) if new.is_empty() => {}
            (_, Value::Array(new)) if new.is_empty() => {}
            (Some(Value::Object(old)), Value::Object(new)) => old.extend(new.clone()),
            (Some(Value::Array(old)), Value::Array(new)) => {
                let replaced: BTreeSet<_> = new.iter().map(name_of).collect();
                old.retain(|item| !replaced.contains(&name_of(item)));
                old.extend_from_slice(new);
            }
            _ => {
                result.insert(name.clone(), value.clone());
            }
        }
    }
    (!result.is_empty()).then_some(result)
}
