//! The keys of a file. The reader refuses all others, and the JSON Schema is generated from the same tables.

use access::{Operation, ResourceType};
use config::topic_keys::TOPIC_KEYS;
use config::topic_schema::{OWNED_KEY, SCHEMA_KEYS};
use config::{ConfigKey, ConfigType, Validator};
use serde_json::{Map, Value, json};

use crate::state::{Section, is_managed_setting};

pub(crate) struct Key {
    pub(crate) name: &'static str,
    shape: Shape,
    doc: &'static str,
}

enum Shape {
    Text,
    Count,
    /// A number, perhaps with a unit.
    Amount,
    True,
    Pattern,
    Operation,
    Config,
    Fields(&'static [Key]),
    /// A list, or its only item.
    List(&'static Shape),
    ByName(&'static Shape),
}

macro_rules! keys {
    ($($name:expr, $shape:expr, $doc:literal;)*) => {
        &[$(Key { name: $name, shape: $shape, doc: $doc }),*]
    };
}

/// Top-level keys with this prefix are ignored.
pub(crate) const EXTENSION: &str = "x-";

pub(crate) const FILE: &[Key] = keys! {
    "claims", Shape::List(&Shape::Pattern), "The prefixes below which --prune deletes, as in payments.*. They apply to the sections of this file.";
    "keep", Shape::List(&Shape::Text), "Names and prefixes that --prune never deletes.";
    Section::Topics.name(), Shape::ByName(&Shape::Fields(TOPIC)), "Topics by name.";
    Section::Acls.name(), Shape::List(&Shape::Fields(ACL)), "Each entry stands for one ACL for each of its operations and names.";
    Section::UserGroups.name(), Shape::ByName(&Shape::List(&Shape::Text)), "The users of each group that Group:NAME ACLs match.";
    Section::Quotas.name(), Shape::List(&Shape::Fields(QUOTA)), "The quotas of users, client ids and addresses.";
    Section::Policies.name(), Shape::ByName(&Shape::Fields(POLICY)), "The rules for topics, by the prefix of their names.";
};

pub(crate) const TOPIC: &[Key] = keys! {
    "partitions", Shape::Count, "The number of partitions. It can only grow.";
    "replication-factor", Shape::Count, "The replicas of each partition.";
    "config", Shape::Config, "All settings of the topic itself. Others are removed.";
};

pub(crate) const ACL: &[Key] = keys! {
    "allow", Shape::Text, "The principal that may perform the operations: User:NAME, Group:NAME or User:*.";
    "deny", Shape::Text, "The principal that may not, whatever other ACLs allow.";
    "operations", Shape::List(&Shape::Operation), "The operations.";
    "topic", Shape::List(&Shape::Text), "Topics. A star at the end makes a prefix.";
    "group", Shape::List(&Shape::Text), "Consumer groups and other groups. A star at the end makes a prefix.";
    "transactional-id", Shape::List(&Shape::Text), "Transactional ids. A star at the end makes a prefix.";
    "delegation-token", Shape::List(&Shape::Text), "The ids of delegation tokens.";
    "token-owner", Shape::List(&Shape::Text), "The owners of delegation tokens, as User:NAME.";
    "cluster", Shape::True, "The ACL is for the cluster.";
    "literal", Shape::True, "A star at the end is part of the name.";
    "host", Shape::Text, "The client's IP address or CIDR range. Without it, every address.";
};

pub(crate) const QUOTA: &[Key] = keys! {
    "user", Shape::Text, "A user, without User: before the name.";
    "client-id", Shape::Text, "A client.id. Together with a user, only this user's clients.";
    "ip", Shape::Text, "An IP address.";
    "default-user", Shape::True, "Each user that has no quota of its own.";
    "default-client-id", Shape::True, "Each client.id that has no quota of its own.";
    "default-ip", Shape::True, "Each address that has no quota of its own.";
    "producer_byte_rate", Shape::Amount, "Produced bytes per second on each broker, as in 10MB.";
    "consumer_byte_rate", Shape::Amount, "Fetched bytes per second on each broker.";
    "request_percentage", Shape::Amount, "The time of request handlers, in percent of one thread.";
    "controller_mutation_rate", Shape::Amount, "Created and deleted partitions per second.";
    "connection_creation_rate", Shape::Amount, "New connections of an address per second.";
};

pub(crate) const POLICY: &[Key] = keys! {
    "min-replicas", Shape::Count, "The least replication factor.";
    "min-insync-replicas", Shape::Count, "The least min.insync.replicas.";
    "max-partitions", Shape::Count, "The most partitions of one topic.";
    "max-total-partitions", Shape::Count, "The most partitions of all topics with the prefix together.";
    "max-retention-ms", Shape::Amount, "The longest retention, in milliseconds or as in 30d.";
    "max-bytes", Shape::Amount, "The most stored bytes of all topics with the prefix together, as in 500GB.";
    "forbid", Shape::List(&Shape::Text), "Forbidden settings, each as KEY or KEY=VALUE.";
};

/// The entity types of quotas, by their names in the protocol.
pub(crate) const ENTITY_TYPES: [&str; 3] = ["user", "client-id", "ip"];

pub(crate) fn resource_key(kind: ResourceType) -> &'static str {
    match kind {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        ResourceType::Cluster => "cluster",
        ResourceType::TransactionalId => "transactional-id",
        ResourceType::DelegationToken => "delegation-token",
        ResourceType::User => "token-owner",
    }
}

/// As in `describe-configs`.
pub(crate) fn operation_word(operation: Operation) -> String {
    operation.name().to_ascii_lowercase().replace('_', "-")
}

/// The JSON Schema of a file, for editors.
pub fn json_schema() -> String {
    let mut schema = Shape::Fields(FILE).schema();
    schema["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    schema["title"] = json!("A file for klamm apply");
    schema["patternProperties"] = json!({ format!("^{EXTENSION}"): {} });
    schema.sort_all_objects();
    format!("{schema:#}\n")
}

impl Shape {
    fn schema(&self) -> Value {
        match self {
            Self::Text => json!({ "type": ["string", "number", "boolean"] }),
            Self::Count => json!({ "type": "integer", "minimum": 0 }),
            Self::Amount => json!({ "type": ["number", "string"], "minimum": 0, "pattern": "^[0-9]" }),
            Self::True => json!({ "const": true }),
            Self::Pattern => json!({ "type": "string", "pattern": r"\*$" }),
            Self::Operation => json!({ "enum": Vec::from_iter(Operation::VALUES.iter().copied().map(operation_word)) }),
            Self::Config => {
                let keys = TOPIC_KEYS.iter().chain(SCHEMA_KEYS);
                let keys = keys.filter(|key| is_managed_setting(key.name) && key.name != OWNED_KEY);
                object(keys.map(|key| (key.name, setting(key), key.doc)))
            }
            Self::Fields(keys) => object(keys.iter().map(|key| (key.name, key.shape.schema(), key.doc))),
            Self::List(item @ Self::Fields(_)) => json!({ "type": ["array", "null"], "items": item.schema() }),
            Self::List(item) => {
                json!({ "anyOf": [{ "type": ["array", "null"], "items": item.schema() }, item.schema()] })
            }
            Self::ByName(value) => json!({ "type": ["object", "null"], "additionalProperties": value.schema() }),
        }
    }
}

fn object(keys: impl Iterator<Item = (&'static str, Value, &'static str)>) -> Value {
    let properties = keys.map(|(name, mut schema, doc)| {
        schema["description"] = json!(doc);
        (name.to_owned(), schema)
    });
    json!({ "type": ["object", "null"], "properties": Map::from_iter(properties), "additionalProperties": false })
}

fn setting(key: &ConfigKey) -> Value {
    match (key.kind, key.validator) {
        (_, Validator::OneOf(words)) => json!({ "enum": words }),
        (ConfigType::Boolean, _) => json!({ "enum": [true, false, "true", "false"] }),
        (ConfigType::List, _) => json!({ "type": ["string", "array"] }),
        _ => json!({ "type": ["string", "number"] }),
    }
}
