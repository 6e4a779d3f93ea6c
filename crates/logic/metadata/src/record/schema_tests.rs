//! Compares the `.proto` files with those of the last release, and with [`MetadataRecord::allowed_at`].

use std::collections::BTreeSet;

use prost::Message;
use protox::Compiler;
use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, Value,
};

use crate::levels::Level;
use crate::proto::{MetadataChunk, MetadataRecord};

/// One line for each message, enum and service of the last release.
const RELEASED: &str = include_str!("../../../../../proto/released.txt");

/// A field, a value of an enum, or a call.
struct Item {
    parent: String,
    /// The parts of the item's protobuf definition that affect the wire format.
    shape: String,
    /// The comments on the item and on its parent in the `.proto` file.
    comments: String,
}

fn schema() -> DescriptorPool {
    let mut compiler = Compiler::new(["../../../proto"]).unwrap();
    compiler
        .include_source_info(true)
        .open_files(["nodes.proto", "raft.proto"])
        .unwrap();
    compiler.descriptor_pool()
}

fn comments(file: &FileDescriptor, path: &[i32]) -> String {
    let locations = &file.file_descriptor_proto().source_code_info.as_ref().unwrap().location;
    let around = locations
        .iter()
        .rev()
        .filter(|at| !at.path.is_empty() && path.starts_with(&at.path));
    let words = around
        .flat_map(|at| [at.leading_comments(), at.trailing_comments()])
        .flat_map(str::split_whitespace);
    words.collect::<Vec<_>>().join(" ")
}

fn level_in(comments: &str) -> Option<Level> {
    let (_, rest) = comments.split_once("Since level ")?;
    Some(Level(rest.split_once('.')?.0.parse().ok()?))
}

fn items() -> Vec<Item> {
    let (schema, mut items) = (schema(), Vec::new());
    let mut add = |parent: &str, shape, file: FileDescriptor, path: &[i32]| {
        items.push(Item {
            parent: parent.to_owned(),
            shape,
            comments: comments(&file, path),
        });
    };
    for message in schema.all_messages() {
        for field in message.fields() {
            let kind = format!("{:?}", field.kind());
            let list = if field.is_list() { "[]" } else { "" };
            let shape = format!("{}:{}{list}", field.number(), kind.rsplit('.').next().unwrap());
            add(message.full_name(), shape, field.parent_file(), field.path());
        }
    }
    for kind in schema.all_enums() {
        for value in kind.values() {
            add(
                kind.full_name(),
                value.number().to_string(),
                value.parent_file(),
                value.path(),
            );
        }
    }
    for service in schema.services() {
        for call in service.methods() {
            add(
                service.full_name(),
                call.name().to_owned(),
                call.parent_file(),
                call.path(),
            );
        }
    }
    items
}

fn released() -> BTreeSet<(&'static str, &'static str)> {
    let lines = RELEASED
        .lines()
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(' '));
    lines
        .flat_map(|(parent, shapes)| shapes.split(' ').map(move |shape| (parent, shape)))
        .collect()
}

#[test]
fn released_fields_and_calls_keep_their_number_and_type() {
    let items = items();
    for (parent, shape) in released() {
        let is_kept = items.iter().any(|item| item.parent == parent && item.shape == shape);
        assert!(is_kept, "{parent} has lost {shape}");
    }
}

#[test]
fn each_new_field_and_call_says_how_older_nodes_are_protected() {
    let released = released();
    for Item {
        parent,
        shape,
        comments,
    } in items()
    {
        let is_marked = level_in(&comments).is_some_and(|level| level == Level::NEWEST)
            || comments.contains("Optional for older nodes.");
        assert!(
            is_marked || released.contains(&(&parent, &shape)),
            "{parent} {shape} needs the comment \"Since level {}.\" or \"Optional for older nodes.\"",
            Level::NEWEST
        );
    }
}

#[test]
fn each_record_and_field_is_allowed_from_its_level_on() {
    let record = schema().get_message_by_name("klamm.metadata.MetadataRecord").unwrap();
    for (message, level) in samples(&record) {
        let record = MetadataRecord::decode(message.encode_to_vec().as_slice()).unwrap();
        let is_exact = record.allowed_at(level) && (level <= Level::OLDEST || !record.allowed_at(Level(level.0 - 1)));
        assert!(is_exact, "allowed_at must allow {record:?} from level {level} on");
    }
}

#[test]
fn a_chunk_of_encoded_records_has_the_bytes_that_its_schema_describes() {
    let message = schema().get_message_by_name("klamm.metadata.MetadataChunk").unwrap();
    let field = message.get_field_by_name("records").unwrap();
    let mut described = DynamicMessage::new(message);
    let records: Vec<_> = values(&field).into_iter().map(|(record, _)| record).collect();
    let encoded = records
        .iter()
        .map(|record| record.as_message().unwrap().encode_to_vec().into());
    let chunk = MetadataChunk {
        records: encoded.collect(),
        ..MetadataChunk::default()
    };
    described.set_field(&field, Value::List(records));
    assert_eq!(chunk.encode_to_vec(), described.encode_to_vec());
}

/// Builds sample messages that each set exactly one field, which may be nested. Returns each sample with the format
/// level that the field requires.
fn samples(message: &MessageDescriptor) -> Vec<(DynamicMessage, Level)> {
    let mut samples = Vec::new();
    for field in message.fields() {
        let comments = comments(&field.parent_file(), field.path());
        assert!(
            !comments.contains("Optional for"),
            "{} is in a record, so it needs a level",
            field.full_name()
        );
        for (value, level) in values(&field) {
            let mut sample = DynamicMessage::new(message.clone());
            sample.set_field(
                &field,
                if field.is_list() {
                    Value::List(vec![value])
                } else {
                    value
                },
            );
            samples.push((sample, level.max(level_in(&comments).unwrap_or_default())));
        }
    }
    samples
}

fn values(field: &FieldDescriptor) -> Vec<(Value, Level)> {
    let value = match field.kind() {
        Kind::Message(inner) => {
            return samples(&inner)
                .into_iter()
                .map(|(sample, level)| (Value::Message(sample), level))
                .collect();
        }
        Kind::Enum(inner) => {
            let values = inner.values().map(|value| {
                let level = level_in(&comments(&value.parent_file(), value.path()));
                (Value::EnumNumber(value.number()), level.unwrap_or_default())
            });
            return values.collect();
        }
        Kind::Bool => Value::Bool(true),
        Kind::Double => Value::F64(1.0),
        Kind::Float => Value::F32(1.0),
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(1),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(1),
        Kind::Uint32 | Kind::Fixed32 => Value::U32(1),
        Kind::Uint64 | Kind::Fixed64 => Value::U64(1),
        Kind::String => Value::String("x".to_owned()),
        Kind::Bytes => Value::Bytes("x".into()),
    };
    vec![(value, Level::FIRST)]
}
