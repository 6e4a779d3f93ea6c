//! Unsigned varints, which flexible versions use for lengths and tags (KIP-482).

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// Reads a varint. `None` if it is incomplete, or longer than five bytes.
pub(crate) fn get(bytes: &mut Bytes) -> Option<u32> {
    let mut value = 0;
    for shift in [0, 7, 14, 21, 28] {
        let byte = bytes.try_get_u8().ok()?;
        value |= u32::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return Some(value);
        }
    }
    None
}

#[inline]
pub(crate) fn put(bytes: &mut BytesMut, mut value: u32) {
    while value >= 0x80 {
        bytes.put_u8(value.to_le_bytes()[0] | 0x80);
        value >>= 7;
    }
    bytes.put_u8(value.to_le_bytes()[0]);
}

/// Skips the tagged fields of a response header. Kafka doesn't define any yet.
pub fn skip_tagged_fields(body: &mut Bytes) -> Option<()> {
    for _ in 0..get(body)? {
        get(body)?;
        let length = usize::try_from(get(body)?).ok()?;
        if length > body.len() {
            return None;
        }
        body.advance(length);
    }
    Some(())
}
