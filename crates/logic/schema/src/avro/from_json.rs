//! Turns plain JSON into a record.
//!
//! A union takes the branch that changes the value least, so decoded JSON is written back with the same values.
//! `{"name of the branch": value}`, as in Avro's own JSON encoding, chooses a branch.

use std::mem;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Number;

use super::java_json::{non_finite, text_member};
use super::logical::Logical;
use super::reader::{Fit, deeper, misfit, within};
use super::types::{Field, Id, Kind, Type};
use crate::Misfit;
use crate::example::UUID;
use crate::json_tree::Json;

/// Unions within unions, and defaults within defaults, can multiply the work.
const STEPS_FREE: usize = 200_000;
const STEPS_PER_BYTE: usize = 32;
/// The choices that an error lists.
const LISTED_MAX: usize = 12;

/// How far the written value is from the given one.
type Distance = u64;
/// A string was taken for base64.
const GUESSED: Distance = 1;
/// The value decodes to other JSON.
const CHANGED: Distance = 1 << 24;

pub(super) fn encode(types: &[Type], root: Id, text: &str) -> Fit<Vec<u8>> {
    let json = Json::parse(text.as_bytes()).map_err(|error| misfit(format!("the record isn't JSON: {error}")))?;
    let steps = STEPS_FREE + STEPS_PER_BYTE * text.len();
    let mut writer = Writer {
        types,
        out: Vec::new(),
        steps_left: steps,
        in_default: false,
    };
    // For the schema "bytes", Confluent's serializers write no length.
    if types[root].kind == Kind::Bytes {
        return Ok(writer
            .bytes_of(&types[root], &json)
            .ok_or_else(|| writer.expected(&types[root]))?
            .0);
    }
    match writer.value(root, &json, 0) {
        _ if writer.steps_left == 0 => Err(misfit(format!(
            "the record's unions and defaults exceed the limit of {steps} steps"
        ))),
        written => written.map(|_| writer.out),
    }
}

struct Writer<'a> {
    types: &'a [Type],
    out: Vec<u8>,
    steps_left: usize,
    /// In a default, bytes are a string with one character for each byte, whatever their logical type.
    in_default: bool,
}

impl Writer<'_> {
    fn spend(&mut self, steps: usize) -> Fit {
        self.steps_left = self.steps_left.saturating_sub(steps);
        if self.steps_left == 0 {
            Err(misfit("too many steps"))
        } else {
            Ok(())
        }
    }

    fn value(&mut self, id: Id, json: &Json, depth: usize) -> Fit<Distance> {
        self.spend(if let Json::String(text) = json {
            1 + text.len() / 8
        } else {
            1
        })?;
        let of = &self.types[id];
        match (of.kind, json) {
            (Kind::Union, _) => self.union(of, json, depth),
            (Kind::Record, Json::Object(members)) => self.record(of, members, deeper(depth)?),
            (Kind::Array(inner), Json::Array(items)) => {
                self.collection(inner, items.iter().map(|item| (None, item)), deeper(depth)?)
            }
            (Kind::Map(inner), Json::Object(members)) => self.collection(
                inner,
                members.iter().map(|(key, item)| (Some(key), item)),
                deeper(depth)?,
            ),
            _ => self.simple(of, json).ok_or_else(|| self.expected(of)),
        }
    }

    fn collection<'j>(
        &mut self,
        inner: Id,
        items: impl ExactSizeIterator<Item = (Option<&'j String>, &'j Json)>,
        depth: usize,
    ) -> Fit<Distance> {
        if items.len() > 0 {
            self.integer(items.len() as i64);
        }
        let mut distance = 0;
        for (index, (key, item)) in items.enumerate() {
            if let Some(key) = key {
                self.spend(key.len() / 8)?;
                self.with_length(key.as_bytes());
            }
            distance += self
                .value(inner, item, depth)
                .map_err(|misfit| within(&format!("[{index}]"), misfit))?;
        }
        self.integer(0);
        Ok(distance)
    }

    fn record(&mut self, record: &Type, members: &[(String, Json)], depth: usize) -> Fit<Distance> {
        self.spend(record.fields.len() / 8)?;
        let mut given = vec![None; record.fields.len()];
        for (name, value) in members {
            self.spend(1 + name.len() / 8)?;
            match record.positions.get(name) {
                Some(position) => given[*position] = Some(value),
                None if self.in_default => {}
                None => return Err(misfit(format!("{record} has no field {name:?}"))),
            }
        }
        let mut distance = 0;
        for (field, value) in record.fields.iter().zip(given) {
            let written = match value {
                Some(value) => self.value(field.of, value, depth),
                None => self.default(field, depth),
            };
            distance += written.map_err(|misfit| within(&field.name, misfit))?;
        }
        Ok(distance)
    }

    fn default(&mut self, field: &Field, depth: usize) -> Fit<Distance> {
        let default = field
            .default
            .as_ref()
            .ok_or_else(|| misfit("the field is missing, and has no default"))?;
        let outer = mem::replace(&mut self.in_default, true);
        let written = self.value(field.of, default, depth);
        self.in_default = outer;
        written
            .map(|_| CHANGED)
            .map_err(|_| misfit("the field is missing, and its default doesn't fit its type"))
    }

    fn union(&mut self, union: &Type, json: &Json, depth: usize) -> Fit<Distance> {
        let (types, start) = (self.types, self.out.len());
        let branches = union.branches.iter().copied().enumerate();
        let plain = branches.clone().map(|(index, id)| (index, id, json, false));
        let chosen = branches.filter_map(|(index, id)| Some((index, id, inside_name(&types[id], json)?, true)));
        let (mut best, mut failures) = (None::<(Distance, Vec<u8>)>, Vec::new());
        for (index, id, value, is_chosen) in plain.chain(chosen) {
            self.spend(1)?;
            self.integer(index as i64);
            match self.value(id, value, depth) {
                // A default belongs to the first branch that it fits.
                Ok(distance) if distance == 0 || self.in_default => return Ok(distance),
                Ok(distance) if best.as_ref().is_none_or(|(least, _)| distance < *least) => {
                    best = Some((distance, self.out.split_off(start)));
                }
                Err(failure) if is_chosen => failures = vec![*failure],
                Err(failure) if types[id].kind != Kind::Null => failures.push(*failure),
                _ => {}
            }
            self.out.truncate(start);
        }
        if let Some((distance, bytes)) = best {
            self.out.extend(bytes);
            return Ok(distance);
        }
        // The only candidate, or one that failed inside the value, is probably the branch that was meant.
        let is_only = failures.len() == 1;
        let meant = failures
            .into_iter()
            .find(|failure| is_only || !failure.field.is_empty());
        Err(meant.map_or_else(|| self.expected(union), Box::new))
    }

    fn simple(&mut self, of: &Type, json: &Json) -> Option<Distance> {
        match (of.kind, json) {
            (Kind::Null, Json::Null) => {}
            (Kind::Boolean, Json::Bool(value)) => self.out.push(u8::from(*value)),
            (Kind::String, Json::String(text)) => {
                if is_named(of, "uuid") {
                    Logical::Uuid.parse_bytes(text, None)?;
                }
                self.with_length(text.as_bytes());
            }
            (Kind::Enum, Json::String(symbol)) => self.integer(*of.positions.get(symbol)? as i64),
            (Kind::Int | Kind::Long, _) => {
                let (value, text) = match json {
                    Json::Number(number) => (number.as_i64()?, None),
                    Json::String(text) => (of.logical?.parse_integer(text)?, Some(text)),
                    _ => return None,
                };
                if of.logical.is_some_and(|logical| !logical.admits(value)) {
                    return None;
                }
                self.integer(if of.kind == Kind::Int {
                    i32::try_from(value).ok()?.into()
                } else {
                    value
                });
                return Some(changed_unless(
                    of.logical.and_then(|logical| logical.show_integer(value)).as_ref() == text,
                ));
            }
            (Kind::Float, Json::String(text)) => self.out.extend((non_finite(text)? as f32).to_le_bytes()),
            (Kind::Double, Json::String(text)) => self.out.extend(non_finite(text)?.to_le_bytes()),
            (Kind::Float, Json::Number(number)) => {
                let value = number
                    .to_string()
                    .parse()
                    .ok()
                    .filter(|value: &f32| value.is_finite())?;
                self.out.extend(value.to_le_bytes());
                let is_exact = serde_json::to_string(&value).ok()?.parse().ok() == number.as_f64();
                return Some(changed_unless(number.is_f64()) + changed_unless(is_exact));
            }
            (Kind::Double, Json::Number(number)) => {
                self.out.extend(number.as_f64()?.to_le_bytes());
                return Some(changed_unless(number.is_f64()));
            }
            (Kind::Bytes | Kind::Fixed(_), _) => {
                let (bytes, distance) = self.bytes_of(of, json)?;
                match of.kind {
                    Kind::Fixed(size) if size != bytes.len() => return None,
                    Kind::Fixed(_) => self.out.extend(bytes),
                    _ => self.with_length(&bytes),
                }
                return Some(distance);
            }
            _ => return None,
        }
        Some(0)
    }

    fn bytes_of(&self, of: &Type, json: &Json) -> Option<(Vec<u8>, Distance)> {
        let size = if let Kind::Fixed(size) = of.kind {
            Some(size)
        } else {
            None
        };
        let found = match (json, of.logical) {
            (Json::String(text), _) if self.in_default => Some((
                text.chars()
                    .map(|next| u8::try_from(next).ok())
                    .collect::<Option<_>>()?,
                0,
            )),
            (Json::String(text), None) => Some((BASE64_STANDARD.decode(text).ok()?, GUESSED)),
            (Json::String(text), Some(logical)) => {
                let bytes = logical.parse_bytes(text, size)?;
                let distance = changed_unless(logical.show_bytes(&bytes)? == *text);
                Some((bytes, distance))
            }
            (Json::Number(number), Some(logical)) if !self.in_default => {
                Some((logical.parse_bytes(&digits(number)?, size)?, CHANGED))
            }
            _ => None,
        };
        // Java's BigInteger needs at least one byte.
        found.filter(|(bytes, _)| match of.logical {
            Some(Logical::Decimal(_)) => !bytes.is_empty(),
            _ => of.kind != Kind::Bytes || !is_named(of, "big-decimal") || is_big_decimal(bytes),
        })
    }

    fn integer(&mut self, value: i64) {
        prost::encoding::encode_varint(((value << 1) ^ (value >> 63)) as u64, &mut self.out);
    }

    fn with_length(&mut self, bytes: &[u8]) {
        self.integer(bytes.len() as i64);
        self.out.extend_from_slice(bytes);
    }

    fn expected(&self, of: &Type) -> Box<Misfit> {
        let wanted = match (of.kind, of.logical) {
            (_, Some(logical)) => format!("{logical}, such as \"{}\"", logical.example()),
            (Kind::String, _) if is_named(of, "uuid") => format!("uuid, such as \"{UUID}\""),
            (Kind::Bytes, _) if is_named(of, "big-decimal") => "a big-decimal's digits and scale, in base64".into(),
            (Kind::Int, _) => "an int (a whole number of 32 bits)".into(),
            (Kind::Long, _) => "a long (a whole number of 64 bits)".into(),
            (Kind::Bytes, _) => "bytes in base64".into(),
            (Kind::Fixed(size), _) => format!("{size} bytes in base64"),
            (Kind::Enum, _) => one_of(of.symbols.iter().cloned()),
            (Kind::Union, _) => one_of(of.branches.iter().map(|id| self.types[*id].to_string())),
            (Kind::Record | Kind::Map(_), _) => "an object".into(),
            (Kind::Array(_), _) => "an array".into(),
            _ => format!("a {of}"),
        };
        misfit(format!("expected {wanted}"))
    }
}

/// Whether the type has this logical type, which has no text of its own.
fn is_named(of: &Type, logical_type: &str) -> bool {
    text_member(&of.properties, "logicalType") == Some(logical_type)
}

/// Whether the bytes are Avro's `bytes` with the digits, and then its `int` with the scale.
fn is_big_decimal(mut bytes: &[u8]) -> bool {
    let number = |bytes: &mut &[u8]| u32::try_from(prost::encoding::decode_varint(bytes).ok()?).ok();
    let size = number(&mut bytes).filter(|size| *size > 0 && size % 2 == 0);
    let digits = size.and_then(|size| bytes.split_off(..size as usize / 2));
    digits.is_some() && number(&mut bytes).is_some() && bytes.is_empty()
}

fn changed_unless(is_kept: bool) -> Distance {
    if is_kept { 0 } else { CHANGED }
}

/// The value of an object whose only member has the name of the type.
fn inside_name<'j>(of: &Type, json: &'j Json) -> Option<&'j Json> {
    let Json::Object(members) = json else { return None };
    let [(name, value)] = &members[..] else { return None };
    (*name == of.to_string()).then_some(value)
}

/// A number without an exponent, unless it is so long that reading it as `f64` may have rounded it.
fn digits(number: &Number) -> Option<String> {
    if !number.is_f64() {
        return Some(number.to_string());
    }
    let text = number.as_f64()?.to_string();
    let significant = text.trim_start_matches(['-', '0', '.']).replace('.', "");
    (significant.len() <= f64::DIGITS as usize).then_some(text)
}

fn one_of(choices: impl ExactSizeIterator<Item = String>) -> String {
    let more = if choices.len() > LISTED_MAX { ", ..." } else { "" };
    format!("one of {}{more}", Vec::from_iter(choices.take(LISTED_MAX)).join(", "))
}
