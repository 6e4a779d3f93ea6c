//! Distinguished names as Java's `X500Principal.getName()` writes them. ACLs and `super.users` contain this text.

use x509_parser::asn1_rs::{Any, Tag, ToDer as _};
use x509_parser::x509::{AttributeTypeAndValue, RelativeDistinguishedName, X509Name};

/// The name according to RFC 2253: the last component comes first.
pub(crate) fn text(name: &X509Name<'_>) -> String {
    let mut components: Vec<_> = name.iter().map(component).collect();
    components.reverse();
    components.join(",")
}

/// Normalises a name's components, so that comparisons ignore case, repeated spaces and the ASN.1 string type.
pub(crate) fn canonical(name: &X509Name<'_>) -> Vec<String> {
    name.iter()
        .map(|rdn| {
            component(rdn)
                .to_lowercase()
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
        })
        .collect()
}

fn component(rdn: &RelativeDistinguishedName<'_>) -> String {
    rdn.iter().map(attribute).collect::<Vec<_>>().join("+")
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> String {
    let oid = attribute.attr_type().to_id_string();
    let value = attribute.attr_value();
    match (keyword(&oid), string(value)) {
        (Some(keyword), Some(value)) => format!("{keyword}={}", escape(&value)),
        (keyword, _) => {
            let hex: String = value
                .to_der_vec()
                .iter()
                .flatten()
                .map(|byte| format!("{byte:02x}"))
                .collect();
            format!("{}=#{hex}", keyword.unwrap_or(&oid))
        }
    }
}

fn keyword(oid: &str) -> Option<&'static str> {
    Some(match oid {
        "2.5.4.3" => "CN",
        "2.5.4.6" => "C",
        "2.5.4.7" => "L",
        "2.5.4.8" => "ST",
        "2.5.4.9" => "STREET",
        "2.5.4.10" => "O",
        "2.5.4.11" => "OU",
        "0.9.2342.19200300.100.1.1" => "UID",
        "0.9.2342.19200300.100.1.25" => "DC",
        _ => return None,
    })
}

/// Decodes an ASN.1 string. Java 17 reads all types as UTF-8 and replaces invalid bytes, which can give different users
/// the same name. Klamm instead decodes a BMPString as UTF-16, and a T61String as UTF-8 or Latin-1.
pub(crate) fn string(value: &Any<'_>) -> Option<String> {
    let utf8 = || str::from_utf8(value.data).ok().map(str::to_owned);
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::GeneralString => utf8(),
        Tag::T61String => utf8().or_else(|| Some(value.data.iter().copied().map(char::from).collect())),
        Tag::BmpString if let (units, []) = value.data.as_chunks() => {
            char::decode_utf16(units.iter().copied().map(u16::from_be_bytes))
                .map(Result::ok)
                .collect()
        }
        _ => None,
    }
}

fn escape(value: &str) -> String {
    const BLANKS: [char; 2] = [' ', '\r'];
    let inner = value.len() - value.trim_start_matches(BLANKS).len()..value.trim_end_matches(BLANKS).len();
    let mut escaped = String::new();
    for (at, c) in value.char_indices() {
        match c {
            '\0' => escaped.push_str("\\00"),
            _ if ",=+<>#;\"\\".contains(c) || !inner.contains(&at) => escaped.extend(['\\', c]),
            _ => escaped.push(c),
        }
    }
    escaped
}
