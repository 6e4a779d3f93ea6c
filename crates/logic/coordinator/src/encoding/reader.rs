//! Reads Kafka's primitive types from a slice. Every length is checked against the remaining bytes.

use bytes::Bytes;
use thiserror::Error;

/// Why a record's key or value can't be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RecordError {
    /// The key or value ends in the middle of a field.
    #[error("the record ends in the middle of a field")]
    Truncated,
    /// A length is negative where null isn't allowed, or longer than the bytes left.
    #[error("a length in the record is negative or exceeds the remaining bytes")]
    BadLength,
    /// A string isn't UTF-8.
    #[error("a string in the record isn't utf-8")]
    NotUtf8,
    /// The record's value has a schema version that this release doesn't know.
    #[error("the record's value has the unknown schema version {0}")]
    UnknownVersion(i16),
    /// The record has a transaction state code that this release doesn't know.
    #[error("unknown transaction state {0}")]
    UnknownState(i8),
}

/// A cursor over one key or value. `flexible` switches strings, bytes and arrays to their compact forms (KIP-482).
#[derive(Debug)]
pub(crate) struct Reader<'a> {
    left: &'a [u8],
    flexible: bool,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self {
            left: bytes,
            flexible: false,
        }
    }

    /// Reads the version at the start of a value, which must be from 0 to `newest`. The versions from `first_flexible`
    /// on use the compact forms.
    pub(crate) fn versioned(bytes: &'a [u8], newest: i16, first_flexible: i16) -> Result<(Self, i16), RecordError> {
        let mut reader = Self::new(bytes);
        let version = reader.i16()?;
        if !(0..=newest).contains(&version) {
            return Err(RecordError::UnknownVersion(version));
        }
        reader.flexible = version >= first_flexible;
        Ok((reader, version))
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], RecordError> {
        let (taken, left) = self.left.split_at_checked(count).ok_or(RecordError::Truncated)?;
        self.left = left;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], RecordError> {
        let (taken, left) = self.left.split_first_chunk::<N>().ok_or(RecordError::Truncated)?;
        self.left = left;
        Ok(*taken)
    }

    pub(crate) fn i8(&mut self) -> Result<i8, RecordError> {
        self.array().map(i8::from_be_bytes)
    }

    pub(crate) fn i16(&mut self) -> Result<i16, RecordError> {
        self.array().map(i16::from_be_bytes)
    }

    pub(crate) fn i32(&mut self) -> Result<i32, RecordError> {
        self.array().map(i32::from_be_bytes)
    }

    pub(crate) fn i64(&mut self) -> Result<i64, RecordError> {
        self.array().map(i64::from_be_bytes)
    }

    pub(crate) fn uuid(&mut self) -> Result<[u8; 16], RecordError> {
        self.array()
    }

    pub(crate) fn uvarint(&mut self) -> Result<u32, RecordError> {
        let mut value = 0_u64;
        for shift in [0, 7, 14, 21, 28] {
            let [byte] = self.array()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return u32::try_from(value).map_err(|_| RecordError::BadLength);
            }
        }
        Err(RecordError::BadLength)
    }

    /// Reads a length in the compact encoding (KIP-482). Returns `None` for a null value.
    fn compact_length(&mut self) -> Result<Option<usize>, RecordError> {
        Ok(self.uvarint()?.checked_sub(1).map(|length| length as usize))
    }

    /// Reads the length of a byte string or an array. Returns `None` for a null value.
    fn length(&mut self) -> Result<Option<usize>, RecordError> {
        if self.flexible {
            self.compact_length()
        } else {
            Ok(usize::try_from(self.i32()?).ok())
        }
    }

    pub(crate) fn nullable_string(&mut self) -> Result<Option<&'a str>, RecordError> {
        let length = if self.flexible {
            self.compact_length()?
        } else {
            usize::try_from(self.i16()?).ok()
        };
        let Some(length) = length else {
            return Ok(None);
        };
        std::str::from_utf8(self.take(length)?)
            .map(Some)
            .map_err(|_| RecordError::NotUtf8)
    }

    pub(crate) fn string(&mut self) -> Result<&'a str, RecordError> {
        self.nullable_string()?.ok_or(RecordError::BadLength)
    }

    pub(crate) fn bytes(&mut self) -> Result<Bytes, RecordError> {
        self.nullable_bytes()?.ok_or(RecordError::BadLength)
    }

    pub(crate) fn nullable_bytes(&mut self) -> Result<Option<Bytes>, RecordError> {
        self.length()?
            .map(|length| self.take(length).map(Bytes::copy_from_slice))
            .transpose()
    }

    /// Reads an array's length. Fails if the remaining bytes can't hold `least_bytes` for each element.
    pub(crate) fn count(&mut self, least_bytes: usize) -> Result<usize, RecordError> {
        self.nullable_count(least_bytes)?.ok_or(RecordError::BadLength)
    }

    /// Like [`Self::count`], but returns `None` for a null array.
    pub(crate) fn nullable_count(&mut self, least_bytes: usize) -> Result<Option<usize>, RecordError> {
        let Some(count) = self.length()? else { return Ok(None) };
        if count
            .checked_mul(least_bytes.max(1))
            .is_none_or(|needed| needed > self.left.len())
        {
            return Err(RecordError::BadLength);
        }
        Ok(Some(count))
    }

    /// Reads the tagged fields at the end of a flexible structure, and passes each to `field`. Reads nothing in a
    /// non-flexible version.
    pub(crate) fn tags(&mut self, mut field: impl FnMut(u32, &mut Reader<'a>)) -> Result<(), RecordError> {
        if !self.flexible {
            return Ok(());
        }
        for _ in 0..self.uvarint()? {
            let tag = self.uvarint()?;
            let length = self.uvarint()? as usize;
            field(
                tag,
                &mut Reader {
                    left: self.take(length)?,
                    flexible: true,
                },
            );
        }
        Ok(())
    }
}
