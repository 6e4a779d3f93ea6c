//! Writes a checked message as JSON. This is Protobuf's own mapping, but fields have the schema's names, 64-bit
//! integers are numbers, and zeros are shown.
//!
//! The library's writer follows nested `Any` without a limit, fails on one of an unknown type, and shuffles maps.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine};
use prost::encoding::WireType;
use prost_reflect::{DescriptorPool, DynamicMessage, Kind};
use serde::Serialize;

use super::layout::{Field, Layout, Layouts};
use super::wire::{Walk, misfit, take};
use crate::Misfit;
use crate::limits::DEPTH_MAX;

/// The bytes of each occurrence of each field.
type Values<'a> = BTreeMap<u32, Vec<&'a [u8]>>;

pub(super) fn to_json(layouts: &Layouts, layout: &Layout, bytes: &[u8], bytes_max: usize) -> Result<String, Misfit> {
    let mut writer = Writer {
        layouts,
        out: String::new(),
        bytes_max,
    };
    writer.message(layout, &[bytes], 0)?;
    Ok(writer.out)
}

/// How a message looks in JSON.
#[derive(PartialEq)]
enum Form {
    Object,
    Text,
    /// The value of its only field.
    Wrapper,
    Any,
}

impl Form {
    fn of(layout: &Layout) -> Self {
        match layout.message.full_name().strip_prefix("google.protobuf.") {
            Some("Timestamp" | "Duration" | "FieldMask") => Self::Text,
            Some("Any") => Self::Any,
            Some(name) if name == "Struct" || (name.ends_with("Value") && name != "EnumValue") => Self::Wrapper,
            _ => Self::Object,
        }
    }
}

struct Writer<'l> {
    layouts: &'l Layouts,
    out: String,
    bytes_max: usize,
}

impl Writer<'_> {
    /// Several `parts` of one message merge, and the last field of a oneof wins.
    fn gather<'a>(&self, layout: &Layout, parts: &[&'a [u8]]) -> Values<'a> {
        let mut values: Values = layout.implicit.iter().map(|number| (*number, Vec::new())).collect();
        let (mut walk, mut chosen) = (Walk::new(self.layouts, DEPTH_MAX), BTreeMap::new());
        for part in parts {
            for (field, bytes) in walk
                .fields_of(part)
                .filter_map(|(number, bytes)| Some((layout.field(number)?, bytes)))
            {
                let earlier = field.oneof.and_then(|oneof| chosen.insert(oneof, field.number));
                if let Some(other) = earlier.filter(|earlier| *earlier != field.number) {
                    values.remove(&other);
                }
                values.entry(field.number).or_default().push(bytes);
            }
        }
        values
    }

    fn message(&mut self, layout: &Layout, parts: &[&[u8]], depth: usize) -> Result<(), Misfit> {
        let form = Form::of(layout);
        if form == Form::Text
            && let Some(text) = well_known_text(layout, parts)
        {
            return self.write(&text);
        }
        let values = self.gather(layout, parts);
        if form == Form::Wrapper && values.len() <= 1 {
            return match values
                .iter()
                .find_map(|(number, parts)| Some((layout.field(*number)?, parts)))
            {
                Some((field, parts)) => self.field(field, parts, depth),
                None => self.write("null"),
            };
        }
        self.write("{")?;
        if form != Form::Any || values.len() != 2 || !self.any(&values, depth)? {
            self.members(layout, &values, depth)?;
        }
        self.write("}")
    }

    fn members(&mut self, layout: &Layout, values: &Values<'_>, depth: usize) -> Result<(), Misfit> {
        for (field, parts) in values
            .iter()
            .filter_map(|(number, parts)| Some((layout.field(*number)?, parts)))
        {
            self.key(&json(&field.name))?;
            self.field(field, parts, depth)?;
        }
        Ok(())
    }

    /// Writes the content of an `Any`, if the schema knows its type and it fits.
    fn any(&mut self, values: &Values<'_>, depth: usize) -> Result<bool, Misfit> {
        let [url, bytes] = [1, 2].map(|number| last(occurrences(values, number)));
        let (url, layouts) = (String::from_utf8_lossy(url), self.layouts);
        let known = url.rsplit('/').next().and_then(|name| layouts.named(name));
        let fits = |layout: &&Layout| {
            Walk::new(layouts, DEPTH_MAX)
                .message(Some(layout), &mut &*bytes, None, depth + 1)
                .is_ok()
        };
        let Some(layout) = known.filter(fits) else {
            return Ok(false);
        };
        self.write(&format!("\"@type\":{}", json(&url)))?;
        if Form::of(layout) == Form::Object {
            self.members(layout, &self.gather(layout, &[bytes]), depth + 1)?;
        } else {
            self.key("\"value\"")?;
            self.message(layout, &[bytes], depth + 1)?;
        }
        Ok(true)
    }

    fn field(&mut self, field: &Field, parts: &[&[u8]], depth: usize) -> Result<(), Misfit> {
        if !field.is_repeated() {
            return self.value(field, parts, depth);
        }
        if let Some(entry) = self.layouts.type_of(field).filter(|entry| entry.message.is_map_entry())
            && let [key, value] = &entry.fields[..]
        {
            let by_key = |part| (scalar(key, last(occurrences(&self.gather(entry, &[part]), 1))), part);
            let entries = BTreeMap::from_iter(parts.iter().copied().map(by_key));
            self.write("{")?;
            for (name, part) in entries {
                self.key(&if key.is_numeric() { json(&name) } else { name })?;
                self.value(value, occurrences(&self.gather(entry, &[part]), 2), depth + 1)?;
            }
            return self.write("}");
        }
        self.write("[")?;
        for mut part in parts.iter().copied() {
            if !field.is_numeric() {
                self.comma();
                self.value(field, &[part], depth)?;
            }
            while field.is_numeric() && !part.is_empty() {
                self.comma();
                self.write(&scalar(field, take(field.wire_type, &mut part)?))?;
            }
        }
        self.write("]")
    }

    fn value(&mut self, field: &Field, parts: &[&[u8]], depth: usize) -> Result<(), Misfit> {
        match self.layouts.type_of(field) {
            Some(layout) => self.message(layout, parts, depth + 1),
            None => self.write(&scalar(field, last(parts))),
        }
    }

    fn key(&mut self, quoted: &str) -> Result<(), Misfit> {
        self.comma();
        self.write(quoted)?;
        self.write(":")
    }

    fn comma(&mut self) {
        if !self.out.ends_with(['{', '[']) {
            self.out.push(',');
        }
    }

    fn write(&mut self, text: &str) -> Result<(), Misfit> {
        if self.out.len() + text.len() > self.bytes_max {
            return Err(misfit(format!(
                "the record's JSON exceeds the limit of {} bytes",
                self.bytes_max
            )));
        }
        self.out.push_str(text);
        Ok(())
    }
}

fn occurrences<'v, 'a>(values: &'v Values<'a>, number: u32) -> &'v [&'a [u8]] {
    values.get(&number).map_or(&[], Vec::as_slice)
}

fn last<'a>(parts: &[&'a [u8]]) -> &'a [u8] {
    parts.last().copied().unwrap_or_default()
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

/// `None` for a value that has no such text, such as a time after the year 9999.
fn well_known_text(layout: &Layout, parts: &[&[u8]]) -> Option<String> {
    let standard = DescriptorPool::global().get_message_by_name(layout.message.full_name())?;
    let is_standard = layout
        .fields
        .iter()
        .map(|field| field.kind.clone())
        .eq(standard.fields().map(|field| field.kind()));
    serde_json::to_string(&DynamicMessage::decode(is_standard.then_some(standard)?, &parts.concat()[..]).ok()?).ok()
}

/// Without bytes, the value is zero or empty.
fn scalar(field: &Field, bytes: &[u8]) -> String {
    let (shift, mask) = if field.wire_type == WireType::Varint {
        (7, 0x7f)
    } else {
        (8, 0xff)
    };
    let bits = bytes
        .iter()
        .take(10)
        .rfold(0u64, |bits, byte| (bits << shift) | u64::from(byte & mask));
    let zigzag = |bits: u64| ((bits >> 1) as i64 ^ -((bits & 1) as i64)).to_string();
    let (float, double) = (f32::from_bits(bits as u32), f64::from_bits(bits));
    match &field.kind {
        Kind::Int32 | Kind::Sfixed32 => (bits as i32).to_string(),
        Kind::Int64 | Kind::Sfixed64 => (bits as i64).to_string(),
        Kind::Uint32 | Kind::Fixed32 => (bits as u32).to_string(),
        Kind::Uint64 | Kind::Fixed64 => bits.to_string(),
        Kind::Sint32 => zigzag(u64::from(bits as u32)),
        Kind::Sint64 => zigzag(bits),
        Kind::Bool => (bits != 0).to_string(),
        Kind::Float if float.is_finite() => json(&float),
        Kind::Double if double.is_finite() => json(&double),
        Kind::Float => json(&float.to_string().replace("inf", "Infinity")),
        Kind::Double => json(&double.to_string().replace("inf", "Infinity")),
        Kind::Enum(values) if values.full_name() == "google.protobuf.NullValue" => "null".to_owned(),
        Kind::Enum(values) => values
            .get_value(bits as i32)
            .map_or_else(|| json(&(bits as i32)), |value| json(&value.name())),
        Kind::String => json(&String::from_utf8_lossy(bytes)),
        Kind::Bytes | Kind::Message(_) => json(&BASE64_STANDARD.encode(bytes)),
    }
}
