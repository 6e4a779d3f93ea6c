//! Finds a text in bytes: in any case, and also where JSON has escaped its letters.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

use memchr::memmem::Finder;

/// The most places that one needle marks in one key, value or header.
const MARKS_MAX: usize = 64;
/// A batch is lowered in blocks of this size, so that the copy stays in the processor's first cache.
pub(super) const BLOCK_BYTES: usize = 16 << 10;

/// A text to find.
#[derive(Debug, Clone)]
pub(super) struct Needle {
    /// The text, in lower case if the case is ignored.
    finder: Finder<'static>,
    /// The text's letters, in lower case.
    letters: BTreeSet<char>,
    ignores_case: bool,
    /// The other cases of the text's letters beyond ASCII, each with its lower case, which has as many bytes.
    capitals: Vec<(Finder<'static>, String)>,
}

/// An escape of JSON, such as `\/` or `\u00fc`.
struct Escape {
    place: Range<usize>,
    letter: char,
}

impl Needle {
    pub(super) fn new(text: &str, ignores_case: bool) -> Self {
        let ignores_case = ignores_case && text.bytes().any(|byte| byte.is_ascii_alphabetic() || !byte.is_ascii());
        let (sought, others) = if ignores_case {
            (text.chars().map(lower).collect::<String>(), other_cases(text))
        } else {
            (text.to_owned(), BTreeSet::new())
        };
        let with_lower = |letter: char| (Finder::new(&letter.to_string()).into_owned(), lower(letter).to_string());
        Self {
            finder: Finder::new(&sought).into_owned(),
            letters: text.chars().map(lower).collect(),
            ignores_case,
            capitals: others.into_iter().map(with_lower).collect(),
        }
    }

    pub(super) fn occurs_in(&self, bytes: &[u8]) -> bool {
        self.is_written_in(bytes) || self.unescaped(bytes).is_some_and(|plain| self.is_written_in(&plain))
    }

    /// The places may overlap.
    pub(super) fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let size = self.finder.needle().len();
        let starts = |bytes: &[u8]| Vec::from_iter(self.finder.find_iter(&self.lowered(bytes)).take(MARKS_MAX));
        let mut places = Vec::from_iter(starts(bytes).into_iter().map(|start| start..start + size));
        let (mut escapes, mut saved) = (self.escapes(bytes).peekable(), 0);
        let mut original = |position: usize| {
            while let Some(escape) = escapes.next_if(|it| it.place.start < position + saved) {
                saved += escape.place.len() - escape.letter.len_utf8();
            }
            position + saved
        };
        for start in starts(&self.unescaped(bytes).unwrap_or_default()) {
            places.push(original(start)..original(start + size));
        }
        places
    }

    fn is_written_in(&self, mut bytes: &[u8]) -> bool {
        let has = |block| self.finder.find(&self.lowered(block)).is_some();
        while let Some(block) = bytes.get(..BLOCK_BYTES + self.finder.needle().len()) {
            if has(block) {
                return true;
            }
            bytes = &bytes[BLOCK_BYTES..];
        }
        has(bytes)
    }

    /// The escapes of the text's letters. Each writer of JSON escapes other letters, so no list of spellings would do.
    fn escapes(&self, bytes: &[u8]) -> impl Iterator<Item = Escape> {
        let mut at = 0;
        std::iter::from_fn(move || {
            loop {
                at += memchr::memchr(b'\\', &bytes[at..])?;
                let escape = Escape::at(bytes, at);
                at = escape.as_ref().map_or(at + 1, |it| it.place.end);
                if escape
                    .as_ref()
                    .is_some_and(|it| self.letters.contains(&lower(it.letter)))
                {
                    return escape;
                }
            }
        })
    }

    /// A copy without [`Self::escapes`], if there are any. The others stay, because a length in a batch can look like
    /// a backslash.
    fn unescaped(&self, bytes: &[u8]) -> Option<Vec<u8>> {
        let mut escapes = self.escapes(bytes).peekable();
        escapes.peek()?;
        let (mut plain, mut at) = (Vec::with_capacity(bytes.len()), 0);
        for Escape { place, letter } in escapes {
            plain.extend_from_slice(&bytes[at..place.start]);
            plain.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
            at = place.end;
        }
        plain.extend_from_slice(&bytes[at..]);
        Some(plain)
    }

    /// Every letter keeps its position.
    fn lowered<'a>(&self, bytes: &'a [u8]) -> Cow<'a, [u8]> {
        if !self.ignores_case {
            return Cow::Borrowed(bytes);
        }
        let mut lowered: Vec<u8> = bytes.iter().map(u8::to_ascii_lowercase).collect();
        if !self.capitals.is_empty() && !bytes.is_ascii() {
            for (capital, small) in &self.capitals {
                let mut at = 0;
                while let Some(distance) = capital.find(&lowered[at..]) {
                    at += distance + small.len();
                    lowered[at - small.len()..at].copy_from_slice(small.as_bytes());
                }
            }
        }
        Cow::Owned(lowered)
    }
}

impl Escape {
    fn at(bytes: &[u8], start: usize) -> Option<Self> {
        let unit = |at: usize| {
            let digits = bytes.get(at..at + 6)?.strip_prefix(b"\\u")?;
            u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
        };
        let (letter, size) = match bytes.get(start + 1)? {
            own @ (b'"' | b'\\' | b'/') => (char::from(*own), 2),
            b't' => ('\t', 2),
            _ => {
                let units = [start, start + 6].into_iter().map_while(unit);
                let letter = char::decode_utf16(units).next()?.ok()?;
                (letter, 6 * letter.len_utf16())
            }
        };
        Some(Self {
            place: start..start + size,
            letter,
        })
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
