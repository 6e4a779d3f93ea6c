//! The GUID that Confluent's registry and clients calculate for a schema that was stored without one.
//!
//! It is the MD5 of the text, the references, the metadata and the rules, without separators.

use md5::{Digest, Md5};
use serde_json::Value;
use uuid::Uuid;

use super::definition::Definition;

/// The members that are hashed, in their order.
const OF_METADATA: [&str; 3] = ["tags", "properties", "sensitive"];
const RULE_LISTS: [&str; 3] = ["migrationRules", "domainRules", "encodingRules"];
const OF_RULE: [&str; 11] = [
    "name",
    "doc",
    "kind",
    "mode",
    "type",
    "tags",
    "params",
    "expr",
    "onSuccess",
    "onFailure",
    "disabled",
];

impl Definition {
    pub(super) fn confluent_guid(&self) -> Uuid {
        let mut hash = Md5::new_with_prefix(&self.schema);
        for reference in &self.references {
            hash.update(&reference.name);
            hash.update(&reference.subject);
            hash.update(reference.version.to_be_bytes());
        }
        if let Some(metadata) = &self.metadata {
            hash.update([1]);
            add(&mut hash, OF_METADATA.iter().filter_map(|name| metadata.get(*name)));
        }
        if let Some(rule_set) = &self.rule_set {
            hash.update([1]);
            for rule in self.rules() {
                add(&mut hash, OF_RULE.iter().filter_map(|name| rule.get(*name)));
            }
            add(&mut hash, rule_set.get("enableAt"));
        }
        Uuid::from_bytes(hash.finalize().into())
    }

    pub(crate) fn rules(&self) -> impl Iterator<Item = &Value> {
        let lists = RULE_LISTS
            .iter()
            .filter_map(|name| self.rule_set.as_ref()?.get(*name)?.as_array());
        lists.flatten()
    }
}

/// Confluent's records have their sets sorted already. The JSON parser limits the depth.
fn add<'a>(hash: &mut Md5, values: impl IntoIterator<Item = &'a Value>) {
    for value in values {
        match value {
            Value::String(text) => hash.update(text),
            Value::Bool(true) => hash.update([1]),
            Value::Array(items) => add(hash, items),
            Value::Object(members) => {
                for (name, member) in members {
                    hash.update(name);
                    add(hash, [member]);
                }
            }
            Value::Bool(false) | Value::Null | Value::Number(_) => {}
        }
    }
}
