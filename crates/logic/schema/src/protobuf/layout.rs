//! The fields of each message, in tables. The library's handles count references, which threads would contend for.

use std::collections::{BTreeMap, BTreeSet};

use prost::encoding::WireType;
use prost_reflect::prost_types::FieldDescriptorProto;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::{DescriptorPool, FileDescriptor, Kind, MessageDescriptor};

#[derive(Clone, Debug)]
pub(super) struct Layouts {
    all: Vec<Layout>,
    places: BTreeMap<String, usize>,
}

#[derive(Clone, Debug)]
pub(super) struct Layout {
    pub(super) message: MessageDescriptor,
    /// The fields and extensions, sorted by number.
    pub(super) fields: Vec<Field>,
    pub(super) required: Vec<u32>,
    /// The fields whose absence means zero or empty.
    pub(super) implicit: Vec<u32>,
}

#[derive(Clone, Debug)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) number: u32,
    pub(super) kind: Kind,
    pub(super) wire_type: WireType,
    /// `None` for a field of proto3 without a label, and in a oneof.
    pub(super) label: Option<Label>,
    pub(super) oneof: Option<i32>,
    /// Java replaces invalid bytes in the strings of proto2.
    pub(super) needs_utf8: bool,
    place_of_type: Option<usize>,
}

impl Layouts {
    pub(super) fn of(pool: &DescriptorPool, proto3_files: &BTreeSet<String>) -> Self {
        let places: BTreeMap<_, _> = pool
            .all_messages()
            .map(|message| message.full_name().to_owned())
            .zip(0..)
            .collect();
        let field = |name: &str, declared: &FieldDescriptorProto, kind: Kind, file: FileDescriptor| {
            let is_proto3 = proto3_files.contains(file.name());
            let oneof = declared.oneof_index.filter(|_| !declared.proto3_optional());
            let is_unlabelled =
                oneof.is_some() || (is_proto3 && !declared.proto3_optional() && declared.extendee.is_none());
            Field {
                name: name.to_owned(),
                number: declared.number().unsigned_abs(),
                wire_type: if declared.r#type() == Type::Group {
                    WireType::StartGroup
                } else {
                    kind.wire_type()
                },
                label: Some(declared.label()).filter(|label| *label != Label::Optional || !is_unlabelled),
                oneof,
                needs_utf8: is_proto3 && kind == Kind::String,
                place_of_type: kind
                    .as_message()
                    .and_then(|message| places.get(message.full_name()).copied()),
                kind,
            }
        };
        let layout = |message: MessageDescriptor| {
            let own = message
                .fields()
                .map(|own| field(own.name(), own.field_descriptor_proto(), own.kind(), own.parent_file()));
            let added = message.extensions().map(|added| {
                field(
                    added.json_name(),
                    added.field_descriptor_proto(),
                    added.kind(),
                    added.parent_file(),
                )
            });
            let mut fields = Vec::from_iter(own.chain(added));
            fields.sort_by_key(|field| field.number);
            fields.dedup_by_key(|field| field.number);
            let numbers =
                |wanted: fn(&&Field) -> bool| fields.iter().filter(wanted).map(|field| field.number).collect();
            Layout {
                required: numbers(|field| field.is_required()),
                implicit: numbers(|field| {
                    field.is_repeated() || (field.label, field.oneof, field.place_of_type) == (None, None, None)
                }),
                fields,
                message,
            }
        };
        Self {
            all: pool.all_messages().map(layout).collect(),
            places,
        }
    }

    pub(super) fn named(&self, full_name: &str) -> Option<&Layout> {
        self.at(self.place_of(full_name)?)
    }

    pub(super) fn place_of(&self, full_name: &str) -> Option<usize> {
        self.places.get(full_name).copied()
    }

    pub(super) fn at(&self, place: usize) -> Option<&Layout> {
        self.all.get(place)
    }

    pub(super) fn type_of(&self, field: &Field) -> Option<&Layout> {
        self.all.get(field.place_of_type?)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Layout> {
        self.all.iter()
    }
}

impl Layout {
    pub(super) fn field(&self, number: u32) -> Option<&Field> {
        self.fields
            .get(self.fields.binary_search_by_key(&number, |field| field.number).ok()?)
    }
}

impl Field {
    pub(super) fn is_repeated(&self) -> bool {
        self.label == Some(Label::Repeated)
    }

    pub(super) fn is_required(&self) -> bool {
        self.label == Some(Label::Required)
    }

    /// Numbers, booleans and enums, which a repeated field can pack into one value.
    pub(super) fn is_numeric(&self) -> bool {
        !matches!(self.wire_type, WireType::LengthDelimited | WireType::StartGroup)
    }

    pub(super) fn type_name(&self) -> String {
        match &self.kind {
            Kind::Message(entry) if entry.is_map_entry() => "a map".to_owned(),
            kind if self.wire_type == WireType::StartGroup => format!("the group {kind:?}"),
            kind => format!("{kind:?}"),
        }
    }
}
