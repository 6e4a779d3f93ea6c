//! Splits ASN.1 values in BER, and encodes them again in DER. BER may leave lengths open, and cut strings into pieces.

use x509_parser::asn1_rs::{Any, FromBer as _};

use crate::der::{OCTET_STRING, der};

/// The bit of a tag that marks a value which consists of other values.
const CONSTRUCTED: u8 = 0x20;
/// The bits of a tag with its number. If all are set, the number has further bytes, which no store uses.
const NUMBER: u8 = 0x1f;
const BMP_STRING: u8 = 0x1e;
/// The deepest nesting that is read. It bounds the stack. The values of a PKCS12 file are about ten levels deep.
const MAX_DEPTH: usize = 32;

/// One value in BER or DER.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Value<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// The whole value as it was written, with its tag and length.
    pub(crate) raw: &'a [u8],
}

impl<'a> Value<'a> {
    /// The value at the start of `bytes`.
    pub(crate) fn first(bytes: &'a [u8]) -> Option<Self> {
        let tag = *bytes.first().filter(|&tag| tag & NUMBER != NUMBER)?;
        let (rest, any) = Any::from_ber(bytes).ok()?;
        Some(Self {
            tag,
            content: any.data,
            raw: &bytes[..bytes.len() - rest.len()],
        })
    }

    /// The values that follow each other in `bytes`.
    pub(crate) fn all(mut bytes: &'a [u8]) -> Option<Vec<Self>> {
        let mut values = Vec::new();
        while !bytes.is_empty() {
            let value = Self::first(bytes)?;
            bytes = &bytes[value.raw.len()..];
            values.push(value);
        }
        Some(values)
    }

    /// The values that this one consists of.
    pub(crate) fn items(self) -> Option<Vec<Self>> {
        Self::all(self.content).filter(|_| self.tag & CONSTRUCTED != 0)
    }

    /// The bytes of a string, with its pieces joined.
    pub(super) fn octets(self) -> Option<Vec<u8>> {
        self.joined(MAX_DEPTH)
    }

    /// This value with definite lengths and whole strings.
    pub(super) fn to_der(self) -> Option<Vec<u8>> {
        self.encoded(MAX_DEPTH)
    }

    fn joined(self, depth: usize) -> Option<Vec<u8>> {
        if self.tag & CONSTRUCTED == 0 {
            return Some(self.content.to_vec());
        }
        self.concat(depth, Self::joined)
    }

    fn encoded(self, depth: usize) -> Option<Vec<u8>> {
        let primitive = self.tag & !CONSTRUCTED;
        if self.tag == primitive || matches!(primitive, OCTET_STRING | BMP_STRING) {
            return Some(der(primitive, &[&self.joined(depth)?]));
        }
        Some(der(self.tag, &[&self.concat(depth, Self::encoded)?]))
    }

    fn concat(self, depth: usize, convert: fn(Self, usize) -> Option<Vec<u8>>) -> Option<Vec<u8>> {
        let depth = depth.checked_sub(1)?;
        let parts: Option<Vec<_>> = self.items()?.into_iter().map(|item| convert(item, depth)).collect();
        Some(parts?.concat())
    }
}
