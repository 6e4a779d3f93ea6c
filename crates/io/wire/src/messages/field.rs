//! Encodes and decodes the values of fields, in the forms of flexible versions (KIP-482).
//!
//! These responses have no schema in the decode guard. So decoding never allocates for a declared length, only for the elements
//! that it has read (WIRE-1).

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use bytes::{Buf, BufMut, Bytes};
use kafka_protocol::messages::{BrokerId, GroupId, TopicName};
use kafka_protocol::protocol::StrBytes;
use types::Uuid;

use crate::chain::Chain;
use crate::varint;

/// The longest string in Kafka's protocol.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// A value that a message can hold.
pub(super) trait Field: Sized {
    fn put(&self, out: &mut Chain, version: i16) -> Result<()>;

    fn get(bytes: &mut Bytes, version: i16) -> Result<Self>;
}

/// A value whose field can be null.
pub(super) trait Nullable: Field {
    /// Whether a byte before the value says if it is null, as for structures. Otherwise null is a special length.
    const HAS_MARK: bool = false;
}

macro_rules! numbers {
    ($($number:ty: $get:ident,)+) => {$(
        impl Field for $number {
            fn put(&self, out: &mut Chain, _: i16) -> Result<()> {
                out.fields.put_slice(&self.to_be_bytes());
                Ok(())
            }

            fn get(bytes: &mut Bytes, _: i16) -> Result<Self> {
                Ok(bytes.$get()?)
            }
        }
    )+};
}

numbers! {
    i8: try_get_i8,
    i16: try_get_i16,
    u16: try_get_u16,
    i32: try_get_i32,
    i64: try_get_i64,
}

macro_rules! wrappers {
    ($($wrapper:ty),+) => {$(
        impl Field for $wrapper {
            fn put(&self, out: &mut Chain, version: i16) -> Result<()> {
                self.0.put(out, version)
            }

            fn get(bytes: &mut Bytes, version: i16) -> Result<Self> {
                Field::get(bytes, version).map(Self)
            }
        }
    )+};
}

wrappers!(BrokerId, GroupId, TopicName);

impl Nullable for GroupId {}
impl Nullable for TopicName {}
impl Nullable for StrBytes {}
impl<T: Field> Nullable for Vec<T> {}

impl Field for bool {
    fn put(&self, out: &mut Chain, _: i16) -> Result<()> {
        out.fields.put_u8(u8::from(*self));
        Ok(())
    }

    fn get(bytes: &mut Bytes, _: i16) -> Result<Self> {
        Ok(bytes.try_get_u8()? != 0)
    }
}

impl Field for Uuid {
    fn put(&self, out: &mut Chain, _: i16) -> Result<()> {
        out.fields.put_slice(self.as_bytes());
        Ok(())
    }

    fn get(bytes: &mut Bytes, _: i16) -> Result<Self> {
        Ok(Self::from_u128(bytes.try_get_u128()?))
    }
}

impl Field for StrBytes {
    fn put(&self, out: &mut Chain, _: i16) -> Result<()> {
        ensure!(
            self.len() <= STRING_BYTES_MAX,
            "a string of {} bytes is too long",
            self.len()
        );
        put_length(out, self.len())?;
        out.fields.put_slice(self.as_bytes());
        Ok(())
    }

    fn get(bytes: &mut Bytes, _: i16) -> Result<Self> {
        let length = get_length(bytes)?.context("a string is null")?;
        Ok(Self::from_utf8(bytes.split_to(length))?)
    }
}

impl<T: Field> Field for Vec<T> {
    fn put(&self, out: &mut Chain, version: i16) -> Result<()> {
        put_length(out, self.len())?;
        self.iter().try_for_each(|element| element.put(out, version))
    }

    fn get(bytes: &mut Bytes, version: i16) -> Result<Self> {
        let count = get_length(bytes)?.context("an array is null")?;
        (0..count).map(|_| T::get(bytes, version)).collect()
    }
}

impl<T: Nullable> Field for Option<T> {
    fn put(&self, out: &mut Chain, version: i16) -> Result<()> {
        let Some(value) = self else {
            out.fields.put_i8(if T::HAS_MARK { -1 } else { 0 });
            return Ok(());
        };
        if T::HAS_MARK {
            out.fields.put_i8(1);
        }
        value.put(out, version)
    }

    fn get(bytes: &mut Bytes, version: i16) -> Result<Self> {
        let is_null = if T::HAS_MARK {
            bytes.try_get_i8()? < 0
        } else {
            // Only a null is consumed here, because a value reads its length itself.
            let is_null = bytes.first() == Some(&0);
            bytes.advance(usize::from(is_null));
            is_null
        };
        (!is_null).then(|| T::get(bytes, version)).transpose()
    }
}

/// The tagged fields that end a structure.
impl Field for BTreeMap<i32, Bytes> {
    fn put(&self, out: &mut Chain, _: i16) -> Result<()> {
        varint::put(&mut out.fields, self.len().try_into()?);
        for (tag, value) in self {
            varint::put(&mut out.fields, tag.cast_unsigned());
            varint::put(&mut out.fields, value.len().try_into()?);
            out.fields.put_slice(value);
        }
        Ok(())
    }

    fn get(bytes: &mut Bytes, _: i16) -> Result<Self> {
        let mut fields = Self::new();
        for _ in 0..get_varint(bytes)? {
            let tag = get_varint(bytes)?.cast_signed();
            let length = get_varint(bytes)?;
            let length = within(bytes, length)?;
            fields.insert(tag, bytes.split_to(length));
        }
        Ok(fields)
    }
}

/// Writes the length of a string, of bytes or of an array.
pub(super) fn put_length(out: &mut Chain, length: usize) -> Result<()> {
    varint::put(&mut out.fields, i32::try_from(length)?.unsigned_abs() + 1);
    Ok(())
}

/// Reads the length of a string, of bytes or of an array. `None` is null. The length is at most the remaining bytes.
pub(super) fn get_length(bytes: &mut Bytes) -> Result<Option<usize>> {
    let length = get_varint(bytes)?.checked_sub(1);
    length.map(|length| within(bytes, length)).transpose()
}

fn get_varint(bytes: &mut Bytes) -> Result<u32> {
    varint::get(bytes).context("a varint is incomplete or too long")
}

fn within(bytes: &Bytes, length: u32) -> Result<usize> {
    let (length, left) = (length as usize, bytes.len());
    ensure!(
        length <= left,
        "a length of {length} is declared, but only {left} bytes are left"
    );
    Ok(length)
}
