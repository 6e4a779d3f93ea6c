//! Decides whether a record matches a search, and where.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use memchr::memmem::{self, Finder};
use records::{Record, RecordHeader};

use crate::messages::framing::without_schema_id;
use crate::messages::json::find_field;

/// The most places that one term marks in one key, value or header.
const MARKS_MAX: usize = 64;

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
pub(super) enum Place {
    /// In the key, the value, and the values of all headers.
    Anywhere,
    Whole(Part),
    /// In the JSON field with this path.
    Field(Part, String),
    /// In the headers with this name.
    Header(String),
}

/// One condition of a search.
#[derive(Debug, Clone)]
pub(super) struct Term {
    pub(super) place: Place,
    pub(super) text: String,
    /// Whether the place must equal the text. Otherwise it must contain the text, in any case of the ASCII letters.
    pub(super) is_exact: bool,
    /// The text, in lower case unless it is exact. A text beyond ASCII also has the spelling that many writers of JSON
    /// give it.
    spellings: Vec<Finder<'static>>,
    ignores_case: bool,
}

/// A search. A record must match all its terms.
#[derive(Debug, Clone, Default)]
pub(crate) struct Filter {
    pub(super) terms: Vec<Term>,
    /// The partitions to read. Empty means all.
    pub(crate) partitions: BTreeSet<i32>,
}

impl Filter {
    /// Whether the content of records matters.
    pub(crate) fn is_search(&self) -> bool {
        !self.terms.is_empty()
    }

    /// Those of the topic's partitions that are to be read.
    pub(crate) fn among(&self, mut partitions: Vec<i32>) -> Vec<i32> {
        partitions.retain(|partition| self.partitions.is_empty() || self.partitions.contains(partition));
        partitions
    }

    /// Whether a record among these decompressed bytes of a batch can match. This is far quicker than decoding them.
    pub(crate) fn may_match(&self, payload: &[u8]) -> bool {
        self.terms.iter().all(|term| term.may_occur_in(payload))
    }

    /// Whether the record matches all terms.
    pub(crate) fn matches(&self, record: &Record) -> bool {
        self.terms.iter().all(|term| term.matches(record))
    }

    /// The places in a key or value that terms have matched, in ascending order and without overlaps.
    pub(crate) fn marks(&self, part: Part, bytes: &[u8]) -> Vec<Range<usize>> {
        joined(self.terms.iter().flat_map(|term| match &term.place {
            Place::Field(wanted, path) if *wanted == part => Vec::from_iter(term.field(bytes, path)),
            Place::Whole(wanted) if *wanted == part => term.places(bytes),
            Place::Anywhere => term.places(bytes),
            Place::Field(..) | Place::Whole(_) | Place::Header(_) => Vec::new(),
        }))
    }

    /// As [`Filter::marks`], for the value of a header.
    pub(crate) fn header_marks(&self, header: &RecordHeader) -> Vec<Range<usize>> {
        let terms = self.terms.iter().filter(|term| term.looks_at(header));
        joined(terms.flat_map(|term| term.places(header.value.as_deref().unwrap_or_default())))
    }

    /// Whether a term matches this header.
    pub(crate) fn matches_header(&self, header: &RecordHeader) -> bool {
        self.terms.iter().any(|term| term.matches_header(header))
    }
}

impl Term {
    pub(super) fn new(place: Place, text: String, is_exact: bool) -> Self {
        let sought = if is_exact {
            text.clone()
        } else {
            text.to_ascii_lowercase()
        };
        let mut spellings = vec![sought.clone(), escaped(&sought)];
        spellings.dedup();
        Self {
            spellings: spellings.iter().map(|it| Finder::new(it).into_owned()).collect(),
            ignores_case: !is_exact && text.bytes().any(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii()),
            place,
            text,
            is_exact,
        }
    }

    fn matches(&self, record: &Record) -> bool {
        let in_part = |part: Part| part.of(record).is_some_and(|bytes| self.accepts(bytes));
        let in_headers = || record.headers.iter().any(|header| self.matches_header(&header));
        match &self.place {
            Place::Anywhere => in_part(Part::Value) || in_part(Part::Key) || in_headers(),
            Place::Whole(part) => in_part(*part),
            Place::Field(part, path) => part.of(record).is_some_and(|bytes| self.field(bytes, path).is_some()),
            Place::Header(_) => in_headers(),
        }
    }

    fn looks_at(&self, header: &RecordHeader) -> bool {
        self.place == Place::Anywhere || matches!(&self.place, Place::Header(name) if header.key == name.as_bytes())
    }

    fn matches_header(&self, header: &RecordHeader) -> bool {
        self.looks_at(header) && self.accepts(header.value.as_deref().unwrap_or_default())
    }

    fn accepts(&self, bytes: &[u8]) -> bool {
        if self.is_exact {
            bytes == self.text.as_bytes()
        } else {
            self.occurs_in(bytes)
        }
    }

    fn occurs_in(&self, bytes: &[u8]) -> bool {
        let lowered = self.lowered(bytes);
        self.spellings.iter().any(|spelling| spelling.find(&lowered).is_some())
    }

    fn may_occur_in(&self, bytes: &[u8]) -> bool {
        // JSON may write any letter as `\u0041`, and some letters with a shorter escape.
        let has_short_escape = |byte: u8| matches!(byte, b'"' | b'\\' | b'/') || byte.is_ascii_control();
        let may_be_escaped = || self.text.bytes().any(has_short_escape) || memmem::find(bytes, b"\\u").is_some();
        self.occurs_in(bytes) || (matches!(self.place, Place::Field(..)) && may_be_escaped())
    }

    fn field(&self, bytes: &[u8], path: &str) -> Option<Range<usize>> {
        if !self.may_occur_in(bytes) {
            return None;
        }
        let (_, document) = without_schema_id(bytes);
        let start = bytes.len() - document.len();
        let found = find_field(document, path, |content| self.accepts(content))?;
        Some(start + found.start..start + found.end)
    }

    fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        if self.text.is_empty() || (self.is_exact && !self.accepts(bytes)) {
            return Vec::new();
        }
        let lowered = self.lowered(bytes);
        let places = self.spellings.iter().flat_map(|spelling| {
            let starts = spelling.find_iter(&lowered);
            starts.map(|start| start..start + spelling.needle().len())
        });
        places.take(MARKS_MAX).collect()
    }

    fn lowered<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        if self.ignores_case {
            Cow::Owned(bytes.to_ascii_lowercase())
        } else {
            Cow::Borrowed(bytes)
        }
    }
}

/// The text with `\u00fc` for `ü`, as Python's `json.dumps` writes it.
fn escaped(text: &str) -> String {
    let unit = |unit| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii() => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    text.encode_utf16().map(unit).collect()
}

fn joined(marks: impl Iterator<Item = Range<usize>>) -> Vec<Range<usize>> {
    let mut marks: Vec<_> = marks.collect();
    marks.sort_by_key(|mark| mark.start);
    marks.dedup_by(|later, earlier| {
        let overlaps = later.start <= earlier.end;
        if overlaps {
            earlier.end = earlier.end.max(later.end);
        }
        overlaps
    });
    marks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exact_text_keeps_its_case_in_every_spelling() {
        let filter = Filter::parse("value.city=Zürich").unwrap();
        for (written, hits) in [("Zürich", 1), (r"Z\u00FCrich", 1), (r"\u005aürich", 1), ("zürich", 0)] {
            let value = format!(r#"{{"city":"{written}"}}"#);
            assert_eq!(filter.may_match(value.as_bytes()), hits == 1, "{value}");
            assert_eq!(filter.marks(Part::Value, value.as_bytes()).len(), hits, "{value}");
        }
    }

    #[test]
    fn a_text_is_also_found_where_json_has_escaped_it() {
        for (search, written) in [
            ("müller", "Müller"),
            ("müller", r"M\u00fcller"),
            ("value:ü", r"\u00FC"),
            ("🦀", r"\ud83e\udd80"),
        ] {
            let (filter, value) = (Filter::parse(search).unwrap(), format!(r#"{{"name":"{written}"}}"#));
            assert!(filter.may_match(value.as_bytes()), "{value}");
            let marks = filter.marks(Part::Value, value.as_bytes());
            assert_eq!(Vec::from_iter(marks.into_iter().map(|mark| &value[mark])), [written]);
        }
        assert!(!Filter::parse("müller").unwrap().may_match(br"M\u00f6ller"));
    }
}
