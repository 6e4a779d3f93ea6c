//! An example record.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::Kind;

use super::decode;
use super::layout::{Field, Layout, Layouts};
use crate::example::{TEXT, Trail};
use crate::json_tree::Json;

pub(super) fn message(layouts: &Layouts, layout: &Layout, trail: &mut Trail) -> Option<Json> {
    let name = layout.message.full_name();
    trail.within(layouts.place_of(name)?, |trail| {
        // The well-known types have their own forms in JSON. An `Any` needs a type that only the user knows.
        if let Some(known) = name.strip_prefix("google.protobuf.") {
            let empty = decode::to_json(layouts, layout, &[], usize::MAX)
                .ok()
                .filter(|_| known != "Any")?;
            return Json::parse(empty.as_bytes()).ok();
        }
        let (mut members, mut oneofs) = (Vec::new(), BTreeSet::new());
        for field in &layout.fields {
            let is_open = field.oneof.is_none_or(|oneof| !oneofs.contains(&oneof));
            if field.is_required() {
                members.push((field.name.clone(), value(layouts, field, trail)?));
            } else if is_open
                && trail.has_room()
                && let Some(value) = value(layouts, field, trail)
            {
                oneofs.extend(field.oneof);
                members.push((field.name.clone(), value));
            }
        }
        Some(Json::Object(members))
    })
}

fn value(layouts: &Layouts, field: &Field, trail: &mut Trail) -> Option<Json> {
    let one = match layouts.type_of(field) {
        Some(entry) if entry.message.is_map_entry() && field.is_repeated() => {
            let key = scalar(&entry.field(1)?.kind).to_string().replace('"', "");
            return Some(Json::Object(vec![(key, value(layouts, entry.field(2)?, trail)?)]));
        }
        Some(layout) => message(layouts, layout, trail)?,
        // No message has this number.
        None => trail.within(usize::MAX, |_| Some(scalar(&field.kind)))?,
    };
    Some(if field.is_repeated() {
        Json::Array(vec![one])
    } else {
        one
    })
}

fn scalar(kind: &Kind) -> Json {
    match kind {
        Kind::Bool => Json::Bool(false),
        Kind::String => Json::String(TEXT.into()),
        Kind::Bytes => Json::String(BASE64_STANDARD.encode(TEXT)),
        Kind::Enum(of) => Json::String(of.default_value().name().into()),
        _ => Json::Number(1.into()),
    }
}
