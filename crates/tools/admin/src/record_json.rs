//! A record as the JSON object that `klamm produce --input json` reads.

use serde_json::{Map, Value, json};

/// The fields of a record, without its headers. `None` is null.
#[derive(Debug, Clone, Copy)]
pub struct RecordJson<'a> {
    /// The topic's name.
    pub topic: &'a str,
    /// The partition's index.
    pub partition: i32,
    /// The offset in the partition.
    pub offset: i64,
    /// Milliseconds since 1970.
    pub timestamp: Option<i64>,
    /// The stored key.
    pub key: Option<&'a [u8]>,
    /// The stored value.
    pub value: Option<&'a [u8]>,
}

impl RecordJson<'_> {
    /// The object. Bytes that aren't UTF-8 are written in hexadecimal, under another field name: `valueHex` instead of
    /// `value`.
    pub fn with_headers<B: AsRef<[u8]>>(self, headers: impl Iterator<Item = (B, Option<B>)>) -> Value {
        let mut object = Map::new();
        object.insert("topic".to_owned(), json!(self.topic));
        object.insert("partition".to_owned(), json!(self.partition));
        object.insert("offset".to_owned(), json!(self.offset));
        object.insert("timestamp".to_owned(), json!(self.timestamp));
        insert_bytes(&mut object, "key", self.key);
        insert_bytes(&mut object, "value", self.value);
        let headers = headers.map(|(name, value)| {
            let mut one = Map::new();
            insert_bytes(&mut one, "name", Some(name.as_ref()));
            insert_bytes(&mut one, "value", value.as_ref().map(B::as_ref));
            Value::Object(one)
        });
        object.insert("headers".to_owned(), Value::Array(headers.collect()));
        Value::Object(object)
    }
}

/// Two hexadecimal digits for each byte.
pub fn hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut digits = String::with_capacity(2 * bytes.len());
    for byte in bytes {
        // A formatter would take several times as long, which shows in a topic of binary records.
        digits.push(char::from(DIGITS[usize::from(byte >> 4)]));
        digits.push(char::from(DIGITS[usize::from(byte & 0xf)]));
    }
    digits
}

fn insert_bytes(object: &mut Map<String, Value>, name: &str, bytes: Option<&[u8]>) {
    match bytes.map(|bytes| (std::str::from_utf8(bytes), bytes)) {
        None => object.insert(name.to_owned(), Value::Null),
        Some((Ok(text), _)) => object.insert(name.to_owned(), json!(text)),
        Some((Err(_), bytes)) => object.insert(format!("{name}Hex"), json!(hex(bytes))),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_that_are_not_utf8_are_written_in_hexadecimal() {
        let mut object = Map::new();
        insert_bytes(&mut object, "key", None);
        insert_bytes(&mut object, "value", Some(&[0xff, 0x01]));
        assert_eq!(Value::Object(object), json!({"key": null, "valueHex": "ff01"}));
    }
}
