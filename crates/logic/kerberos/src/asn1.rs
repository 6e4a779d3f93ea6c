//! The ASN.1 types of Kerberos, on top of the crate `der`. Reading borrows the input, one level at a time (KRB-3).

use std::time::Duration;

use der::asn1::{AnyRef, GeneralizedTime};
use der::{Decode as _, Encode as _, Tag, TagNumber, Tagged as _};

use crate::MessageError::{self, Malformed};

/// The longest list that is read. Messages have at most 13 fields, and a KDC's lists are as short.
const ITEMS_MAX: usize = 32;
/// The longest realm or component of a name.
const TEXT_BYTES_MAX: usize = 512;

/// A value whose content hasn't been read yet.
#[derive(Clone, Copy)]
pub(crate) struct Value<'a>(AnyRef<'a>);

/// The fields of a sequence, each with a context tag.
pub(crate) struct Fields<'a>(Vec<Value<'a>>);

impl<'a> Value<'a> {
    /// Reads the first value. Decrypted messages may end with padding.
    pub(crate) fn parse(bytes: &'a [u8]) -> Result<Self, MessageError> {
        Ok(Self(AnyRef::from_der_partial(bytes)?.0))
    }

    pub(crate) fn is_application(self, number: u32) -> bool {
        self.0.tag() == application_tag(number)
    }

    pub(crate) fn content(self, tag: Tag) -> Result<&'a [u8], MessageError> {
        let is_expected = self.0.tag() == tag;
        is_expected
            .then_some(self.0.value())
            .ok_or(Malformed("a value has an unexpected type"))
    }

    /// The fields of the message with this application tag.
    pub(crate) fn message(self, number: u32) -> Result<Fields<'a>, MessageError> {
        Self::parse(self.content(application_tag(number))?)?.fields()
    }

    pub(crate) fn fields(self) -> Result<Fields<'a>, MessageError> {
        self.items().map(Fields)
    }

    pub(crate) fn items(self) -> Result<Vec<Self>, MessageError> {
        let (mut rest, mut items) = (self.content(Tag::Sequence)?, Vec::new());
        while !rest.is_empty() {
            if items.len() == ITEMS_MAX {
                return Err(Malformed("a list is too long"));
            }
            let (item, after) = AnyRef::from_der_partial(rest)?;
            items.push(Self(item));
            rest = after;
        }
        Ok(items)
    }

    /// Implementations disagree on whether 32-bit numbers are signed, so only the lowest 32 bits count.
    pub(crate) fn number(self) -> Result<u32, MessageError> {
        Ok(self.0.decode_as::<i64>()? as u32)
    }

    pub(crate) fn bytes(self) -> Result<&'a [u8], MessageError> {
        self.content(Tag::OctetString)
    }

    pub(crate) fn text(self) -> Result<String, MessageError> {
        let text = str::from_utf8(self.content(Tag::GeneralString)?).ok();
        let text = text.filter(|text| text.len() <= TEXT_BYTES_MAX);
        Ok(text.ok_or(Malformed("a name is too long, or isn't UTF-8"))?.to_owned())
    }

    /// Seconds since 1970.
    pub(crate) fn time(self) -> Result<i64, MessageError> {
        let time = self.0.decode_as::<GeneralizedTime>()?;
        Ok(time.to_unix_duration().as_secs().cast_signed())
    }

    pub(crate) fn flags(self) -> Result<u32, MessageError> {
        match self.content(Tag::BitString)? {
            [_unused, a, b, c, d, ..] => Ok(u32::from_be_bytes([*a, *b, *c, *d])),
            _ => Err(Malformed("flags have fewer than 32 bits")),
        }
    }

    pub(crate) fn encoded(self) -> Vec<u8> {
        encode(self.0.tag(), self.0.value())
    }
}

impl<'a> Fields<'a> {
    pub(crate) fn optional(&self, number: u32) -> Result<Option<Value<'a>>, MessageError> {
        let found = self.0.iter().find(|field| field.0.tag() == field_tag(number));
        found.map(|field| Value::parse(field.0.value())).transpose()
    }

    pub(crate) fn get(&self, number: u32) -> Result<Value<'a>, MessageError> {
        self.optional(number)?.ok_or(Malformed("a field is missing"))
    }
}

/// The mask of a flag. Kerberos numbers them from the highest bit.
pub(crate) const fn flag(number: u32) -> u32 {
    1 << (31 - number)
}

pub(crate) fn application_tag(number: u32) -> Tag {
    TagNumber(number).application(true)
}

fn field_tag(number: u32) -> Tag {
    TagNumber(number).context_specific(true)
}

/// Encoding fails only for gigabytes, which no caller has.
pub(crate) fn encode(tag: Tag, content: &[u8]) -> Vec<u8> {
    let encoded = AnyRef::new(tag, content).and_then(|value| value.to_der());
    encoded.unwrap_or_default()
}

pub(crate) fn field(number: u32, value: &[u8]) -> Vec<u8> {
    encode(field_tag(number), value)
}

pub(crate) fn sequence(items: &[Vec<u8>]) -> Vec<u8> {
    encode(Tag::Sequence, &items.concat())
}

pub(crate) fn message(number: u32, fields: &[Vec<u8>]) -> Vec<u8> {
    encode(application_tag(number), &sequence(fields))
}

pub(crate) fn number(value: u32) -> Vec<u8> {
    value.to_der().unwrap_or_default()
}

pub(crate) fn bytes(value: &[u8]) -> Vec<u8> {
    encode(Tag::OctetString, value)
}

pub(crate) fn text(value: &str) -> Vec<u8> {
    encode(Tag::GeneralString, value.as_bytes())
}

/// A time outside the years 1970 to 9999 is left out, so the peer refuses the message.
pub(crate) fn time(seconds: i64) -> Vec<u8> {
    let time = GeneralizedTime::from_unix_duration(Duration::from_secs(seconds.cast_unsigned()));
    time.and_then(|time| time.to_der()).unwrap_or_default()
}

pub(crate) fn flags(value: u32) -> Vec<u8> {
    encode(Tag::BitString, &[&[0], value.to_be_bytes().as_slice()].concat())
}
