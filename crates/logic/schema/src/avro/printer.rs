//! The JSON of a schema in the layout of Java's `Schema.toString`, which is what Java's serializers look up.

use std::collections::BTreeSet;

use super::java_json::{self, JSON_DEPTH_MAX};
use super::types::{Field, Id, Kind, Name, Type, primitive};
use crate::json_tree::Json;
use crate::limits::IMPORT_BYTES_MAX;

/// The order of properties and aliases.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    AsWritten,
    Sorted,
}

/// Defines each name at its first use, except those of `imported`. That can make a text deeper or longer than its source,
/// so it fails if the result couldn't be read again.
pub(super) fn print(types: &[Type], root: Id, imported: &[Id], order: Order) -> Result<String, String> {
    let mut printer = Printer {
        types,
        defined: imported.iter().copied().collect(),
        order,
        name_bytes: 0,
    };
    let json = printer.any(root, "", 0);
    if java_json::depth(&json) > JSON_DEPTH_MAX {
        return Err(java_json::too_deep());
    }
    match java_json::write(&json) {
        text if text.len() <= IMPORT_BYTES_MAX => Ok(text),
        _ => Err(format!(
            "the printed schema exceeds the limit of {IMPORT_BYTES_MAX} bytes"
        )),
    }
}

struct Printer<'a> {
    types: &'a [Type],
    defined: BTreeSet<Id>,
    order: Order,
    /// The bytes of the references and aliases so far, which can each repeat a namespace.
    name_bytes: usize,
}

impl Printer<'_> {
    fn any(&mut self, id: Id, outer: &str, depth: usize) -> Json {
        let of = &self.types[id];
        if depth > JSON_DEPTH_MAX || self.name_bytes > IMPORT_BYTES_MAX {
            return Json::Null;
        }
        let mut members = vec![text("type", if of.is_error { "error" } else { of.kind.word() })];
        let mut space = outer;
        if let Some(name) = &of.name {
            if !self.defined.insert(id) {
                let reference = relative(name, outer);
                self.name_bytes += reference.len();
                return Json::String(reference);
            }
            space = &name.space;
            members.push(text("name", &name.simple));
            members.extend((space != outer).then(|| text("namespace", space)));
            members.extend(of.doc.iter().map(|doc| text("doc", doc)));
        }
        match of.kind {
            Kind::Union => return Json::Array(of.branches.iter().map(|id| self.any(*id, space, depth + 1)).collect()),
            Kind::Record => {
                let fields = of.fields.iter().map(|field| self.field(field, space, depth + 3));
                members.push(("fields".into(), Json::Array(fields.collect())));
            }
            Kind::Enum => {
                members.push(texts("symbols", of.symbols.clone()));
                members.extend(of.default_symbol.iter().map(|symbol| text("default", symbol)));
            }
            Kind::Array(items) => members.push(("items".into(), self.any(items, space, depth + 1))),
            Kind::Map(values) => members.push(("values".into(), self.any(values, space, depth + 1))),
            Kind::Fixed(size) => members.push(("size".into(), Json::Number(size.into()))),
            _ if of.properties.is_empty() => return Json::String(of.kind.word().into()),
            _ => {}
        }
        members.extend(self.members(&of.properties));
        members.extend(self.aliases(of.aliases.iter().map(|alias| relative(alias, space)).collect()));
        Json::Object(members)
    }

    fn field(&mut self, field: &Field, space: &str, depth: usize) -> Json {
        let mut members = vec![
            text("name", &field.name),
            ("type".into(), self.any(field.of, space, depth)),
        ];
        members.extend(field.doc.iter().map(|doc| text("doc", doc)));
        members.extend(field.default.iter().map(|value| ("default".into(), self.value(value))));
        members.extend(field.order.iter().map(|order| text("order", order)));
        members.extend(self.aliases(field.aliases.clone()));
        members.extend(self.members(&field.properties));
        Json::Object(members)
    }

    fn aliases(&mut self, mut names: Vec<String>) -> Option<(String, Json)> {
        self.name_bytes += names.iter().map(String::len).sum::<usize>();
        if self.order == Order::Sorted {
            names.sort();
        }
        (!names.is_empty()).then(|| texts("aliases", names))
    }

    fn members(&self, members: &[(String, Json)]) -> Vec<(String, Json)> {
        let mut members: Vec<_> = members
            .iter()
            .map(|(name, value)| (name.clone(), self.value(value)))
            .collect();
        if self.order == Order::Sorted {
            members.sort_by(|(one, _), (other, _)| one.cmp(other));
        }
        members
    }

    fn value(&self, value: &Json) -> Json {
        match value {
            Json::Object(members) => Json::Object(self.members(members)),
            Json::Array(items) => Json::Array(items.iter().map(|item| self.value(item)).collect()),
            other => other.clone(),
        }
    }
}

fn relative(name: &Name, space: &str) -> String {
    let simple = name.simple.as_str();
    let is_keyword =
        primitive(simple).is_some() || matches!(simple, "record" | "enum" | "fixed" | "array" | "map" | "union");
    if *name.space == *space && !is_keyword {
        simple.to_owned()
    } else {
        name.to_string()
    }
}

fn text(name: &str, value: &str) -> (String, Json) {
    (name.to_owned(), Json::String(value.to_owned()))
}

fn texts(name: &str, values: Vec<String>) -> (String, Json) {
    (
        name.to_owned(),
        Json::Array(values.into_iter().map(Json::String).collect()),
    )
}
