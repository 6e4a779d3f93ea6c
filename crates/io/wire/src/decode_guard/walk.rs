//! Checks the bytes of a request against its schema, without any allocation.
//!
//! Every length and count is compared with the remaining bytes before it is used. An array's declared elements must fit
//! into the remaining bytes, each at the smallest size that its schema allows (WIRE-1). A decoded element needs more
//! memory than an encoded one. So the numbers of elements and of unknown tagged fields are limited for each request,
//! too.

use super::schema::{Field, Kind, Schema};
use super::{
    DECODED_ELEMENTS_MAX, GuardError, REPEATED_BYTES_MAX, RESPONSE_ELEMENTS_MAX, UNKNOWN_TAGGED_FIELDS_MAX, Violation,
};

/// The maximum length of a string. Kafka also applies it to compact strings, whose varint could declare more.
const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// The usual memory for an element of a request: decoded, in the handler's own form, and as a result.
const ELEMENT_BYTES: usize = 384;

/// What the bytes are. A response has wider limits, because it can describe a whole cluster, and no handler works on it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    Request,
    Response,
}

/// Checks a message's `body` against its schema. Returns the number of bytes that belong to the message.
pub(super) fn walk(schema: &Schema, direction: Direction, version: i16, body: &[u8]) -> Result<usize, GuardError> {
    Ok(walked(schema, direction, version, body)?.offset())
}

/// Like [`walk`] for a request, but returns about how much memory its handler takes for its elements and their names.
pub(super) fn weigh(schema: &Schema, version: i16, body: &[u8]) -> Result<usize, GuardError> {
    let cursor = walked(schema, Direction::Request, version, body)?;
    let tagged_fields = UNKNOWN_TAGGED_FIELDS_MAX - cursor.unknown_tagged_fields_left;
    let elements = DECODED_ELEMENTS_MAX - cursor.elements_left + tagged_fields;
    Ok(elements * ELEMENT_BYTES + REPEATED_BYTES_MAX - cursor.repeated_bytes_left)
}

fn walked<'a>(schema: &Schema, direction: Direction, version: i16, body: &'a [u8]) -> Result<Cursor<'a>, GuardError> {
    let mut cursor = Cursor::new(body, direction);
    let walk = Walk {
        version,
        flexible: version >= schema.flexible_since,
    };
    walk.structure(&mut cursor, schema.fields)?;
    Ok(cursor)
}

/// Reads a request's bytes in order, and enforces the per-request limits, such as that on array elements.
pub(super) struct Cursor<'a> {
    rest: &'a [u8],
    length: usize,
    elements_left: usize,
    repeated_bytes_left: usize,
    unknown_tagged_fields_left: usize,
    field: &'static str,
    is_request: bool,
}

impl<'a> Cursor<'a> {
    pub(super) fn new(bytes: &'a [u8], direction: Direction) -> Self {
        let (elements_left, repeated_bytes_left) = match direction {
            Direction::Request => (DECODED_ELEMENTS_MAX, REPEATED_BYTES_MAX),
            Direction::Response => (RESPONSE_ELEMENTS_MAX, usize::MAX),
        };
        Self {
            rest: bytes,
            length: bytes.len(),
            elements_left,
            repeated_bytes_left,
            unknown_tagged_fields_left: UNKNOWN_TAGGED_FIELDS_MAX,
            field: "",
            is_request: direction == Direction::Request,
        }
    }

    pub(super) fn offset(&self) -> usize {
        self.length - self.rest.len()
    }

    /// Sets the name of the field that is being read, for error messages.
    pub(super) fn at(&mut self, field: &'static str) {
        self.field = field;
    }

    pub(super) fn refuse(&self, violation: Violation) -> GuardError {
        GuardError {
            field: self.field,
            offset: self.offset(),
            violation,
        }
    }

    pub(super) fn take(&mut self, length: usize) -> Result<&'a [u8], GuardError> {
        let Some((taken, rest)) = self.rest.split_at_checked(length) else {
            return Err(self.refuse(Violation::Truncated {
                needed_bytes: length,
                left_bytes: self.rest.len(),
            }));
        };
        self.rest = rest;
        Ok(taken)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], GuardError> {
        let Some((taken, rest)) = self.rest.split_first_chunk::<N>() else {
            return Err(self.refuse(Violation::Truncated {
                needed_bytes: N,
                left_bytes: self.rest.len(),
            }));
        };
        self.rest = rest;
        Ok(*taken)
    }

    fn byte(&mut self) -> Result<u8, GuardError> {
        self.array::<1>().map(|[byte]| byte)
    }

    /// Reads an unsigned varint of up to five bytes. The fifth byte may use only four bits, so the value fits a u32.
    fn unsigned_varint(&mut self) -> Result<u32, GuardError> {
        let mut value = 0u32;
        for shift in [0, 7, 14, 21, 28] {
            let byte = self.byte()?;
            if shift == 28 && byte > 0x0f {
                break;
            }
            value |= u32::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Err(self.refuse(Violation::VarintTooLong))
    }

    /// Checks a length. Returns `None` for -1, which means null.
    fn non_negative(&self, length: i32) -> Result<Option<usize>, GuardError> {
        match usize::try_from(length) {
            Ok(length) => Ok(Some(length)),
            Err(_) if length == -1 => Ok(None),
            Err(_) => Err(self.refuse(Violation::NegativeLength { length })),
        }
    }

    fn compact_length(&mut self) -> Result<Option<usize>, GuardError> {
        let encoded = self.unsigned_varint()?;
        Ok(encoded.checked_sub(1).map(|length| length as usize))
    }

    fn int32_length(&mut self, flexible: bool) -> Result<Option<usize>, GuardError> {
        if flexible {
            return self.compact_length();
        }
        let length = i32::from_be_bytes(self.array()?);
        self.non_negative(length)
    }

    /// Reads the length of a string, and checks it against Kafka's limit. `None` means null.
    pub(super) fn string_length(&mut self, flexible: bool) -> Result<Option<usize>, GuardError> {
        let length = if flexible {
            self.compact_length()?
        } else {
            let length = i32::from(i16::from_be_bytes(self.array()?));
            self.non_negative(length)?
        };
        match length {
            Some(length_bytes) if length_bytes > STRING_BYTES_MAX => {
                Err(self.refuse(Violation::StringTooLong { length_bytes }))
            }
            length => Ok(length),
        }
    }

    /// Checks that the remaining bytes suffice for `count` elements of at least `element_bytes`.
    fn fits(&self, count: usize, element_bytes: usize) -> Result<usize, GuardError> {
        match count.checked_mul(element_bytes) {
            Some(needed) if needed <= self.rest.len() => Ok(needed),
            _ => Err(self.refuse(Violation::CountExceedsBytes {
                count,
                element_bytes,
                left_bytes: self.rest.len(),
            })),
        }
    }

    fn charge_elements(&mut self, count: usize) -> Result<(), GuardError> {
        match self.elements_left.checked_sub(count) {
            Some(left) => {
                self.elements_left = left;
                Ok(())
            }
            None if self.is_request => Err(self.refuse(Violation::TooManyElements)),
            None => Err(self.refuse(Violation::ResponseTooLarge)),
        }
    }

    fn charge_unknown_tagged_field(&mut self) -> Result<(), GuardError> {
        if !self.is_request {
            return self.charge_elements(1);
        }
        let left = self.unknown_tagged_fields_left.checked_sub(1);
        self.unknown_tagged_fields_left = left.ok_or_else(|| self.refuse(Violation::TooManyTaggedFields))?;
        Ok(())
    }

    fn charge_repeated_bytes(&mut self, string_bytes: usize, elements: usize) -> Result<(), GuardError> {
        let left = self
            .repeated_bytes_left
            .checked_sub(string_bytes.saturating_mul(elements));
        self.repeated_bytes_left = left.ok_or_else(|| self.refuse(Violation::TooManyRepeatedBytes))?;
        Ok(())
    }

    /// Checks the tagged fields of a structure. `known` checks the value of a known tag, and returns false for an
    /// unknown one.
    pub(super) fn tagged_fields(
        &mut self,
        mut known: impl FnMut(&mut Self, u32) -> Result<bool, GuardError>,
    ) -> Result<(), GuardError> {
        let count = self.unsigned_varint()? as usize;
        self.fits(count, TAGGED_FIELD_BYTES_MIN)?;
        for _ in 0..count {
            let tag = self.unsigned_varint()?;
            let declared_bytes = self.unsigned_varint()? as usize;
            let start = self.offset();
            // The codec reads a known tagged field by its type, and ignores the declared size. So the declared size
            // must equal the bytes that were read.
            if known(self, tag)? {
                let taken_bytes = self.offset() - start;
                if taken_bytes != declared_bytes {
                    return Err(self.refuse(Violation::TagSize {
                        tag,
                        declared_bytes,
                        taken_bytes,
                    }));
                }
            } else {
                self.charge_unknown_tagged_field()?;
                self.take(declared_bytes)?;
            }
        }
        Ok(())
    }
}

/// The smallest tagged field consists of one byte for the tag and one byte for the size 0.
const TAGGED_FIELD_BYTES_MIN: usize = 2;

struct Walk {
    version: i16,
    flexible: bool,
}

impl Walk {
    fn structure(&self, cursor: &mut Cursor<'_>, fields: &'static [Field]) -> Result<(), GuardError> {
        let (elements_left, mut string_bytes) = (cursor.elements_left, 0);
        for field in fields {
            if field.tag.is_none() && field.exists_in(self.version) {
                cursor.at(field.name);
                let start = cursor.offset();
                self.value(cursor, field)?;
                if matches!(field.kind, Kind::String) {
                    string_bytes += cursor.offset() - start;
                }
            }
        }
        cursor.charge_repeated_bytes(string_bytes, elements_left - cursor.elements_left)?;
        if !self.flexible {
            return Ok(());
        }
        cursor.at("tagged fields");
        cursor.tagged_fields(|cursor, tag| {
            let Some(field) = fields.iter().find(|field| field.tag == Some(tag)) else {
                return Ok(false);
            };
            cursor.at(field.name);
            if !field.exists_in(self.version) {
                return Err(cursor.refuse(Violation::TagNotInVersion { tag }));
            }
            self.value(cursor, field)?;
            Ok(true)
        })
    }

    fn value(&self, cursor: &mut Cursor<'_>, field: &'static Field) -> Result<(), GuardError> {
        let nullable = field.is_nullable_in(self.version);
        let null_allowed = |cursor: &Cursor<'_>| {
            if nullable || !cursor.is_request {
                Ok(())
            } else {
                Err(cursor.refuse(Violation::Null))
            }
        };
        match field.kind {
            Kind::Fixed(length) => {
                cursor.take(length)?;
            }
            Kind::String => match cursor.string_length(self.flexible)? {
                Some(length) => {
                    cursor.take(length)?;
                }
                None => null_allowed(cursor)?,
            },
            Kind::Bytes => match cursor.int32_length(self.flexible)? {
                Some(length) => {
                    cursor.take(length)?;
                }
                None => null_allowed(cursor)?,
            },
            Kind::FixedArray(element_bytes) => match cursor.int32_length(self.flexible)? {
                Some(count) => {
                    let length = cursor.fits(count, element_bytes)?;
                    // An array of numbers also counts against the request's element limit. A handler builds a structure
                    // for each number, such as the result for a partition index.
                    if cursor.is_request {
                        cursor.charge_elements(count)?;
                    }
                    cursor.take(length)?;
                }
                None => null_allowed(cursor)?,
            },
            Kind::StringArray => match cursor.int32_length(self.flexible)? {
                Some(count) => {
                    cursor.fits(count, self.string_bytes_min())?;
                    cursor.charge_elements(count)?;
                    for _ in 0..count {
                        let length = cursor
                            .string_length(self.flexible)?
                            .ok_or_else(|| cursor.refuse(Violation::Null))?;
                        cursor.take(length)?;
                    }
                }
                None => null_allowed(cursor)?,
            },
            Kind::StructArray(fields) => match cursor.int32_length(self.flexible)? {
                Some(count) => {
                    cursor.fits(count, self.structure_bytes_min(fields))?;
                    cursor.charge_elements(count)?;
                    for _ in 0..count {
                        self.structure(cursor, fields)?;
                    }
                }
                None => null_allowed(cursor)?,
            },
            Kind::Struct(fields) => {
                // A signed byte precedes a nullable structure, and is negative for null. For a structure that is
                // present, Kafka writes 1, and the codec accepts no other value.
                if nullable {
                    match cursor.byte()? {
                        1 => {}
                        0x80.. => return Ok(()),
                        mark => return Err(cursor.refuse(Violation::PresenceMark { mark })),
                    }
                }
                self.structure(cursor, fields)?;
            }
        }
        Ok(())
    }

    fn string_bytes_min(&self) -> usize {
        if self.flexible { 1 } else { 2 }
    }

    /// The smallest encoded size of a structure in this version. It is at least 1, because a size of 0 would let any
    /// array length pass the check. Each structure in Kafka's arrays has at least one field.
    fn structure_bytes_min(&self, fields: &'static [Field]) -> usize {
        let tagged_fields = usize::from(self.flexible);
        let present = fields
            .iter()
            .filter(|field| field.tag.is_none() && field.exists_in(self.version));
        let sum: usize = present.map(|field| self.value_bytes_min(field)).sum();
        (sum + tagged_fields).max(1)
    }

    fn value_bytes_min(&self, field: &'static Field) -> usize {
        match field.kind {
            Kind::Fixed(length) => length,
            Kind::String => self.string_bytes_min(),
            Kind::Bytes | Kind::FixedArray(_) | Kind::StringArray | Kind::StructArray(_) => {
                if self.flexible {
                    1
                } else {
                    4
                }
            }
            Kind::Struct(_) if field.is_nullable_in(self.version) => 1,
            Kind::Struct(fields) => self.structure_bytes_min(fields),
        }
    }
}
