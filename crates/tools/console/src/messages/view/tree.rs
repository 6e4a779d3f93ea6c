//! A JSON document as a tree whose objects and arrays can be folded.

use std::ops::Range;

use maud::{Markup, html};
use serde::de::IgnoredAny;

use super::paint::Painter;
use crate::messages::json::{DEPTH_MAX, Kind, Token, Tokens};
use crate::messages::row::letter_start;

/// The most lines of a tree.
const LINES_MAX: usize = 3_000;
/// The most bytes of names and values in a tree.
const BYTES_MAX: usize = 128 << 10;
/// The most bytes of one name or value.
const TOKEN_BYTES_MAX: usize = 16 << 10;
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
        let mut count = 0;
        while let Some(start) = self.tokens.next_item() {
            count += 1;
            // After a name comes a colon.
            let value = if is_object { self.tokens.nth(1) } else { None };
            let (name, value) = value.as_ref().map_or((None, &start), |value| (Some(&start), value));
            if self.lines_left > 0 && self.bytes_left > 0 && depth < DEPTH_MAX {
                items.push(self.item(name, value, depth + 1));
            } else {
                self.is_whole = false;
                self.tokens.skip_value(value);
            }
        }
        if count == 0 {
            return html! { div { (label) (open) (close) (self.comma()) } };
        }
        let span = first.span.start..self.tokens.position();
        let has_hit = self.painter.marks.iter().any(|mark| span.contains(&mark.start));
        let is_open = has_hit || depth == 0 || (depth < OPEN_DEPTH && count <= OPEN_ITEMS);
        html! {
            details open[is_open] {
                summary {
                    (label) (open)
                    span.folded { " " (count) " " (noun) @if count > 1 { "s" } " " (close) (self.comma()) }
                }
                div.branch {
                    @for item in &items { (item) }
                    @if items.len() < count { div { "… " (count - items.len()) " more" } }
                }
                div { (close) (self.comma()) }
            }
        }
    }

    fn token(&mut self, token: &Token, is_name: bool) -> Markup {
        let Range { start, end } = token.span;
        let shown_end = if end - start > TOKEN_BYTES_MAX {
            letter_start(self.painter.bytes, start + TOKEN_BYTES_MAX)
        } else {
            end
        };
        self.bytes_left = self.bytes_left.saturating_sub(shown_end - start);
        self.is_whole &= shown_end == end;
        let shown = Token {
            kind: token.kind,
            span: start..shown_end,
        };
        html! { (self.painter.token(&shown, is_name)) @if shown_end < end { "…" } }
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
}
