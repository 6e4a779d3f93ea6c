//! Encodes ASN.1 values in DER, the binary format of certificates and keys.

pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OBJECT_IDENTIFIER: u8 = 0x06;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const EXPLICIT: u8 = 0xa0;

/// Encodes one DER value.
pub(crate) fn der(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length: Vec<u8> = content
        .len()
        .to_be_bytes()
        .into_iter()
        .skip_while(|&byte| byte == 0)
        .collect();
    match u8::try_from(content.len()) {
        Ok(short @ ..0x80) => [vec![tag, short], content].concat(),
        _ => [vec![tag, 0x80 | length.len() as u8], length, content].concat(),
    }
}
