//! Lists the fields of a Protobuf message without its schema. The bytes say little about types: numbers are shown as
//! signed integers, and other fields as text, as a message or in hex, whichever fits first.

use admin::record_json::hex;
use bytes::Buf as _;
use prost::encoding::decode_varint;
use serde_json::Value;

use super::framing::without_schema_id;

/// Deeper messages stay hex. This bounds the recursion, and how often a byte is read.
const NESTING_MAX: usize = 8;

/// A JSON object with the fields' numbers as names. A repeated field repeats its name.
pub(super) fn fields_json(bytes: &[u8]) -> Option<String> {
    let (schema_id, mut rest) = without_schema_id(bytes);
    if schema_id.is_some() {
        // Confluent's framing goes on with the path to the message in its schema. The length is in zigzag encoding.
        for _ in 0..decode_varint(&mut rest).ok()? / 2 {
            decode_varint(&mut rest).ok()?;
        }
    }
    message(rest, NESTING_MAX)
}

fn message(mut rest: &[u8], levels_left: usize) -> Option<String> {
    let levels_left = levels_left.checked_sub(1)?;
    let mut json = String::from("{");
    while !rest.is_empty() {
        let tag = u32::try_from(decode_varint(&mut rest).ok()?).ok()?;
        let (number, wire_type) = (tag >> 3, tag & 7);
        let value = match (number, wire_type) {
            (1.., 0) => decode_varint(&mut rest).ok()?.cast_signed().to_string(),
            (1.., 1) => rest.try_get_i64_le().ok()?.to_string(),
            (1.., 2) => {
                let length = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                delimited(rest.split_off(..length)?, levels_left)
            }
            (1.., 5) => rest.try_get_i32_le().ok()?.to_string(),
            _ => return None,
        };
        let comma = if rest.is_empty() { "" } else { "," };
        json.push_str(&format!("\"{number}\":{value}{comma}"));
    }
    Some(json + "}")
}

fn delimited(bytes: &[u8], levels_left: usize) -> String {
    let text = str::from_utf8(bytes).ok();
    if text.is_none_or(|text| text.contains(char::is_control))
        && let Some(nested) = message(bytes, levels_left)
    {
        return nested;
    }
    match text {
        Some(text) => Value::from(text).to_string(),
        None => format!("\"0x{}\"", hex(bytes)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_listed_by_number_with_and_without_framing() {
        let plain: &[u8] = b"\x08\x96\x01\x12\x02hi\x1a\x02\x08\x07\x1a\x01\xff\x25\x01\0\0\0";
        let expected = Some(r#"{"1":150,"2":"hi","3":{"1":7},"3":"0xff","4":1}"#);
        for framing in [&b""[..], b"\0\0\0\0\x07\0", b"\0\0\0\0\x07\x02\x04"] {
            assert_eq!(fields_json(&[framing, plain].concat()).as_deref(), expected);
        }
        for other in [&b"{}"[..], b"\0\x01", b"\x12\x7fcut"] {
            assert_eq!(fields_json(other), None);
        }
    }
}
