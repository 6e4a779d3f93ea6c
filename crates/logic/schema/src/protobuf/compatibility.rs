//! Whether a reader's file can read a writer's records.
//!
//! Messages are matched by their names in the file, and fields by their numbers. Imported messages are compared where
//! fields use them. The verdicts follow the recorded answers of Confluent's registry, and what those allow although it
//! changes values is a warning. The exception is a name that takes the number of another, because readers would mix up their values.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use prost_reflect::{FileDescriptor, Kind, MessageDescriptor};

use super::layout::{Field, Layout, Layouts};
use super::print::member_of;
use crate::{Finding, Verdict};

/// Further findings of each sort are left out.
const FINDINGS_MAX: usize = 100;
const NEW_NUMBER: &str = "keep the field as it was, and add another with a new number";

type Side<'a> = (&'a FileDescriptor, &'a Layouts);

pub(super) fn compare(reader: Side<'_>, writer: Side<'_>) -> Verdict {
    let mut comparison = Comparison {
        reader,
        writer,
        pairs: VecDeque::new(),
        path: String::new(),
        verdict: Verdict::default(),
    };
    comparison.files();
    comparison.meanings();
    let mut seen = BTreeSet::new();
    while let Some((read, written)) = comparison.pairs.pop_front() {
        if seen.insert((read.message.full_name(), written.message.full_name())) {
            comparison.messages(read, written);
            comparison.oneofs(read, written);
        }
    }
    comparison.verdict
}

struct Comparison<'a> {
    reader: Side<'a>,
    writer: Side<'a>,
    /// The messages that are still to compare. A chain of them can be too long for the stack.
    pairs: VecDeque<(&'a Layout, &'a Layout)>,
    /// The place of the next finding.
    path: String,
    verdict: Verdict,
}

impl Comparison<'_> {
    fn files(&mut self) {
        let ((reader, read_layouts), (writer, written_layouts)) = (self.reader, self.writer);
        if reader.package_name() != writer.package_name() {
            let problem = differs(
                "the package",
                &format!("\"{}\"", reader.package_name()),
                &format!("\"{}\"", writer.package_name()),
            );
            self.warns(
                "PACKAGE_CHANGED",
                problem,
                "check consumers that find a class by the message's full name",
            );
        }
        for written in written_layouts
            .iter()
            .filter(|layout| layout.message.parent_file() == *writer && !layout.message.is_map_entry())
        {
            self.path = local_name(&written.message).to_owned();
            let read = read_layouts.named(&member_of(reader.package_name(), &self.path));
            match read.filter(|read| read.message.parent_file() == *reader) {
                Some(read) => self.pairs.push_back((read, written)),
                None => self.breaks(
                    "MESSAGE_REMOVED",
                    "the reader's schema lacks this message",
                    "keep it in both schemas, under the same name",
                ),
            }
        }
    }

    /// Finds where the same bytes get another meaning.
    fn meanings(&mut self) {
        let (reader, writer) = (self.reader.0, self.writer.0);
        if let Some((read, written)) = reader.messages().zip(writer.messages()).next()
            && read.name() != written.name()
        {
            self.path.clear();
            let problem = differs("the first message", read.name(), written.name());
            self.warns(
                "FIRST_MESSAGE_CHANGED",
                problem,
                "keep the first message, which is the default of producers",
            );
        }
        for written in writer.parent_pool().all_enums() {
            let Some(read) = reader.parent_pool().get_enum_by_name(written.full_name()) else {
                continue;
            };
            for value in written.values() {
                if let Some(ours) = read
                    .get_value_by_name(value.name())
                    .filter(|ours| ours.number() != value.number())
                {
                    self.path = member_of(written.name(), value.name());
                    let problem = differs("the number", &ours.number().to_string(), &value.number().to_string());
                    let advice = "keep the number, which is what records hold";
                    if read.get_value(value.number()).is_some() || written.get_value(ours.number()).is_some() {
                        self.breaks("ENUM_NUMBER_REUSED", problem, advice);
                    } else {
                        self.warns("ENUM_NUMBER_CHANGED", problem, advice);
                    }
                }
            }
        }
    }

    fn messages(&mut self, read: &Layout, written: &Layout) {
        let numbers = BTreeMap::from_iter(written.fields.iter().map(|field| (&field.name, field.number)));
        let names = BTreeSet::from_iter(read.fields.iter().map(|field| &field.name));
        for field in &read.fields {
            self.enter(read, &field.name);
            let other = written.field(field.number);
            if field.is_required() && !other.is_some_and(Field::is_required) {
                self.breaks(
                    "REQUIRED_FIELD_ADDED",
                    "only the reader's schema requires the field",
                    "make new fields optional, and keep required ones",
                );
            }
            let has_moved = |other: &&Field| numbers.contains_key(&field.name) || names.contains(&other.name);
            if let Some(other) = other.filter(|other| other.name != field.name).filter(has_moved) {
                let problem = differs(&format!("the field {}", field.number), &field.name, &other.name);
                self.breaks(
                    "FIELD_NUMBER_REUSED",
                    problem,
                    "keep the numbers, which are what records hold",
                );
            } else if let Some(number) = numbers.get(&field.name).filter(|number| **number != field.number) {
                let problem = differs("the number", &field.number.to_string(), &number.to_string());
                self.warns(
                    "FIELD_NUMBER_CHANGED",
                    problem,
                    "keep the number, or the field loses its values",
                );
            }
            if let Some(other) = other
                && self.types(field, other, false)
            {
                self.labels(field, other);
            }
        }
        for field in written
            .fields
            .iter()
            .filter(|field| field.is_required() && read.field(field.number).is_none())
        {
            self.enter(read, &field.name);
            self.breaks(
                "REQUIRED_FIELD_REMOVED",
                "the reader's schema lacks this required field",
                "make new fields optional, and keep required ones",
            );
        }
    }

    /// Returns whether the types are compatible, apart from their own fields.
    fn types(&mut self, read: &Field, written: &Field, is_in_map: bool) -> bool {
        let problem = || differs("the type", &read.type_name(), &written.type_name());
        let kind = match (self.reader.1.type_of(read), self.writer.1.type_of(written)) {
            (None, None) if encoding(&read.kind) == encoding(&written.kind) => {
                if !holds_all_values(&read.kind, &written.kind) {
                    self.warns(
                        "FIELD_VALUES_MAY_CHANGE",
                        problem(),
                        "check that all values mean the same in both types",
                    );
                }
                return true;
            }
            (None, None) => "FIELD_SCALAR_KIND_CHANGED",
            (Some(ours), Some(theirs)) if read.wire_type == written.wire_type => {
                let (one, other) = (&ours.message, &theirs.message);
                if one.is_map_entry() && other.is_map_entry() && !is_in_map {
                    return ours
                        .fields
                        .iter()
                        .zip(&theirs.fields)
                        .take(2)
                        .all(|(read, written)| self.types(read, written, true));
                }
                let are_local = one.parent_file() == *self.reader.0 && other.parent_file() == *self.writer.0;
                if one.full_name() == other.full_name() || (are_local && local_name(one) == local_name(other)) {
                    self.pairs.push_back((ours, theirs));
                    return true;
                }
                "FIELD_NAMED_TYPE_CHANGED"
            }
            _ => "FIELD_KIND_CHANGED",
        };
        self.breaks(kind, problem(), NEW_NUMBER);
        false
    }

    fn labels(&mut self, read: &Field, written: &Field) {
        if read.is_repeated() == written.is_repeated() {
            return;
        }
        let [ours, theirs] = [read, written].map(|field| if field.is_repeated() { "repeated" } else { "single" });
        let problem = differs("the field", ours, theirs);
        if read.is_numeric() && read.label.is_some() && written.label.is_some() {
            self.breaks("FIELD_NUMERIC_LABEL_CHANGED", problem, NEW_NUMBER);
        } else if written.is_repeated() {
            self.warns(
                "FIELD_LABEL_CHANGED",
                problem,
                "keep it repeated, or the reader loses values",
            );
        }
    }

    fn oneofs(&mut self, read: &Layout, written: &Layout) {
        let names = BTreeSet::from_iter(read.fields.iter().filter_map(|field| oneof_name(read, field)));
        let mut first_members = BTreeMap::new();
        for field in &written.fields {
            self.enter(read, &field.name);
            let ours = read.field(field.number).and_then(|field| oneof_name(read, field));
            if let Some(name) = oneof_name(written, field).filter(|name| names.contains(name) && ours != Some(name)) {
                let problem = format!("the reader's oneof {name} lacks this field");
                self.breaks("ONEOF_FIELD_REMOVED", problem, "keep it in the oneof in both schemas");
            }
            let Some(name) = ours else { continue };
            let first: &Field = first_members.entry(name).or_insert(field);
            if first.number != field.number && (field.oneof.is_none() || field.oneof != first.oneof) {
                let problem = format!(
                    "a record can have both this field and {}, but the reader's oneof {name} keeps only one",
                    first.name
                );
                self.breaks(
                    "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                    problem,
                    "give the oneof's fields new numbers",
                );
            }
        }
    }

    fn enter(&mut self, layout: &Layout, field: &str) {
        self.path = member_of(local_name(&layout.message), field);
    }

    fn breaks(&mut self, kind: &'static str, problem: impl Into<String>, advice: &str) {
        note(&mut self.verdict.breaks, kind, &self.path, problem.into(), advice);
    }

    fn warns(&mut self, kind: &'static str, problem: String, advice: &str) {
        note(&mut self.verdict.warnings, kind, &self.path, problem, advice);
    }
}

fn note(findings: &mut Vec<Finding>, kind: &'static str, field: &str, problem: String, advice: &str) {
    if findings.len() < FINDINGS_MAX {
        findings.push(Finding {
            kind,
            field: field.to_owned(),
            problem,
            advice: advice.to_owned(),
        });
    }
}

fn differs(what: &str, read: &str, written: &str) -> String {
    format!("{what} is {read} for the reader, and {written} for the writer")
}

fn local_name(message: &MessageDescriptor) -> &str {
    message.full_name()[message.package_name().len()..].trim_start_matches('.')
}

fn oneof_name<'a>(layout: &'a Layout, field: &Field) -> Option<&'a str> {
    Some(
        layout
            .message
            .descriptor_proto()
            .oneof_decl
            .get(usize::try_from(field.oneof?).ok()?)?
            .name(),
    )
}

/// One type that stands for all with the same encoding.
fn encoding(kind: &Kind) -> Kind {
    match kind {
        Kind::Int32 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => Kind::Int64,
        Kind::Sint32 => Kind::Sint64,
        Kind::Sfixed32 => Kind::Fixed32,
        Kind::Sfixed64 => Kind::Fixed64,
        Kind::String => Kind::Bytes,
        other => other.clone(),
    }
}

fn holds_all_values(read: &Kind, written: &Kind) -> bool {
    match (read, written) {
        (Kind::Enum(read), Kind::Enum(written)) => read.name() == written.name(),
        (Kind::Int64, Kind::Int32 | Kind::Uint32) | (Kind::Uint64, Kind::Uint32) | (Kind::Sint64 | Kind::Bytes, _) => {
            true
        }
        _ => read == written,
    }
}
