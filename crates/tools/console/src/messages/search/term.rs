//! One term of a search: where it looks, and what it accepts there.

use std::cmp::Ordering;
use std::ops::Range;

use memchr::memmem;
use records::{Record, RecordHeader};

use super::needle::Needle;
use crate::messages::framing::{plain_value, stored_forms, without_schema_id};
use crate::messages::json::find_field;

/// The key or the value of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Part {
    Key,
    Value,
}

impl Part {
    /// The word for it in searches and links.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// The bytes of this part. `None` is null.
    pub(crate) fn of(self, record: &Record) -> Option<&bytes::Bytes> {
        match self {
            Self::Key => record.key.as_ref(),
            Self::Value => record.value.as_ref(),
        }
    }
}

/// Where a term looks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Place {
    /// In the key, the value, and the values of all headers.
    Anywhere,
    Whole(Part),
    /// In the JSON field with this path.
    Field(Part, String),
    /// In the headers with this name.
    Header(String),
}

/// How a term compares its place with its text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sign {
    /// In any case of the letters.
    Contains,
    Equals,
    Above,
    AtLeast,
    Below,
    AtMost,
}

/// A number. Whole ones are compared exactly, because ids often have more digits than a double.
#[derive(Debug, Clone, Copy)]
pub(super) struct Number {
    whole: Option<i128>,
    near: f64,
}

impl Number {
    fn parse(text: &str) -> Option<Self> {
        Some(Self {
            near: text.parse::<f64>().ok().filter(|it| it.is_finite())?,
            whole: text.parse().ok(),
        })
    }

    fn compare(self, other: Self) -> Option<Ordering> {
        match self.whole.zip(other.whole) {
            Some((own, other)) => Some(own.cmp(&other)),
            None => self.near.partial_cmp(&other.near),
        }
    }
}

/// A test of one place of a record.
#[derive(Debug, Clone)]
pub(super) struct Term {
    pub(super) place: Place,
    pub(super) sign: Sign,
    pub(super) text: String,
    pub(super) number: Option<Number>,
    /// Whether the text may be part of a number or UUID.
    pub(super) is_digits: bool,
    /// Whether hits lack this term, so that it marks nothing.
    pub(super) is_negated: bool,
    needle: Needle,
    /// The binary numbers or the UUID that are shown as the text.
    stored_forms: Vec<Vec<u8>>,
}

impl Term {
    pub(super) fn new(place: Place, sign: Sign, text: String) -> Self {
        Self {
            needle: Needle::new(&text, sign == Sign::Contains),
            number: Number::parse(&text),
            is_digits: text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-'),
            is_negated: false,
            stored_forms: if matches!(sign, Sign::Contains | Sign::Equals) {
                stored_forms(&text)
            } else {
                Vec::new()
            },
            place,
            sign,
            text,
        }
    }

    pub(super) fn matches(&self, record: &Record) -> bool {
        let in_part = |part: Part| part.of(record).is_some_and(|bytes| self.accepts_shown(bytes));
        let in_headers = || record.headers.iter().any(|header| self.matches_header(&header));
        match &self.place {
            Place::Anywhere => in_part(Part::Value) || in_part(Part::Key) || in_headers(),
            Place::Whole(part) => in_part(*part),
            Place::Field(part, path) => part.of(record).is_some_and(|bytes| self.field(bytes, path).is_some()),
            Place::Header(_) => in_headers(),
        }
    }

    pub(super) fn looks_at(&self, header: &RecordHeader) -> bool {
        self.place == Place::Anywhere || matches!(&self.place, Place::Header(name) if header.key == name.as_bytes())
    }

    pub(super) fn matches_header(&self, header: &RecordHeader) -> bool {
        self.looks_at(header) && self.accepts_shown(header.value.as_deref().unwrap_or_default())
    }

    /// Whether a record among these decompressed bytes of a batch can match.
    pub(super) fn may_match(&self, payload: &[u8], has_binary: bool) -> bool {
        let may_be_shown = match self.place {
            // The shortest form is the end of the others.
            Place::Anywhere => self
                .stored_forms
                .last()
                .is_some_and(|form| memmem::find(payload, form).is_some()),
            Place::Whole(_) | Place::Header(_) => has_binary && self.is_digits,
            Place::Field(..) => false,
        };
        may_be_shown || self.may_occur_in(payload)
    }

    pub(super) fn field(&self, bytes: &[u8], path: &str) -> Option<Range<usize>> {
        if !self.may_occur_in(bytes) {
            return None;
        }
        let (_, document) = without_schema_id(bytes);
        let start = bytes.len() - document.len();
        let found = find_field(document, path, |content| self.accepts(content))?;
        Some(start + found.start..start + found.end)
    }

    pub(super) fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        match self.sign {
            _ if self.text.is_empty() => Vec::new(),
            Sign::Contains if plain_value(bytes).is_none() => self.needle.places(bytes),
            _ => Vec::from_iter(self.accepts_shown(bytes).then_some(0..bytes.len())),
        }
    }

    fn is_comparison(&self) -> bool {
        !matches!(self.sign, Sign::Contains | Sign::Equals)
    }

    /// A binary number or UUID is tested as the list shows it. Plain text finds it only as a whole.
    fn accepts_shown(&self, bytes: &[u8]) -> bool {
        if self.stored_forms.iter().any(|form| form.as_slice() == bytes) {
            return true;
        }
        if self.place != Place::Anywhere
            && (self.is_digits || self.is_comparison())
            && let Some((_, shown)) = plain_value(bytes)
        {
            return self.accepts(shown.as_bytes());
        }
        self.accepts(bytes)
    }

    fn accepts(&self, bytes: &[u8]) -> bool {
        match self.sign {
            Sign::Contains => self.needle.occurs_in(bytes),
            Sign::Equals => bytes == self.text.as_bytes(),
            Sign::Above => self.order_of(bytes).is_some_and(Ordering::is_gt),
            Sign::AtLeast => self.order_of(bytes).is_some_and(Ordering::is_ge),
            Sign::Below => self.order_of(bytes).is_some_and(Ordering::is_lt),
            Sign::AtMost => self.order_of(bytes).is_some_and(Ordering::is_le),
        }
    }

    /// A number is compared only with numbers. JSON's null has no order, so it isn't after every date.
    fn order_of(&self, bytes: &[u8]) -> Option<Ordering> {
        match self.number {
            Some(number) => Number::parse(str::from_utf8(bytes).ok()?.trim())?.compare(number),
            None => (bytes != b"null").then(|| bytes.cmp(self.text.as_bytes())),
        }
    }

    fn may_occur_in(&self, bytes: &[u8]) -> bool {
        // JSON may write any letter as `\u0041`, and some letters with a shorter escape.
        let has_short_escape = |byte: u8| matches!(byte, b'"' | b'\\' | b'/') || byte.is_ascii_control();
        let may_be_escaped = || self.text.bytes().any(has_short_escape) || memmem::find(bytes, b"\\u").is_some();
        self.is_comparison()
            || self.needle.occurs_in(bytes)
            || (matches!(self.place, Place::Field(..)) && may_be_escaped())
    }
}
