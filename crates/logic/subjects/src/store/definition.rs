//! The identity of a schema.

use schema::Format;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use uuid::{Builder, Uuid};

/// A JSON object. Its members are sorted by name.
pub(crate) type Object = Map<String, Value>;

/// All that an id stands for. Records, requests and answers share these members.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Definition {
    /// `None` is Avro. Another registry may have stored the type of a plug-in.
    #[serde(default, deserialize_with = "unless_avro", skip_serializing_if = "Option::is_none")]
    pub(crate) schema_type: Option<String>,
    #[serde(default, deserialize_with = "null_as_default", skip_serializing_if = "Vec::is_empty")]
    pub(crate) references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) metadata: Option<Object>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rule_set: Option<Object>,
    #[serde(default, deserialize_with = "null_as_default")]
    pub(crate) schema: String,
}

/// The version that a name in a schema's text stands for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(crate) struct Reference {
    pub(crate) name: String,
    pub(crate) subject: String,
    pub(crate) version: i32,
}

impl Definition {
    pub(crate) fn format(&self) -> Option<Format> {
        self.schema_type.as_deref().map_or(Some(Format::Avro), Format::named)
    }

    /// A hash of the identity, and the GUID of a schema that has no stored one. Clients write it into records, so the
    /// calculation must never change.
    pub(crate) fn fingerprint(&self) -> Uuid {
        let rest = to_json(&(&self.schema_type, &self.references, &self.metadata, &self.rule_set));
        hash(rest, &self.schema)
    }
}

pub(super) fn hash(first: impl AsRef<[u8]>, second: impl AsRef<[u8]>) -> Uuid {
    let hash = Sha256::new().chain_update(first).chain_update(second).finalize();
    Builder::from_custom_bytes(std::array::from_fn(|at| hash[at])).into_uuid()
}

/// Compact JSON. Only a map whose keys aren't strings could fail, and this crate writes none.
pub(crate) fn to_json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

fn unless_avro<'de, D: Deserializer<'de>>(input: D) -> Result<Option<String>, D::Error> {
    Ok(Option::<String>::deserialize(input)?.filter(|name| !name.is_empty() && name != Format::Avro.name()))
}

fn null_as_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(input: D) -> Result<T, D::Error> {
    Ok(Option::deserialize(input)?.unwrap_or_default())
}
