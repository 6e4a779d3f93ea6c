//! What the list keeps of a record. It is a small copy, so a row doesn't keep its Fetch response in memory.

use std::ops::Range;

use bytes::Bytes;
use schema::framing::SchemaId;

use super::framing::{Format, guess, plain_value};
use super::json::{Kind, Tokens};
use super::readable::{Label, Readable};
use super::search::{Filter, Part};
use super::show_as::Shape;

/// The most bytes that a row has of a value.
const VALUE_BYTES: usize = 1024;
/// The most bytes that a row has of a key, or of a header's name or value.
pub(super) const KEY_BYTES: usize = 96;
/// The bytes that fit into the column of the value. If the first hit ends later, the excerpt starts near that hit.
const VISIBLE_BYTES: usize = 72;
/// The bytes before the hit in such an excerpt.
const LEAD_BYTES: usize = 32;

/// What has become of a record's transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    /// The transaction is committed, or there is none.
    Committed,
    Aborted,
    /// The record is transactional, and above the last stable offset. Brokers don't report the outcome there.
    Undecided,
}

/// One line of the list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Row {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) timestamp: i64,
    pub(super) standing: Standing,
    /// The error says why a whole batch can't be decoded.
    pub(super) content: Result<Content, String>,
    /// The columns that the user has added.
    pub(super) cells: Vec<Option<Excerpt>>,
    /// In a download, the record's line instead of the content, if the file has room for it.
    pub(super) line: Option<Bytes>,
}

/// The key and value of a row. `None` is null.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Content {
    pub(super) key: Option<Excerpt>,
    pub(super) value: Option<Excerpt>,
    /// The name and value of the first header that the search has matched.
    pub(super) header: Option<(Excerpt, Excerpt)>,
}

/// A piece of a key, value or header.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Excerpt {
    pub(super) bytes: Vec<u8>,
    pub(super) format: Format,
    pub(super) schema_id: Option<SchemaId>,
    /// The hits of the search in `bytes`.
    pub(super) marks: Vec<Range<usize>>,
    pub(super) has_more_before: bool,
    pub(super) has_more_after: bool,
    /// The size of the whole.
    pub(super) size: usize,
}

impl Content {
    /// Copies the start of the record, or the part that the search has matched.
    pub(super) fn of(readable: &Readable, filter: &Filter) -> Self {
        let record = &readable.record;
        let excerpt = |part: Part, limit| {
            let bytes = part.of(record)?;
            Some(Excerpt::near_hit(bytes, &filter.marks(part, bytes), limit).labelled(readable.label(part)))
        };
        let header = record.headers.iter().find(|header| filter.matches_header(header));
        Self {
            key: excerpt(Part::Key, KEY_BYTES),
            value: excerpt(Part::Value, VALUE_BYTES),
            header: header.map(|header| {
                let value = header.value.as_deref().unwrap_or_default();
                let value = Excerpt::near_hit(value, &filter.header_marks(&header), KEY_BYTES);
                (Excerpt::leading(&header.key, &[], KEY_BYTES), value)
            }),
        }
    }
}

impl Excerpt {
    /// The first `limit` bytes.
    pub(super) fn leading(whole: &[u8], marks: &[Range<usize>], limit: usize) -> Self {
        Self::around(whole, marks, None, limit)
    }

    /// Takes the id and the size from the stored bytes, if the excerpt is of their JSON.
    pub(super) fn labelled(mut self, label: Option<&Label>) -> Self {
        if let Some(label) = label {
            (self.schema_id, self.size) = (label.id.or(self.schema_id), label.size);
            if label.shape == Some(Shape::Text) {
                self.format = Format::Text;
            }
        }
        self
    }

    /// The number or UUID that the bytes most likely are, if the excerpt has all of them.
    pub(super) fn plain_value(&self) -> Option<(Shape, String)> {
        plain_value(&self.bytes).filter(|_| self.schema_id.is_none() && self.bytes.len() == self.size)
    }

    fn near_hit(whole: &[u8], marks: &[Range<usize>], limit: usize) -> Self {
        let hidden = marks.first().filter(|mark| mark.end > VISIBLE_BYTES);
        Self::around(whole, marks, hidden.map(|mark| mark.start), limit)
    }

    fn around(whole: &[u8], marks: &[Range<usize>], hit: Option<usize>, limit: usize) -> Self {
        let (schema_id, mut format, content) = guess(whole);
        let framing = whole.len() - content.len();
        let hit = hit.unwrap_or(0).saturating_sub(framing);
        let mut start = letter_start(content, hit.saturating_sub(LEAD_BYTES));
        if format == Format::Json && start > 0 {
            // The colours are right only from the start of a token on. The start of a field reads best.
            let tokens = Tokens::new(content).skip_while(|token| token.span.start < start);
            let near = Vec::from_iter(tokens.take_while(|token| token.span.start <= hit));
            let after_comma = near.windows(2).find(|pair| pair[0].kind == Kind::Comma);
            match after_comma.map(|pair| &pair[1]).or(near.first()) {
                Some(token) => start = token.span.start,
                None => format = Format::Text,
            }
        }
        let end = letter_start(content, start.saturating_add(limit)).max(start);
        let moved = |at: usize| at.saturating_sub(framing).clamp(start, end) - start;
        let marks = marks.iter().map(|mark| moved(mark.start)..moved(mark.end));
        Self {
            bytes: content[start..end].to_vec(),
            format,
            schema_id: schema_id.map(|id| SchemaId::Number(id.cast_signed())),
            marks: marks.filter(|mark| !mark.is_empty()).collect(),
            has_more_before: start > 0,
            has_more_after: end < content.len(),
            size: whole.len(),
        }
    }
}

/// The start of the UTF-8 character that has the byte `at`, or the end of the bytes.
pub(super) fn letter_start(bytes: &[u8], at: usize) -> usize {
    let at = at.min(bytes.len());
    let starts_letter = |index: &usize| bytes.get(*index).is_none_or(|byte| byte & 0xc0 != 0x80);
    (at.saturating_sub(3)..=at).rfind(starts_letter).unwrap_or(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excerpt(value: &str, search: &str) -> Excerpt {
        let marks = Filter::parse(search).unwrap().marks(Part::Value, value.as_bytes());
        Excerpt::near_hit(value.as_bytes(), &marks, VALUE_BYTES)
    }

    #[test]
    fn an_excerpt_ends_between_two_letters() {
        let cut = excerpt(&"注".repeat(1000), "");
        assert_eq!(str::from_utf8(&cut.bytes), Ok("注".repeat(341).as_str()));
        assert_eq!((cut.has_more_before, cut.has_more_after, cut.size), (false, true, 3000));
    }

    #[test]
    fn a_late_hit_moves_the_excerpt() {
        let padding = "x".repeat(5000);
        let field = excerpt(&format!(r#"{{"pad":"{padding}","id":77,"b":77}}"#), "value.id=77");
        assert_eq!(
            (field.bytes.as_slice(), field.format),
            (&br#""id":77,"b":77}"#[..], Format::Json)
        );
        assert_eq!((field.marks.len(), field.marks[0].clone()), (1, 5..7));
        let within = excerpt(&format!(r#"{{"pad":"{padding}Needle"}}"#), "needle need");
        assert_eq!(&within.bytes[within.marks[0].clone()], b"Needle");
        assert_eq!((within.format, within.has_more_before), (Format::Text, true));
    }
}
