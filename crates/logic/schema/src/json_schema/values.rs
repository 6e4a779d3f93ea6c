//! Types, equality and arithmetic of JSON values, as JSON Schema defines them: `1.0` is the integer `1`.

use std::cmp::Ordering;

use serde_json::{Number, Value};

use super::work::{Stop, Work};

/// A set of types, one bit for each.
pub(super) type Types = u8;
const NULL: Types = 1;
const BOOLEAN: Types = 2;
pub(super) const INTEGER: Types = 4;
pub(super) const FRACTION: Types = 8;
pub(super) const NUMBER: Types = INTEGER | FRACTION;
pub(super) const STRING: Types = 16;
pub(super) const ARRAY: Types = 32;
pub(super) const OBJECT: Types = 64;
pub(super) const ALL_TYPES: Types = 127;

const NAMES: [(&str, Types); 7] = [
    ("null", NULL),
    ("boolean", BOOLEAN),
    ("number", NUMBER),
    ("integer", INTEGER),
    ("string", STRING),
    ("array", ARRAY),
    ("object", OBJECT),
];

pub(super) fn type_named(name: &str) -> Option<Types> {
    NAMES.iter().find(|known| known.0 == name).map(|known| known.1)
}

/// For example `null or string`.
pub(super) fn type_names(types: Types) -> String {
    let hidden = if types & FRACTION == 0 { NUMBER } else { INTEGER };
    let named = NAMES.iter().filter(|(_, bits)| types & bits != 0 && *bits != hidden);
    named.map(|(name, _)| *name).collect::<Vec<_>>().join(" or ")
}

pub(super) fn type_of(value: &Value) -> Types {
    match value {
        Value::Null => NULL,
        Value::Bool(_) => BOOLEAN,
        Value::Number(number) if float(number).fract() == 0.0 => INTEGER,
        Value::Number(_) => FRACTION,
        Value::String(_) => STRING,
        Value::Array(_) => ARRAY,
        Value::Object(_) => OBJECT,
    }
}

fn float(number: &Number) -> f64 {
    number.as_f64().unwrap_or_default()
}

fn integer(number: &Number) -> Option<i128> {
    let float = float(number);
    number
        .as_i128()
        .or_else(|| (float.fract() == 0.0 && float.abs() < 1e38).then_some(float as i128))
}

/// Exact also for integers above 2^53.
pub(super) fn order(left: &Number, right: &Number) -> Ordering {
    match (integer(left), integer(right)) {
        (Some(left), Some(right)) => left.cmp(&right),
        _ => float(left).total_cmp(&float(right)),
    }
}

/// Divides decimal digits, because 19.99 isn't a multiple of 0.01 in binary.
pub(super) fn is_multiple(number: &Number, factor: &Number) -> bool {
    let ((digits, exponent), (factor, factor_exponent)) = (decimal(number), decimal(factor));
    // 64 zeros have all the twos and fives that a factor of 64 bits can need.
    let zeros = (exponent - factor_exponent).min(64);
    digits == 0 || (factor > 0 && zeros >= 0 && (0..zeros).fold(digits % factor, |rest, _| rest * 10 % factor) == 0)
}

/// The digits without a sign and without zeros at the end, and their power of ten.
fn decimal(number: &Number) -> (u128, i32) {
    let text = match number.as_i128() {
        Some(integer) => format!("{:e}", integer.abs()),
        None => format!("{:e}", float(number).abs()),
    };
    let (digits, exponent) = text.split_once('e').unwrap_or_default();
    let digits = digits.replace('.', "");
    (
        digits.parse().unwrap_or(0),
        exponent.parse().unwrap_or(0) + 1 - digits.len() as i32,
    )
}

/// Bytes that are the same for equal values, and only for those.
pub(super) fn identity(value: &Value, work: &mut Work) -> Result<Vec<u8>, Stop> {
    // No text in UTF-8 has this byte.
    const END: u8 = 0xff;
    let (mut bytes, mut open, mut next) = (Vec::with_capacity(32), Vec::new(), Some(value));
    while let Some(value) = next {
        let start = bytes.len();
        bytes.push(type_of(value));
        match value {
            Value::Null => {}
            Value::Bool(value) => bytes.push(u8::from(*value)),
            Value::Number(number) => {
                // `integer` returns nothing so near to the minimum.
                let other = i128::MIN + i128::from(float(number).to_bits());
                bytes.extend(integer(number).unwrap_or(other).to_be_bytes());
            }
            Value::String(text) => bytes.extend(text.bytes().chain([END])),
            Value::Array(items) => {
                bytes.extend(items.len().to_be_bytes());
                open.extend(items);
            }
            Value::Object(members) => {
                bytes.extend(members.len().to_be_bytes());
                bytes.extend(members.keys().flat_map(|name| name.bytes().chain([END])));
                open.extend(members.values());
            }
        }
        work.spend(1 + (bytes.len() - start) / 8)?;
        next = open.pop();
    }
    Ok(bytes)
}
