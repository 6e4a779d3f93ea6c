//! Finds a text in bytes: in any case, and also where JSON has escaped its letters.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use memchr::memmem::{self, Finder};

/// The most places that one needle marks in one key, value or header.
const MARKS_MAX: usize = 64;
/// A batch is lowered in blocks of this size, so that the copy stays in the processor's first cache.
pub(super) const BLOCK_BYTES: usize = 16 << 10;

/// A text to find.
#[derive(Debug, Clone)]
pub(super) struct Needle {
    /// The text, in lower case if the case is ignored. A text beyond ASCII also has the spelling that many writers of
    /// JSON give it.
    spellings: Vec<Finder<'static>>,
    ignores_case: bool,
    /// The other cases of the text's letters beyond ASCII, each with its lower case, which has as many bytes.
    capitals: Vec<(Finder<'static>, String)>,
}

impl Needle {
    pub(super) fn new(text: &str, ignores_case: bool) -> Self {
        let ignores_case = ignores_case && text.bytes().any(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii());
        let (sought, others) = if ignores_case {
            (text.chars().map(lower).collect::<String>(), other_cases(text))
        } else {
            (text.to_owned(), BTreeSet::new())
        };
        let mut capitals = Vec::new();
        for letter in others {
            let (from, to) = (letter.to_string(), lower(letter).to_string());
            capitals.push((Finder::new(&escaped(&from)).into_owned(), escaped(&to)));
            capitals.push((Finder::new(&from).into_owned(), to));
        }
        let mut spellings = vec![sought.clone(), escaped(&sought)];
        spellings.dedup();
        Self {
            spellings: spellings.iter().map(|it| Finder::new(it).into_owned()).collect(),
            ignores_case,
            capitals,
        }
    }

    pub(super) fn occurs_in(&self, mut bytes: &[u8]) -> bool {
        let overlap = self.spellings.last().map_or(0, |longest| longest.needle().len());
        while let Some(block) = bytes.get(..BLOCK_BYTES + overlap) {
            if self.occurs_in_block(block) {
                return true;
            }
            bytes = &bytes[BLOCK_BYTES..];
        }
        self.occurs_in_block(bytes)
    }

    pub(super) fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let lowered = self.lowered(bytes);
        let places = self.spellings.iter().flat_map(|spelling| {
            let starts = spelling.find_iter(&lowered);
            starts.map(|start| start..start + spelling.needle().len())
        });
        places.take(MARKS_MAX).collect()
    }

    fn occurs_in_block(&self, block: &[u8]) -> bool {
        let lowered = self.lowered(block);
        self.spellings.iter().any(|spelling| spelling.find(&lowered).is_some())
    }

    /// Every letter keeps its position.
    fn lowered<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        if !self.ignores_case {
            return Cow::Borrowed(bytes);
        }
        let mut lowered: Vec<u8> = bytes.iter().map(u8::to_ascii_lowercase).collect();
        if !self.capitals.is_empty() {
            let (has_escapes, has_letters) = (memmem::find(bytes, b"\\u").is_some(), !bytes.is_ascii());
            for (capital, small) in &self.capitals {
                let may_occur = if small.is_ascii() { has_escapes } else { has_letters };
                let mut at = 0;
                while may_occur && let Some(distance) = capital.find(&lowered[at..]) {
                    at += distance + small.len();
                    lowered[at - small.len()..at].copy_from_slice(small.as_bytes());
                }
            }
        }
        Cow::Owned(lowered)
    }
}

/// The letters beyond ASCII that must be lowered to find the text. Each costs a pass over the bytes.
pub(super) fn other_cases(text: &str) -> BTreeSet<char> {
    let cases = |letter: char| {
        let final_sigma = if lower(letter) == 'σ' { 'ς' } else { letter };
        [letter, same_size(letter, letter.to_uppercase()), final_sigma]
    };
    let all = text.chars().filter(|letter| !letter.is_ascii()).flat_map(cases);
    all.filter(|letter| lower(*letter) != *letter).collect()
}

/// The way through the capital joins letters with two lower cases, such as σ and ς.
fn lower(letter: char) -> char {
    same_size(letter, same_size(letter, letter.to_uppercase()).to_lowercase())
}

/// The letter's other case, unless that has another size, as for ß and İ.
fn same_size(letter: char, mut other: impl Iterator<Item = char>) -> char {
    match (other.next(), other.next()) {
        (Some(other), None) if other.len_utf8() == letter.len_utf8() => other,
        _ => letter,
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
