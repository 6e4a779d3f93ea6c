//! How a record names its schema: the byte 0 and a number, or the byte 1 and a GUID. These bytes are the prefix of the
//! key or value, or they are in a header. For Protobuf, the message's indexes follow them in the same place.

use std::fmt;

/// The header that names the schema of a key.
pub const KEY_HEADER: &str = "__key_schema_id";
/// The header that names the schema of a value.
pub const VALUE_HEADER: &str = "__value_schema_id";

/// The name of a schema in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SchemaId {
    /// The id in one registry.
    Number(i32),
    /// The GUID.
    Guid([u8; 16]),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(number) => write!(f, "{number}"),
            Self::Guid(bytes) => bytes.iter().enumerate().try_for_each(|(at, byte)| {
                write!(f, "{}{byte:02x}", if matches!(at, 4 | 6 | 8 | 10) { "-" } else { "" })
            }),
        }
    }
}

/// A key or value without its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Payload<'a> {
    /// If the id is in a header, the rest of that header.
    pub header_rest: Option<&'a [u8]>,
    /// The key or value, after the id if that is its prefix.
    pub bytes: &'a [u8],
}

impl<'a> Payload<'a> {
    /// The bytes that follow a prefix.
    pub fn after_prefix(bytes: &'a [u8]) -> Self {
        Self {
            header_rest: None,
            bytes,
        }
    }
}

/// Finds the id of a key or value. `header` is the value of the record's last [`KEY_HEADER`] or [`VALUE_HEADER`].
#[inline]
pub fn split<'a>(bytes: &'a [u8], header: Option<&'a [u8]>) -> Option<(SchemaId, Payload<'a>)> {
    let (id, rest) = match header.unwrap_or(bytes).split_first()? {
        (0, rest) => rest
            .split_first_chunk()
            .map(|(id, rest)| (SchemaId::Number(i32::from_be_bytes(*id)), rest))?,
        (1, rest) => rest.split_first_chunk().map(|(id, rest)| (SchemaId::Guid(*id), rest))?,
        _ => return None,
    };
    let payload = match header {
        Some(_) => Payload {
            header_rest: Some(rest),
            bytes,
        },
        None => Payload::after_prefix(rest),
    };
    Some((id, payload))
}

/// A key or value with the id as its prefix.
pub fn with_prefix(id: i32, encoded: &[u8]) -> Vec<u8> {
    [&[0][..], &id.to_be_bytes(), encoded].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_names_the_schema() {
        assert_eq!(with_prefix(258, b"x"), b"\0\0\0\x01\x02x");
        assert_eq!(
            split(b"\0\0\0\x01\x02x", None),
            Some((SchemaId::Number(258), Payload::after_prefix(b"x")))
        );
        for other in [&b""[..], b"\0\0\0\x01", b"\x01short", b"{\"id\":7}"] {
            assert_eq!(split(other, None), None);
        }
    }

    #[test]
    fn a_value_has_no_prefix_if_a_header_names_its_schema() {
        let header: Vec<u8> = (1..=18).collect();
        let (id, payload) = split(&[0; 6], Some(&header)).unwrap();
        assert_eq!(id.to_string(), "02030405-0607-0809-0a0b-0c0d0e0f1011");
        assert_eq!((payload.header_rest, payload.bytes), (Some(&[18][..]), &[0; 6][..]));
    }
}
