//! Turns JSON into a message. A field has its name in the schema, or that in camel case.

use prost::Message;
use prost_reflect::{DynamicMessage, FileDescriptor, Kind, MessageDescriptor};
use serde::de::value::MapDeserializer;
use serde_json::Value;

use super::print::member_of;
use super::wire::{inside, misfit};
use crate::Misfit;
use crate::json_tree::Json;

/// The message with this name, with or without the package. The default is the first one.
pub(super) fn choose(file: &FileDescriptor, name: Option<&str>) -> Result<MessageDescriptor, Misfit> {
    let Some(name) = name else {
        return file
            .messages()
            .next()
            .ok_or_else(|| misfit("the schema has no message"));
    };
    let names = [member_of(file.package_name(), name), name.to_owned()];
    let mut found = names
        .iter()
        .filter_map(|name| file.parent_pool().get_message_by_name(name));
    found
        .find(|message| message.parent_file() == *file && !message.is_map_entry())
        .ok_or_else(|| {
            let known = Vec::from_iter(file.messages().map(|message| message.name().to_owned()));
            misfit(format!("the schema has no message {name}; it has {}", known.join(", ")))
        })
}

pub(super) fn from_json(message: &MessageDescriptor, json: &str) -> Result<Vec<u8>, Misfit> {
    let value = Json::parse(json.as_bytes())
        .and_then(serde_json::to_value)
        .map_err(|error| misfit(format!("the record isn't JSON: {error}")))?;
    match DynamicMessage::deserialize(message.clone(), &value) {
        Ok(built) => Ok(built.encode_to_vec()),
        Err(error) => Err(blame(message, &value).unwrap_or_else(|| {
            misfit(if value.is_object() {
                error.to_string()
            } else {
                format!("the record isn't a valid {}", message.full_name())
            })
        })),
    }
}

/// Finds the member that doesn't fit. The library's errors name the value, but not the field.
fn blame(message: &MessageDescriptor, value: &Value) -> Option<Misfit> {
    let members = value
        .as_object()
        .filter(|_| message.package_name() != "google.protobuf")?;
    let (name, value) = members.iter().find(|(name, value)| {
        let alone = MapDeserializer::<_, serde_json::Error>::new([(name.as_str(), *value)].into_iter());
        DynamicMessage::deserialize(message.clone(), alone).is_err()
    })?;
    let Some(field) = message
        .get_field_by_json_name(name)
        .or_else(|| message.get_field_by_name(name))
    else {
        return Some(inside(name, misfit(format!("{} has no such field", message.name()))));
    };
    let deeper = match (field.kind(), value) {
        (Kind::Message(nested), Value::Array(items)) if field.is_list() => (0..)
            .zip(items)
            .find_map(|(at, item)| Some(inside(&format!("{name}[{at}]"), blame(&nested, item)?))),
        (Kind::Message(nested), _) if !field.is_map() && !field.is_list() => {
            blame(&nested, value).map(|inner| inside(name, inner))
        }
        _ => None,
    };
    let expected = match field.kind() {
        Kind::Message(entry) if field.is_map() => format!("map of {:?}", entry.get_field(2)?.kind()),
        kind if field.is_list() => format!("list of {kind:?}"),
        kind => format!("{kind:?}"),
    };
    deeper.or_else(|| Some(inside(name, misfit(format!("the value isn't a valid {expected}")))))
}
