//! Whether the defaults of a new schema fit their fields. As in Java, any string fits an enum or a fixed, and the
//! default of a union may fit any branch.

use std::collections::BTreeMap;

use super::java_json::non_finite;
use super::types::{Field, Id, Kind, Type};
use crate::json_tree::Json;
use crate::limits::DEPTH_MAX;

/// Defaults include the defaults of inner records, so a short schema can describe exponentially many values.
const STEPS_MAX: usize = 1_000_000;

/// Checks the records from `first` on. The earlier ones belong to references.
pub(super) fn check(types: &[Type], first: Id) -> Result<(), String> {
    let mut check = Check { types, steps: 0 };
    for record in &types[first..] {
        for field in record.fields.iter().filter(|field| field.default.is_some()) {
            let (name, of) = (&field.name, &types[field.of]);
            if check.has_valid_default(field, 0) {
                continue;
            }
            let problem = if check.steps > STEPS_MAX {
                format!("the defaults exceed the limit of {STEPS_MAX} values or {DEPTH_MAX} levels")
            } else if field.default == Some(Json::Null) {
                "the default is null, so the type must be a union with \"null\"".to_owned()
            } else {
                format!("the default doesn't fit the type {of}")
            };
            return Err(format!("{record}.{name}: {problem}"));
        }
    }
    Ok(())
}

struct Check<'a> {
    types: &'a [Type],
    steps: usize,
}

impl Check<'_> {
    fn has_valid_default(&mut self, field: &Field, depth: usize) -> bool {
        self.steps += 1;
        match (self.types[field.of].kind, &field.default) {
            (Kind::Float | Kind::Double, Some(Json::String(text))) => non_finite(text).is_some(),
            (_, default) => default.as_ref().is_some_and(|value| self.fits(field.of, value, depth)),
        }
    }

    fn fits(&mut self, id: Id, value: &Json, depth: usize) -> bool {
        if self.steps > STEPS_MAX || depth > DEPTH_MAX {
            self.steps = STEPS_MAX + 1;
            return false;
        }
        self.steps += 1;
        let of = &self.types[id];
        match (of.kind, value) {
            (Kind::Null, Json::Null)
            | (Kind::Boolean, Json::Bool(_))
            | (Kind::Float | Kind::Double, Json::Number(_))
            | (Kind::String | Kind::Bytes | Kind::Enum | Kind::Fixed(_), Json::String(_)) => true,
            (Kind::Int, Json::Number(number)) => number.as_i64().is_some_and(|long| i32::try_from(long).is_ok()),
            (Kind::Long, Json::Number(number)) => number.is_i64(),
            (Kind::Array(inner), Json::Array(items)) => items.iter().all(|item| self.fits(inner, item, depth + 1)),
            (Kind::Map(inner), Json::Object(members)) => {
                members.iter().all(|(_, item)| self.fits(inner, item, depth + 1))
            }
            (Kind::Union, _) => of.branches.iter().any(|branch| self.fits(*branch, value, depth)),
            (Kind::Record, Json::Object(members)) => {
                self.steps += members.len();
                let known = members
                    .iter()
                    .filter_map(|(name, value)| Some((*of.positions.get(name)?, value)));
                let given: BTreeMap<_, _> = known.collect();
                of.fields
                    .iter()
                    .enumerate()
                    .all(|(position, field)| match given.get(&position) {
                        Some(value) => self.fits(field.of, value, depth + 1),
                        None => self.has_valid_default(field, depth + 1),
                    })
            }
            _ => false,
        }
    }
}
