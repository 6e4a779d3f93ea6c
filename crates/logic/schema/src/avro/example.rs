//! An example record.

use base64::prelude::{BASE64_STANDARD, Engine};

use super::java_json::text_member;
use super::types::{Field, Id, Kind, Type};
use crate::example::{LENGTH_MAX, TEXT, Trail, UUID};
use crate::json_tree::Json;

pub(super) fn value(types: &[Type], id: Id, trail: &mut Trail) -> Option<Json> {
    let of = &types[id];
    let optional = |id, trail: &mut Trail| trail.has_room().then(|| value(types, id, trail)).flatten();
    trail.within(id, |trail| {
        if let Some(logical) = of.logical {
            return Some(Json::String(logical.example()));
        }
        Some(match of.kind {
            Kind::Null => Json::Null,
            Kind::Boolean => Json::Bool(false),
            Kind::Int | Kind::Long | Kind::Float | Kind::Double => Json::Number(1.into()),
            Kind::String if text_member(&of.properties, "logicalType") == Some("uuid") => Json::String(UUID.into()),
            Kind::String => Json::String(TEXT.into()),
            // The digits 1 and the scale 2.
            Kind::Bytes if text_member(&of.properties, "logicalType") == Some("big-decimal") => {
                Json::String("AgEE".into())
            }
            Kind::Bytes => Json::String(BASE64_STANDARD.encode(TEXT)),
            Kind::Fixed(size) => Json::String(BASE64_STANDARD.encode([0; LENGTH_MAX].get(..size)?)),
            Kind::Enum => Json::String(of.symbols.first()?.clone()),
            Kind::Array(inner) => Json::Array(Vec::from_iter(optional(inner, trail))),
            Kind::Map(inner) => Json::Object(Vec::from_iter(optional(inner, trail).map(|it| ("key".into(), it)))),
            Kind::Union => {
                // Null shows nothing of the field's type, so it is the last choice while there is room.
                let mut branches = of.branches.clone();
                branches.sort_by_key(|id| (types[*id].kind == Kind::Null) == trail.has_room());
                branches.into_iter().find_map(|id| value(types, id, trail))?
            }
            Kind::Record => {
                let member = |field: &Field| Some((field.name.clone(), value(types, field.of, trail)?));
                Json::Object(of.fields.iter().map(member).collect::<Option<_>>()?)
            }
        })
    })
}
