//! Counts the keys, values and headers that a search can't look into (LISTING-3).
//!
//! Such a record is still tested: its bytes may contain the text, and it matches the negation of a term that fails.

use std::ops::{Add, Sub};

use admin::printable::starts_binary;
use admin::schemas::Framed;
use records::{Record, any_record};

use super::filter::Filter;
use super::term::{Part, Place, Term};
use crate::messages::framing::{plain_shape, without_schema_id};
use crate::messages::json::looks_like_json;

/// What a search needs a key or value to be.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Need {
    #[default]
    Nothing,
    /// Text, or a binary number or UUID.
    Plain,
    Text,
    Json,
}

/// What all terms need together.
#[derive(Debug, Clone, Default)]
pub(super) struct Needs {
    key: Need,
    value: Need,
    headers: Vec<String>,
}

/// The numbers of records whose key, value and named headers aren't what the search needs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Unread(pub(crate) [u64; 3]);

/// What one walk through a batch shows. It is far quicker than decoding the records.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) unread: Unread,
    pub(crate) has_binary: bool,
    /// Whether a record names a schema.
    pub(crate) has_schemas: bool,
}

impl Need {
    #[inline]
    fn is_unmet(self, bytes: &[u8], is_binary: bool) -> bool {
        match self {
            Self::Nothing => false,
            Self::Plain => is_binary && plain_shape(bytes).is_none(),
            Self::Text => is_binary,
            Self::Json => match without_schema_id(bytes).1.trim_ascii() {
                [b'{', b'"', .., b'}'] => false,
                whole @ [.., b'}' | b']'] => !looks_like_json(whole),
                _ => true,
            },
        }
    }
}

impl Needs {
    pub(super) fn of(terms: &[Term]) -> Self {
        let mut needs = Self::default();
        for term in terms {
            // A binary value of 8 or 16 bytes is often no number or UUID, but a short Protobuf.
            let (key, value) = match &term.place {
                // Plain text finds a binary number or UUID only as a whole.
                Place::Anywhere if term.is_digits => (Need::Text, Need::Text),
                Place::Anywhere => (Need::Plain, Need::Text),
                Place::Whole(Part::Key) => (Need::Plain, Need::Nothing),
                Place::Whole(Part::Value) => (Need::Nothing, Need::Text),
                Place::Field(Part::Key, _) => (Need::Json, Need::Nothing),
                Place::Field(Part::Value, _) => (Need::Nothing, Need::Json),
                Place::Header(name) => {
                    needs.headers.extend((!term.text.is_empty()).then(|| name.clone()));
                    continue;
                }
            };
            (needs.key, needs.value) = (needs.key.max(key), needs.value.max(value));
        }
        needs
    }
}

impl Survey {
    /// Returns whether the need is unmet.
    #[inline]
    fn see(&mut self, bytes: Option<&[u8]>, need: Need) -> bool {
        bytes.is_some_and(|bytes| {
            let is_binary = need != Need::Nothing && starts_binary(bytes);
            self.has_binary |= is_binary;
            self.has_schemas |= is_binary && Framed::of(bytes, None).is_some();
            need.is_unmet(bytes, is_binary)
        })
    }
}

impl Filter {
    /// Looks at the start of each key and value among these decompressed bytes of a batch.
    pub(crate) fn survey(&self, payload: &[u8]) -> Survey {
        let (needs, mut survey, mut has_headers) = (&self.needs, Survey::default(), false);
        if self.terms.is_empty() {
            return survey;
        }
        any_record(payload, |record| {
            let unmet = [
                survey.see(record.key, needs.key),
                survey.see(record.value, needs.value),
                needs
                    .headers
                    .iter()
                    .any(|name| survey.see(record.last_header(name), Need::Plain)),
            ];
            survey.unread = survey.unread + Unread(unmet.map(u64::from));
            has_headers |= record.has_headers();
            false
        });
        // One search through the batch is quicker than reading each record's headers.
        survey.has_schemas |= has_headers && memchr::memmem::find(payload, b"_schema_id").is_some();
        survey
    }

    /// As [`Survey::unread`], for one record.
    pub(crate) fn unread_in(&self, record: &Record) -> Unread {
        let is_unmet = |bytes: Option<&[u8]>, need: Need| bytes.is_some_and(|it| need.is_unmet(it, starts_binary(it)));
        let header = |name: &str| {
            record
                .headers
                .iter()
                .filter(|it| it.key == name.as_bytes())
                .last()
                .and_then(|it| it.value)
        };
        let unmet = [
            is_unmet(record.key.as_deref(), self.needs.key),
            is_unmet(record.value.as_deref(), self.needs.value),
            self.needs
                .headers
                .iter()
                .any(|name| is_unmet(header(name).as_deref(), Need::Plain)),
        ];
        Unread(unmet.map(u64::from))
    }

    /// Each count above zero, with its noun, and whether the search needs JSON there.
    pub(crate) fn gaps(&self, unread: Unread) -> Vec<(u64, &'static str, bool)> {
        let places = [
            ("key", self.needs.key),
            ("value", self.needs.value),
            ("header", Need::Plain),
        ];
        let gaps = unread.0.into_iter().zip(places).filter(|(count, _)| *count > 0);
        gaps.map(|(count, (noun, need))| (count, noun, need == Need::Json))
            .collect()
    }
}

impl Unread {
    pub(crate) fn is_empty(self) -> bool {
        self == Self::default()
    }
}

impl Add for Unread {
    type Output = Self;

    #[inline]
    fn add(self, other: Self) -> Self {
        Self(std::array::from_fn(|index| self.0[index] + other.0[index]))
    }
}

impl Sub for Unread {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self(std::array::from_fn(|index| self.0[index] - other.0[index]))
    }
}
