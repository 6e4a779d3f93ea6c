//! JSON as Avro for Java reads and writes it: with comments, and with Java's spelling of numbers and escapes.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter, Serializer};

use crate::json_tree::Json;

/// The nesting that `serde_json` reads. A record in a record takes three levels, and four if it is optional.
pub(super) const JSON_DEPTH_MAX: usize = 127;

pub(super) fn too_deep() -> String {
    format!("the schema's JSON is nested deeper than the limit of {JSON_DEPTH_MAX} levels")
}

pub(super) fn read(text: &str) -> Result<Json, String> {
    let json = Json::parse(text.as_bytes()).or_else(|_| Json::parse(&without_comments(text)));
    json.map_err(|error| match error.to_string() {
        error if error.starts_with("recursion limit") => too_deep(),
        error => format!("the schema isn't JSON: {error}"),
    })
}

/// Comments become spaces, so that an error keeps its line and column.
fn without_comments(text: &str) -> Vec<u8> {
    let (mut bytes, mut at, mut in_string) = (text.as_bytes().to_vec(), 0, false);
    while at < bytes.len() {
        match &bytes[at..] {
            [b'\\', ..] if in_string => at += 1,
            [b'"', ..] => in_string = !in_string,
            [b'/', second @ (b'/' | b'*'), ..] if !in_string => {
                let close = if *second == b'/' { "\n" } else { "*/" };
                let end = text[at + 2..]
                    .find(close)
                    .map_or(text.len(), |length| at + 2 + length + close.len());
                bytes[at..end]
                    .iter_mut()
                    .filter(|byte| **byte != b'\n')
                    .for_each(|byte| *byte = b' ');
            }
            _ => {}
        }
        at += 1;
    }
    bytes
}

pub(super) fn depth(json: &Json) -> usize {
    match json {
        Json::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Json::Object(members) => 1 + members.iter().map(|(_, value)| depth(value)).max().unwrap_or(0),
        _ => 0,
    }
}

pub(super) fn write(json: &Json) -> String {
    let mut text = Vec::new();
    // Writing to memory doesn't fail.
    let _ = json.serialize(&mut Serializer::with_formatter(&mut text, Java));
    String::from_utf8(text).unwrap_or_default()
}

struct Java;

impl Formatter for Java {
    fn write_f64<W: ?Sized + Write>(&mut self, out: &mut W, value: f64) -> io::Result<()> {
        if value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
            return write!(out, "{value:?}");
        }
        match format!("{value:E}") {
            text if text.contains('.') => out.write_all(text.as_bytes()),
            text => out.write_all(text.replace('E', ".0E").as_bytes()),
        }
    }

    fn write_char_escape<W: ?Sized + Write>(&mut self, out: &mut W, escape: CharEscape) -> io::Result<()> {
        match escape {
            CharEscape::AsciiControl(byte) => write!(out, "\\u{byte:04X}"),
            other => CompactFormatter.write_char_escape(out, other),
        }
    }
}

pub(super) fn member<'a>(members: &'a [(String, Json)], name: &str) -> Option<&'a Json> {
    members.iter().find(|(key, _)| key == name).map(|(_, value)| value)
}

/// A member that isn't a string counts as missing.
pub(super) fn text_member<'a>(members: &'a [(String, Json)], name: &str) -> Option<&'a str> {
    match member(members, name)? {
        Json::String(text) => Some(text),
        _ => None,
    }
}

/// A member from 0 to the largest `int`.
pub(super) fn count_member(members: &[(String, Json)], name: &str) -> Option<usize> {
    match member(members, name)? {
        Json::Number(number) => i32::try_from(number.as_u64()?).ok().map(|count| count as usize),
        _ => None,
    }
}

/// The floating-point values that JSON has no number for.
pub(super) fn non_finite(text: &str) -> Option<f64> {
    matches!(text, "NaN" | "Infinity" | "-Infinity").then(|| text.parse().ok())?
}
