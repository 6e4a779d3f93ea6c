//! Options have two forms: names and values as in a text ("uninterpreted"), and numbered fields as in a descriptor.
//!
//! No record depends on a custom option. So one that no import declares is no error, and stays in the text as written.

use prost::Message;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{DescriptorPool, DynamicMessage, Kind, MessageDescriptor, ReflectMessage, Value};

use super::print::{float, member_of, option_name, option_value, quoted};
use super::source::{NAME_BYTES_MAX, NESTING_MAX};
use crate::limits::IMPORT_BYTES_MAX;

/// The parts of an option's name, each of which is a nested message.
const NAME_PARTS_MAX: usize = 16;

/// The field that `FileOptions`, `FieldOptions` and their relatives share.
#[derive(Message)]
struct Written {
    #[prost(message, repeated, tag = "999")]
    options: Vec<UninterpretedOption>,
}

/// Whether the standard option `name` is written as true or as false.
pub(super) fn flag(options: &[UninterpretedOption], name: &str) -> Option<bool> {
    let is_named = |option: &&UninterpretedOption| option_name(option) == name;
    options.iter().find(is_named)?.identifier_value().parse().ok()
}

/// Gives all options the form of a descriptor.
pub(super) fn encode_all(file: &FileDescriptorProto, pool: &DescriptorPool) -> Option<DynamicMessage> {
    let mut file = file.transcode_to_dynamic();
    rewrite(&mut file, "", pool, &mut |options, scope| {
        interpret(options, scope)?;
        Some(options.encode_to_vec())
    })?;
    Some(file)
}

/// Gives all options the form of a text. Equal values get the same spelling and order.
pub(super) fn spell_all(mut file: DynamicMessage, pool: &DescriptorPool) -> Option<FileDescriptorProto> {
    let mut speller = Speller { room: IMPORT_BYTES_MAX };
    rewrite(&mut file, "", pool, &mut |options, _| {
        let written = take_written(options)?;
        speller.options(options, written)
    })?;
    file.transcode_to().ok()
}

/// Spells the options of a text as [`spell_all`] spells those of its descriptor.
pub(super) fn respell(file: &FileDescriptorProto, pool: &DescriptorPool) -> Option<FileDescriptorProto> {
    let (mut file, mut speller) = (file.transcode_to_dynamic(), Speller { room: IMPORT_BYTES_MAX });
    rewrite(&mut file, "", pool, &mut |options, scope| {
        let undeclared = interpret(options, scope)?;
        speller.options(options, undeclared)
    })?;
    file.transcode_to().ok()
}

/// Replaces the options of `element` and of all its members. `change` gets them with the extensions of `pool`.
fn rewrite(
    element: &mut DynamicMessage,
    scope: &str,
    pool: &DescriptorPool,
    change: &mut impl FnMut(&mut DynamicMessage, &str) -> Option<Vec<u8>>,
) -> Option<()> {
    let name = element
        .get_field_by_name("package")
        .or_else(|| element.get_field_by_name("name"));
    let scope = member_of(scope, name.as_ref().and_then(|name| name.as_str()).unwrap_or_default());
    if scope.len() > 2 * NAME_BYTES_MAX {
        return None;
    }
    for (field, value) in element.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => {
                let standard = options.descriptor();
                let extended = pool
                    .get_message_by_name(standard.full_name())
                    .unwrap_or_else(|| standard.clone());
                let mut old = DynamicMessage::decode(extended, &options.encode_to_vec()[..]).ok()?;
                *options = DynamicMessage::decode(standard, &change(&mut old, &scope)?[..]).ok()?;
            }
            Value::List(members) => {
                for member in members.iter_mut().filter_map(Value::as_message_mut) {
                    rewrite(member, &scope, pool, change)?;
                }
            }
            _ => {}
        }
    }
    Some(())
}

fn take_written(options: &mut DynamicMessage) -> Option<Vec<UninterpretedOption>> {
    let written: Written = options.transcode_to().ok()?;
    options.clear_field_by_name("uninterpreted_option");
    Some(written.options)
}

/// Turns the written options into fields, and returns those that fit no declaration.
fn interpret(options: &mut DynamicMessage, scope: &str) -> Option<Vec<UninterpretedOption>> {
    let mut undeclared = Vec::new();
    for option in take_written(options)? {
        match as_field(&option, options.descriptor(), scope) {
            Some(field) => options.transcode_from(&field).ok()?,
            None => undeclared.push(option),
        }
    }
    Some(undeclared)
}

/// Reads `(a).b = 1` as `[package.a]: { b: 1 }` in Protobuf's text format.
fn as_field(option: &UninterpretedOption, kind: MessageDescriptor, scope: &str) -> Option<DynamicMessage> {
    if !(1..=NAME_PARTS_MAX).contains(&option.name.len()) {
        return None;
    }
    let names = option.name.iter().map(|part| {
        let (name, pool) = (&part.name_part, kind.parent_pool());
        if !part.is_extension {
            return Some(name.clone());
        }
        let mut ends = [scope.len()]
            .into_iter()
            .chain(scope.rmatch_indices('.').map(|(at, _)| at));
        let relative = ends.find_map(|end| pool.get_extension_by_name(&format!("{}.{name}", &scope[..end])));
        Some(
            relative
                .or_else(|| pool.get_extension_by_name(name))?
                .json_name()
                .to_owned(),
        )
    });
    let names = names.collect::<Option<Vec<_>>>()?;
    let text = format!(
        "{}: {}{}",
        names.join(": { "),
        option_value(option),
        " }".repeat(names.len() - 1)
    );
    DynamicMessage::parse_text_format(kind, &text).ok()
}

/// Writes values in Protobuf's text format. The library's own writer has no limits, and no fixed order for maps.
struct Speller {
    /// The bytes that may still be written.
    room: usize,
}

impl Speller {
    fn options(&mut self, fields: &DynamicMessage, mut options: Vec<UninterpretedOption>) -> Option<Vec<u8>> {
        options.extend(
            self.members(fields, 0)?
                .into_iter()
                .map(|(name, value)| UninterpretedOption {
                    name: vec![NamePart {
                        is_extension: name.starts_with('['),
                        name_part: name.replace(['[', ']'], ""),
                    }],
                    identifier_value: Some(value),
                    ..Default::default()
                }),
        );
        options.sort_by_cached_key(option_name);
        Some(Written { options }.encode_to_vec())
    }

    /// The names and values of a message, with one pair for each item of a list.
    fn members(&mut self, message: &DynamicMessage, depth: usize) -> Option<Vec<(String, String)>> {
        let fields = message.fields().map(|(field, value)| match field.kind() {
            Kind::Message(group) if field.is_group() => (group.name().to_owned(), field.kind(), value),
            kind => (field.name().to_owned(), kind, value),
        });
        let extensions = message
            .extensions()
            .map(|(field, value)| (field.json_name().to_owned(), field.kind(), value));
        let mut members = Vec::new();
        for (name, kind, value) in fields.chain(extensions) {
            for item in self.items(value, &kind, depth)? {
                self.room = self.room.checked_sub(name.len())?;
                members.push((name.clone(), item));
            }
        }
        Some(members)
    }

    fn items(&mut self, value: &Value, kind: &Kind, depth: usize) -> Option<Vec<String>> {
        match value {
            Value::List(items) => items.iter().map(|item| self.value(item, kind, depth)).collect(),
            Value::Map(map) => {
                let kind = kind.as_message()?.get_field(2)?.kind();
                let mut entries = Vec::from_iter(map);
                entries.sort_by_key(|(key, _)| *key);
                let entries = entries.into_iter().map(|(key, value)| {
                    let key = self.value(&key.clone().into(), &kind, depth)?;
                    Some(format!(
                        "{{ key: {key}, value: {} }}",
                        self.value(value, &kind, depth + 1)?
                    ))
                });
                entries.collect()
            }
            _ => Some(vec![self.value(value, kind, depth)?]),
        }
    }

    fn value(&mut self, value: &Value, kind: &Kind, depth: usize) -> Option<String> {
        let text = match value {
            Value::Bool(value) => value.to_string(),
            Value::I32(value) => value.to_string(),
            Value::I64(value) => value.to_string(),
            Value::U32(value) => value.to_string(),
            Value::U64(value) => value.to_string(),
            Value::F32(value) => float(value),
            Value::F64(value) => float(value),
            Value::String(value) => quoted(value.as_bytes()),
            Value::Bytes(value) => quoted(value),
            Value::EnumNumber(number) => {
                let known = kind.as_enum()?.get_value(*number);
                known.map_or_else(|| number.to_string(), |value| value.name().to_owned())
            }
            Value::Message(message) if depth < NESTING_MAX => {
                let members = self.members(message, depth + 1)?.into_iter();
                let members: Vec<_> = members.map(|(name, value)| format!(" {name}: {value}")).collect();
                format!("{{{} }}", members.join(","))
            }
            Value::Message(_) | Value::List(_) | Value::Map(_) => return None,
        };
        self.room = self.room.checked_sub(text.len())?;
        Some(text)
    }
}
