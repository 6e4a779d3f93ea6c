//! A JSON document as a tree whose objects and arrays can be folded.

use std::ops::Range;

use maud::{Markup, html};
use serde::de::IgnoredAny;

use super::paint::Painter;
use crate::messages::json::{DEPTH_MAX, Kind, Token, Tokens};
use crate::ui::format;

/// The most lines of a tree. Hits are shown beyond this limit and the next.
const LINES_MAX: usize = 3_000;
/// The most bytes of names and values in a tree.
const BYTES_MAX: usize = 128 << 10;
/// The most bytes of one name or value.
const TOKEN_BYTES_MAX: usize = 16 << 10;
/// The same, once the tree has its most bytes.
const LATE_TOKEN_BYTES_MAX: usize = 256;
/// An object or array of at most this many bytes is never cut, so a hit keeps its neighbours.
const SMALL_BYTES: usize = 512;
/// Objects and arrays below this depth start folded, unless they have a hit.
const OPEN_DEPTH: usize = 4;
/// So do those with more items than this, except the outermost.
const OPEN_ITEMS: usize = 30;

/// The tree, and whether it has the whole document. `None` if the bytes aren't valid JSON.
pub(super) fn tree(bytes: &[u8], marks: &[Range<usize>]) -> Option<(Markup, bool)> {
    serde_json::from_slice::<IgnoredAny>(bytes).ok()?;
    let mut tree = Tree {
        painter: Painter {
            bytes,
            marks,
            keeps_lines: false,
        },
        tokens: Tokens::new(bytes),
        lines_left: LINES_MAX,
        bytes_left: BYTES_MAX,
        is_whole: true,
    };
    let first = tree.tokens.next()?;
    let markup = tree.item(None, &first, 0);
    Some((html! { div.tree { (markup) } }, tree.is_whole))
}

struct Tree<'a> {
    painter: Painter<'a>,
    tokens: Tokens<'a>,
    lines_left: usize,
    bytes_left: usize,
    is_whole: bool,
}

impl Tree<'_> {
    /// The value that starts with `first`, after its name and before its comma.
    fn item(&mut self, name: Option<&Token>, first: &Token, depth: usize) -> Markup {
        self.lines_left = self.lines_left.saturating_sub(1);
        let label = html! { @if let Some(name) = name { (self.token(name, true)) ": " } };
        if !matches!(first.kind, Kind::Object | Kind::Array) {
            return html! { div { (label) (self.token(first, false)) (self.comma()) } };
        }
        let is_object = first.kind == Kind::Object;
        let (open, close, noun) = if is_object {
            ("{", "}", "field")
        } else {
            ("[", "]", "item")
        };
        let mut items = Vec::new();
        let (mut count, mut skipped) = (0, 0_usize);
        let gap = |skipped: usize| html! { @if skipped > 0 { div { "… " (format::exact(skipped)) " more" } } };
        let is_small = self.end_of(first) - first.span.start <= SMALL_BYTES;
        while let Some(start) = self.tokens.next_item() {
            count += 1;
            // After a name comes a colon.
            let value = if is_object { self.tokens.nth(1) } else { None };
            let (name, value) = value.as_ref().map_or((None, &start), |value| (Some(&start), value));
            let has_room = is_small || (self.lines_left > 0 && self.bytes_left > 0);
            if depth < DEPTH_MAX && (has_room || self.has_hit(start.span.start..self.end_of(value))) {
                items.push(gap(std::mem::take(&mut skipped)));
                items.push(self.item(name, value, depth + 1));
            } else {
                skipped += 1;
                self.is_whole = false;
                self.tokens.skip_value(value);
            }
        }
        if count == 0 {
            return html! { div { (label) (open) (close) (self.comma()) } };
        }
        let has_hit = self.has_hit(first.span.start..self.tokens.position());
        let is_open = has_hit || depth == 0 || (depth < OPEN_DEPTH && count <= OPEN_ITEMS);
        html! {
            details open[is_open] {
                summary {
                    (label) (open)
                    span.folded { " " (count) " " (noun) @if count > 1 { "s" } " " (close) (self.comma()) }
                }
                div.branch {
                    @for item in &items { (item) }
                    (gap(skipped))
                }
                div { (close) (self.comma()) }
            }
        }
    }

    fn token(&mut self, token: &Token, is_name: bool) -> Markup {
        let limit = self.bytes_left.clamp(LATE_TOKEN_BYTES_MAX, TOKEN_BYTES_MAX);
        self.bytes_left = self.bytes_left.saturating_sub(token.span.len().min(limit));
        self.is_whole &= token.span.len() <= limit;
        let paint = |span| self.painter.token(&Token { kind: token.kind, span }, is_name);
        self.painter.abridged(token.span.clone(), limit, paint)
    }

    /// The offset after the value whose first token has just been read.
    fn end_of(&self, first: &Token) -> usize {
        let mut ahead = self.tokens.clone();
        ahead.skip_value(first);
        ahead.position()
    }

    fn has_hit(&self, span: Range<usize>) -> bool {
        self.painter.marks.iter().any(|mark| span.contains(&mark.start))
    }

    fn comma(&self) -> &'static str {
        let follows = self.painter.bytes[self.tokens.position()..].trim_ascii_start();
        if follows.starts_with(b",") { "," } else { "" }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without_tags(markup: &Markup) -> String {
        let pieces = markup
            .0
            .split('<')
            .map(|piece| piece.split_once('>').map_or("", |(_, text)| text));
        pieces.collect::<String>().replace("&quot;", "'")
    }

    #[test]
    fn numbers_keep_their_digits_and_fields_their_order() {
        let document = br#"{"z":9007199254740993123456,"a":[1.10,1e999],"z":{}}"#;
        let (markup, is_whole) = tree(document, &[]).unwrap();
        assert_eq!(
            without_tags(&markup),
            "{ 3 fields }'z': 9007199254740993123456,'a': [ 2 items ],1.10,1e999],'z': {}}"
        );
        assert!(is_whole);
        assert!(tree(br#"{"a":1"#, &[]).is_none());
    }

    #[test]
    fn depth_and_size_are_bounded() {
        let deep = format!("{}{}", "[".repeat(100_000), "]".repeat(100_000));
        let wide = format!("[{}1]", "1,".repeat(100_000));
        let long = format!("[\"{}\"]", "a".repeat(1_000_000));
        for document in [deep, wide, long] {
            let (markup, is_whole) = tree(document.as_bytes(), &[]).unwrap();
            assert!(!is_whole && markup.0.len() < 150_000, "{}", markup.0.len());
        }
    }

    #[test]
    fn a_hit_is_shown_beyond_the_limits() {
        let (items, text) = ("1,".repeat(10_000), "a".repeat(100_000));
        for (document, near) in [
            (format!(r#"{{"a":[{items}1],"last":"needle"}}"#), "'last': 'needle'"),
            (
                format!(r#"[{items}{{"id":7,"b":"needle"}},2,3]"#),
                "'id': 7,'b': 'needle'},… 2 more",
            ),
            (format!(r#"["{text}needle{text}"]"#), "aaneedleaa"),
        ] {
            let marks = Vec::from_iter(document.find("needle").map(|at| at..at + 6));
            let (markup, is_whole) = tree(document.as_bytes(), &marks).unwrap();
            assert!(
                markup.0.contains("<mark>needle</mark>") && without_tags(&markup).contains(near),
                "{near}"
            );
            assert!(!is_whole && markup.0.len() < 150_000);
        }
    }
}
