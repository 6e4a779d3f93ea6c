//! Decides whether a record matches a search, and where.

use std::collections::BTreeSet;
use std::ops::Range;

use records::{Record, RecordHeader};

use super::term::{Part, Place, Term};
use super::unread::Needs;

/// How the terms of a search are combined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Condition {
    /// The term with this index.
    Term(usize),
    Tombstone,
    Not(Box<Condition>),
    All(Vec<Condition>),
    Any(Vec<Condition>),
}

/// Every record matches.
impl Default for Condition {
    fn default() -> Self {
        Self::All(Vec::new())
    }
}

impl Condition {
    fn matches(&self, terms: &[Term], record: &Record) -> bool {
        match self {
            Self::Term(index) => terms[*index].matches(record),
            Self::Tombstone => record.value.is_none(),
            Self::Not(inner) => !inner.matches(terms, record),
            Self::All(parts) => parts.iter().all(|part| part.matches(terms, record)),
            Self::Any(parts) => parts.iter().any(|part| part.matches(terms, record)),
        }
    }

    fn may_match(&self, term_may_match: &impl Fn(usize) -> bool) -> bool {
        match self {
            Self::Term(index) => term_may_match(*index),
            Self::Tombstone | Self::Not(_) => true,
            Self::All(parts) => parts.iter().all(|part| part.may_match(term_may_match)),
            Self::Any(parts) => parts.iter().any(|part| part.may_match(term_may_match)),
        }
    }
}

/// A search.
#[derive(Debug, Clone, Default)]
pub(crate) struct Filter {
    pub(super) terms: Vec<Term>,
    pub(super) condition: Condition,
    pub(super) needs: Needs,
    /// The partitions to read. Empty means all.
    pub(crate) partitions: BTreeSet<i32>,
}

impl Filter {
    /// Whether the content of records matters.
    pub(crate) fn is_search(&self) -> bool {
        self.condition != Condition::default()
    }

    /// Those of the topic's partitions that are to be read.
    pub(crate) fn among(&self, mut partitions: Vec<i32>) -> Vec<i32> {
        partitions.retain(|partition| self.partitions.is_empty() || self.partitions.contains(partition));
        partitions
    }

    /// Whether a record among these decompressed bytes of a batch can match. This is far quicker than decoding them.
    pub(crate) fn may_match(&self, payload: &[u8], has_binary: bool) -> bool {
        self.condition
            .may_match(&|index: usize| self.terms[index].may_match(payload, has_binary))
    }

    /// Whether the record is a hit.
    pub(crate) fn matches(&self, record: &Record) -> bool {
        self.condition.matches(&self.terms, record)
    }

    /// The places in a key or value that terms have matched, in ascending order and without overlaps.
    pub(crate) fn marks(&self, part: Part, bytes: &[u8]) -> Vec<Range<usize>> {
        joined(self.marking().flat_map(|term| match &term.place {
            Place::Field(wanted, path) if *wanted == part => Vec::from_iter(term.field(bytes, path)),
            Place::Whole(wanted) if *wanted == part => term.places(bytes),
            Place::Anywhere => term.places(bytes),
            Place::Field(..) | Place::Whole(_) | Place::Header(_) => Vec::new(),
        }))
    }

    /// As [`Filter::marks`], for the value of a header.
    pub(crate) fn header_marks(&self, header: &RecordHeader) -> Vec<Range<usize>> {
        let terms = self.marking().filter(|term| term.looks_at(header));
        joined(terms.flat_map(|term| term.places(header.value.as_deref().unwrap_or_default())))
    }

    /// Whether a term matches this header.
    pub(crate) fn matches_header(&self, header: &RecordHeader) -> bool {
        self.marking().any(|term| term.matches_header(header))
    }

    fn marking(&self) -> impl Iterator<Item = &Term> {
        self.terms.iter().filter(|term| !term.is_negated)
    }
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
            assert_eq!(filter.may_match(value.as_bytes(), false), hits == 1, "{value}");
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
            ("https://shop.example/a", r"https:\/\/shop.example\/a"),
            ("/a?b=1&c=2", r"\/a?b\u003d1\u0026c\u003D2"),
            (r"c:\temp", r"C:\\temp"),
            ("köln/bonn", r"K\u00d6LN/Bonn"),
        ] {
            let (filter, value) = (Filter::parse(search).unwrap(), format!(r#"{{"name":"{written}"}}"#));
            assert!(filter.may_match(value.as_bytes(), false), "{value}");
            let marks = filter.marks(Part::Value, value.as_bytes());
            assert_eq!(Vec::from_iter(marks.into_iter().map(|mark| &value[mark])), [written]);
        }
        assert!(!Filter::parse("müller").unwrap().may_match(br"M\u00f6ller", false));
        assert!(!Filter::parse("a/b").unwrap().may_match(br"a\\/b \u12", false));
        let marks = Filter::parse("a/b").unwrap().marks(Part::Value, br"\/ a\/b a/b \\");
        assert_eq!(marks, [3..7, 8..11]);
    }
}
