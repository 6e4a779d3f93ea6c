//! JSON as a sequence of tokens. No tree is built, so numbers keep their digits, and fields keep their order.
//!
//! The tokens of any bytes can be read: a row has only the start of its value, and a search can't afford a validation.

use std::borrow::Cow;
use std::ops::Range;

/// The deepest nesting that is searched or folded. It bounds the recursion.
pub(super) const DEPTH_MAX: usize = 32;

/// The kind of a [`Token`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// `{`
    Object,
    /// `[`
    Array,
    /// `}` or `]`
    End,
    Colon,
    Comma,
    /// A string with its quotes.
    Text,
    Number,
    /// `true`, `false`, `null`, or bytes that aren't JSON.
    Word,
}

/// A token and its place in the document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Token {
    pub(super) kind: Kind,
    pub(super) span: Range<usize>,
}

/// The tokens of a document, without the white space.
#[derive(Debug, Clone)]
pub(super) struct Tokens<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> Tokens<'a> {
    /// Starts at the first byte.
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0 }
    }

    /// The offset after the last token that was read.
    pub(super) fn position(&self) -> usize {
        self.at
    }

    /// Whether the last token that was read is the name of a field.
    pub(super) fn is_after_name(&self) -> bool {
        self.bytes[self.at..].trim_ascii_start().starts_with(b":")
    }

    /// Reads to the end of the value that starts with `first`.
    pub(super) fn skip_value(&mut self, first: &Token) {
        let mut depth = usize::from(matches!(first.kind, Kind::Object | Kind::Array));
        // A search skips most of each record, so this looks at bytes and builds no tokens.
        let mut at = self.at;
        while depth > 0
            && let Some(byte) = self.bytes.get(at)
        {
            at += 1;
            match byte {
                b'"' => at = string_end(self.bytes, at),
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                _ => {}
            }
        }
        self.at = at;
    }

    /// The content of a string, or the letters of any other token.
    fn content(&self, token: &Token) -> Cow<'a, [u8]> {
        let written = &self.bytes[token.span.clone()];
        match written {
            [b'"', inner @ .., b'"'] if !inner.contains(&b'\\') => Cow::Borrowed(inner),
            [b'"', ..] => Cow::Owned(
                serde_json::from_slice::<String>(written)
                    .unwrap_or_default()
                    .into_bytes(),
            ),
            _ => Cow::Borrowed(written),
        }
    }

    fn find_in(&mut self, value: Token, path: &[u8], depth: usize, test: &impl Fn(&[u8]) -> bool) -> Option<Token> {
        match value.kind {
            Kind::Object if depth < DEPTH_MAX && !path.is_empty() => self.find_in_object(path, depth + 1, test),
            Kind::Object if path.is_empty() => {
                self.skip_value(&value);
                let span = value.span.start..self.at;
                test(&self.bytes[span.clone()]).then_some(Token { kind: value.kind, span })
            }
            Kind::Array if depth < DEPTH_MAX => self.find_in_array(path, depth + 1, test),
            Kind::Text | Kind::Number | Kind::Word if path.is_empty() => test(&self.content(&value)).then_some(value),
            _ => {
                self.skip_value(&value);
                None
            }
        }
    }

    fn find_in_object(&mut self, path: &[u8], depth: usize, test: &impl Fn(&[u8]) -> bool) -> Option<Token> {
        loop {
            self.skip_byte(b',');
            let name = self.next_item()?;
            if !self.skip_byte(b':') {
                self.next()?;
            }
            let value = self.next()?;
            match self.after_name(path, &name) {
                Some(rest) => {
                    if let Some(found) = self.find_in(value, rest, depth, test) {
                        return Some(found);
                    }
                }
                None => self.skip_value(&value),
            }
        }
    }

    /// As [`after_step`]. The first letter rules out most names, without a look for escapes.
    #[inline]
    fn after_name<'p>(&self, path: &'p [u8], name: &Token) -> Option<&'p [u8]> {
        match &self.bytes[name.span.clone()] {
            [b'"', first, ..] if !matches!(first, b'"' | b'\\') && path.first() != Some(first) => None,
            _ => after_step(path, &self.content(name)),
        }
    }

    /// Passes the next byte if it is `expected`. Half of all tokens are separators, and this is quicker than reading them.
    fn skip_byte(&mut self, expected: u8) -> bool {
        let is_there = self.bytes.get(self.at) == Some(&expected);
        if is_there {
            self.at += 1;
        }
        is_there
    }

    fn find_in_array(&mut self, path: &[u8], depth: usize, test: &impl Fn(&[u8]) -> bool) -> Option<Token> {
        let step = path.split(|byte| *byte == b'.').next().unwrap_or_default();
        let wanted = str::from_utf8(step).ok().and_then(|step| step.parse::<usize>().ok());
        let rest = wanted.and_then(|_| after_step(path, step)).unwrap_or(path);
        let mut index = 0;
        loop {
            let item = self.next_item()?;
            if wanted.is_some_and(|wanted| wanted != index) {
                self.skip_value(&item);
            } else if let Some(found) = self.find_in(item, rest, depth, test) {
                return Some(found);
            }
            index += 1;
        }
    }

    /// The first token of the next item or field. `None` at the end of the array or object.
    pub(super) fn next_item(&mut self) -> Option<Token> {
        let token = self.find(|token| token.kind != Kind::Comma)?;
        (token.kind != Kind::End).then_some(token)
    }
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    /// Always inlined, so that each step of a search has its own branch on the kind, which is then predictable.
    #[inline(always)]
    fn next(&mut self) -> Option<Token> {
        while self.bytes.get(self.at)?.is_ascii_whitespace() {
            self.at += 1;
        }
        let start = self.at;
        self.at += 1;
        let kind = match self.bytes[start] {
            b'{' => Kind::Object,
            b'[' => Kind::Array,
            b'}' | b']' => Kind::End,
            b':' => Kind::Colon,
            b',' => Kind::Comma,
            b'"' => {
                self.at = string_end(self.bytes, self.at);
                Kind::Text
            }
            first => {
                let ends = |byte: &u8| matches!(byte, b',' | b':' | b'}' | b']' | b'"') || byte.is_ascii_whitespace();
                while self.bytes.get(self.at).is_some_and(|byte| !ends(byte)) {
                    self.at += 1;
                }
                let is_number = first == b'-' || first.is_ascii_digit();
                if is_number { Kind::Number } else { Kind::Word }
            }
        };
        let span = start..self.at;
        Some(Token { kind, span })
    }
}

/// The offset after the closing quote of the string whose content starts at `at`.
fn string_end(bytes: &[u8], mut at: usize) -> usize {
    while let Some(rest) = bytes.get(at..)
        && let Some(plain) = first_quote_or_escape(rest)
    {
        if rest[plain] == b'"' {
            return at + plain + 1;
        }
        at += plain + 2;
    }
    bytes.len()
}

/// Looks at eight bytes at a time. Most strings are too short to repay a call of `memchr`.
fn first_quote_or_escape(bytes: &[u8]) -> Option<usize> {
    let repeated = |byte| u64::from_le_bytes([byte; 8]);
    // The lowest bit of the result is in the word's first zero byte.
    let zeros = |word: u64| word.wrapping_sub(repeated(1)) & !word & repeated(0x80);
    let (words, tail) = bytes.as_chunks::<8>();
    for (index, word) in words.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let found = zeros(word ^ repeated(b'"')) | zeros(word ^ repeated(b'\\'));
        if found != 0 {
            return Some(index * 8 + found.trailing_zeros() as usize / 8);
        }
    }
    let in_tail = tail.iter().position(|byte| matches!(byte, b'"' | b'\\'))?;
    Some(words.len() * 8 + in_tail)
}

/// Whether the bytes start as an object or an array does. A log line such as `[INFO] …` doesn't.
pub(super) fn looks_like_json(bytes: &[u8]) -> bool {
    let mut kinds = Tokens::new(bytes).map(|token| token.kind);
    match (kinds.next(), kinds.next()) {
        (Some(Kind::Object), Some(Kind::Text | Kind::End)) => true,
        (Some(Kind::Array), Some(Kind::Object | Kind::Array | Kind::Text | Kind::End)) => true,
        (Some(Kind::Array), Some(Kind::Number | Kind::Word)) => match kinds.next() {
            Some(Kind::End) => kinds.next().is_none(),
            third => third == Some(Kind::Comma),
        },
        _ => false,
    }
}

/// The place of the first value at `path` whose content passes the test. A path has names with dots
/// between them. In an array, a number selects one item, and anything else applies to each item.
pub(super) fn find_field(bytes: &[u8], path: &str, test: impl Fn(&[u8]) -> bool) -> Option<Range<usize>> {
    let mut tokens = Tokens::new(bytes);
    let first = tokens.next()?;
    Some(tokens.find_in(first, path.as_bytes(), 0, &test)?.span)
}

/// The rest of the path, if it starts with this name. The name may have dots of its own, as in `http.status`.
fn after_step<'a>(path: &'a [u8], name: &[u8]) -> Option<&'a [u8]> {
    match path.strip_prefix(name)? {
        [] => Some(&[]),
        [b'.', rest @ ..] => Some(rest),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn has(document: &str, path: &str, wanted: &str) -> bool {
        find_field(document.as_bytes(), path, |found| found == wanted.as_bytes()).is_some()
    }

    #[test]
    fn a_path_leads_through_objects_and_arrays() {
        let order = r#"{"id": 1, "note": "\"id\":7}", "customer": {"id": 7, "n\u00e4me": "J\u00fcrgen"},
            "items": [{"sku": "a"}, {"sku": "b", "tags": ["x", "y"]}], "http.status": 404, "paid": null}"#;
        for (path, wanted) in [
            ("id", "1"),
            ("customer.id", "7"),
            ("customer.näme", "Jürgen"),
            ("items.sku", "b"),
            ("items.1.sku", "b"),
            ("items.tags", "y"),
            ("http.status", "404"),
            ("paid", "null"),
        ] {
            assert!(has(order, path, wanted), "{path}");
        }
        for (path, wanted) in [
            ("id", "7"),
            ("items.0.sku", "b"),
            ("customer", "7"),
            ("sku", "a"),
            ("i", "1"),
        ] {
            assert!(!has(order, path, wanted), "{path}");
        }
    }

    #[test]
    fn any_depth_and_any_cut_can_be_read() {
        assert!(!has(&"[".repeat(1_000_000), "a", "1"));
        let document = br#"{"a":["\\",-1.5e3,true],"b":"\u00e4"}"#;
        for length in 0..=document.len() {
            let cut = &document[..length];
            let read: Vec<u8> = Tokens::new(cut).flat_map(|token| cut[token.span].to_vec()).collect();
            assert_eq!(read, cut);
        }
    }

    #[test]
    fn a_quote_or_an_escape_is_found_at_any_place_among_any_bytes() {
        for other in (0..=u8::MAX).filter(|byte| !matches!(byte, b'"' | b'\\')) {
            let mut bytes = [other; 21];
            assert_eq!(first_quote_or_escape(&bytes), None);
            for place in (0..bytes.len()).rev() {
                bytes[place] = if place % 3 == 1 { b'\\' } else { b'"' };
                assert_eq!(first_quote_or_escape(&bytes), Some(place), "among {other}");
            }
        }
    }

    #[test]
    fn brackets_in_the_strings_of_a_skipped_value_do_not_count() {
        let document = r#"{"a":{"b":"}\"\\","c":["]",{"id":"\\\"{"}],"id":1},"id":2}"#;
        assert!(has(document, "id", "2"));
        assert!(!has(document, "id", "1"));
    }

    #[test]
    fn a_name_may_be_empty_start_with_an_escape_or_stand_between_spaces() {
        let document = r#"{"":{"a":1} , "\u0062" : 2}"#;
        assert!(has(document, ".a", "1"));
        assert!(has(document, "b", "2"));
    }

    #[test]
    fn a_log_line_in_brackets_is_not_json() {
        for json in ["{}", " {\"a\":", "[]", "[1,2", "[1]", "[{", "[null,"] {
            assert!(looks_like_json(json.as_bytes()), "{json}");
        }
        for text in ["", "7", "[INFO] started", "[2026-01-01 12:00] x", "{name}"] {
            assert!(!looks_like_json(text.as_bytes()), "{text}");
        }
    }
}
