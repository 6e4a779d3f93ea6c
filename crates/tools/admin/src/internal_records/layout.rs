//! Prints a stored record by a table of its fields. The coordinators' own decoders drop what Klamm has no use for, such
//! as warm-up tasks, but a dump must show everything.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};
use bytes::Buf as _;
use serde_json::Value;
use types::{TopicId, Uuid};

use crate::json_text::Object;

const SHORT: &str = "the record is too short";

/// A field's name in JSON, and its type.
pub(super) type Field = (&'static str, Type);

/// The types of Kafka's schemas. Strings and lists may be null.
#[derive(Debug)]
pub(super) enum Type {
    I8,
    I16,
    U16,
    I32,
    I64,
    Id,
    Text,
    /// A string in a key. Keys aren't flexible, so its length has two bytes.
    KeyText,
    List(&'static Type),
    Struct(&'static [Field]),
    NullableStruct(&'static [Field]),
    /// A tagged field. It is printed only if the record has it.
    Tagged(u32, &'static Type),
}

/// The fields of a key, after its type.
pub(super) fn read_key(fields: &[Field], key: &[u8]) -> Result<Object> {
    let rest = &mut key.get(size_of::<i16>()..).context(SHORT)?;
    let mut fields = fields.iter();
    fields.try_fold(Object::default(), |json, (name, kind)| {
        Ok(json.with_json(name, read(kind, rest)?))
    })
}

/// The fields of a value of version 0, after its version.
pub(super) fn read_value(fields: &[Field], mut value: &[u8]) -> Result<Object> {
    match value.try_get_i16()? {
        0 => read_struct(fields, &mut value),
        version => bail!("the value has the unknown version {version}"),
    }
}

fn read_struct(fields: &[Field], rest: &mut &[u8]) -> Result<Object> {
    let mut texts = Vec::new();
    for (_, kind) in fields {
        texts.push(if matches!(kind, Type::Tagged(..)) {
            None
        } else {
            Some(read(kind, rest)?)
        });
    }
    let mut tagged = BTreeMap::new();
    for _ in 0..varint(rest)? {
        let (tag, length) = (varint(rest)?, varint(rest)?);
        tagged.insert(tag, rest.split_off(..length as usize).context(SHORT)?);
    }
    let mut json = Object::default();
    for ((name, kind), text) in fields.iter().zip(texts) {
        let text = match kind {
            Type::Tagged(tag, _) => tagged.get_mut(tag).map(|bytes| read(kind, bytes)).transpose()?,
            _ => text,
        };
        if let Some(text) = text {
            json = json.with_json(name, text);
        }
    }
    Ok(json)
}

/// Reads one value, and returns it as JSON.
fn read(kind: &Type, rest: &mut &[u8]) -> Result<String> {
    let null = || "null".to_owned();
    Ok(match kind {
        Type::I8 => rest.try_get_i8()?.to_string(),
        Type::I16 => rest.try_get_i16()?.to_string(),
        Type::U16 => rest.try_get_u16()?.to_string(),
        Type::I32 => rest.try_get_i32()?.to_string(),
        Type::I64 => rest.try_get_i64()?.to_string(),
        Type::Id => format!("\"{}\"", TopicId(Uuid::from_u128(rest.try_get_u128()?))),
        Type::Text => text(varint(rest)?.checked_sub(1), rest)?,
        Type::KeyText => text(u32::try_from(rest.try_get_i16()?).ok(), rest)?,
        Type::List(element) => match varint(rest)?.checked_sub(1) {
            Some(count) => format!(
                "[{}]",
                (0..count)
                    .map(|_| read(element, rest))
                    .collect::<Result<Vec<_>>>()?
                    .join(",")
            ),
            None => null(),
        },
        Type::NullableStruct(_) if rest.try_get_i8()? < 0 => null(),
        Type::Struct(fields) | Type::NullableStruct(fields) => read_struct(fields, rest)?.to_string(),
        Type::Tagged(_, kind) => read(kind, rest)?,
    })
}

fn text(length: Option<u32>, rest: &mut &[u8]) -> Result<String> {
    let bytes = length.map(|length| rest.split_off(..length as usize).context(SHORT));
    Ok(Value::from(bytes.transpose()?.map(String::from_utf8_lossy)).to_string())
}

fn varint(rest: &mut &[u8]) -> Result<u32> {
    let mut number = 0;
    for shift in (0..u32::BITS).step_by(7) {
        let byte = rest.try_get_u8()?;
        number |= u32::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Ok(number);
        }
    }
    bail!("a length has more than five bytes")
}

#[cfg(test)]
mod tests {
    use super::Type::*;
    use super::*;

    #[test]
    fn tagged_fields_keep_their_place_and_no_part_of_a_value_is_read() {
        let fields = [
            ("a", Tagged(0, &I8)),
            ("b", Tagged(1, &I8)),
            ("c", List(&Text)),
            ("d", NullableStruct(&[("e", U16)])),
        ];
        let value = b"\0\0\x03\x02\"\0\x01\xff\xff\0\x02\x01\x01\x07\x09\0";
        let json = read_value(&fields, value).unwrap().to_string();
        assert_eq!(json, r#"{"b":7,"c":["\"",null],"d":{"e":65535}}"#);
        assert!((0..value.len()).all(|end| read_value(&fields, &value[..end]).is_err()));
        read_value(&fields, b"\0\0\xff\xff\xff\xff\x0f").unwrap_err();
    }
}
