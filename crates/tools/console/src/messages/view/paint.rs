//! Turns the bytes of a record into text, with colours for JSON and marks for hits. Any bytes stay text: control
//! characters and broken UTF-8 become visible escapes.

use std::ops::Range;

use admin::printable::{is_hidden, printable};
use maud::{Markup, html};

use crate::messages::framing::Format;
use crate::messages::json::{Kind, Token, Tokens};
use crate::messages::row::{Excerpt, letter_start};

/// A row has colours and marks in this many bytes. No screen shows more, and each colour costs an element.
const PAINTED_BYTES: usize = 192;
/// The bytes that a row shows in hex.
const HEX_BYTES: usize = 64;
/// The bytes before a hit in a text that is too long to be shown. Twice as many follow its start.
const NEAR_BYTES: usize = 80;
/// The bytes in one line of a hex dump.
const LINE_BYTES: usize = 16;

/// Bytes with the hits of a search.
#[derive(Debug, Clone, Copy)]
pub(super) struct Painter<'a> {
    pub(super) bytes: &'a [u8],
    /// In ascending order, without overlaps.
    pub(super) marks: &'a [Range<usize>],
    /// Whether line feeds and tabs stay as they are.
    pub(super) keeps_lines: bool,
}

impl Painter<'_> {
    /// The bytes in `span` as text.
    pub(super) fn text(&self, span: Range<usize>) -> Markup {
        self.marked(span, |piece| self.letters(piece))
    }

    /// The first `limit` bytes of the span, and the surroundings of each later hit.
    pub(super) fn abridged(&self, span: Range<usize>, limit: usize, paint: impl Fn(Range<usize>) -> Markup) -> Markup {
        let cut = |at: usize| {
            if at < span.end {
                letter_start(self.bytes, at).max(span.start)
            } else {
                span.end
            }
        };
        let mut shown = span.start..cut(span.start + limit);
        let mut earlier = Vec::new();
        for mark in self.marks.iter().filter(|mark| span.contains(&mark.start)) {
            let near = cut(mark.start.saturating_sub(NEAR_BYTES))..cut(mark.start + 2 * NEAR_BYTES);
            if near.start > shown.end {
                earlier.push(std::mem::replace(&mut shown, near));
            } else {
                shown.end = shown.end.max(near.end);
            }
        }
        let is_cut = shown.end < span.end;
        html! { @for piece in earlier { (paint(piece)) span.escape { " … " } } (paint(shown)) @if is_cut { "…" } }
    }

    fn marked(&self, span: Range<usize>, paint: impl Fn(&[u8]) -> Markup) -> Markup {
        html! {
            @for (piece, is_marked) in self.pieces(span) {
                @if is_marked { mark { (paint(piece)) } } @else { (paint(piece)) }
            }
        }
    }

    /// A token of JSON in its colour.
    pub(super) fn token(&self, token: &Token, is_name: bool) -> Markup {
        let class = match token.kind {
            Kind::Text if is_name => "jk",
            Kind::Text => "js",
            Kind::Number => "jn",
            Kind::Word => "jw",
            Kind::Object | Kind::Array | Kind::End | Kind::Colon | Kind::Comma => return self.text(token.span.clone()),
        };
        html! { span class=(class) { (self.marked(token.span.clone(), |piece| self.letters(&unescaped(piece)))) } }
    }

    /// Lines with the position, sixteen bytes in hex, and the same bytes as ASCII.
    pub(super) fn dump(&self) -> Markup {
        let ascii = |byte: &u8| {
            if (b' '..=b'~').contains(byte) {
                char::from(*byte)
            } else {
                '·'
            }
        };
        html! {
            @for (start, line) in (0..).step_by(LINE_BYTES).zip(self.bytes.chunks(LINE_BYTES)) {
                span.jp { (format!("{start:04x}  ")) }
                (self.hex(start..start + line.len()))
                ("   ".repeat(LINE_BYTES - line.len())) " "
                span.jp { (line.iter().map(ascii).collect::<String>()) } "\n"
            }
        }
    }

    /// The bytes in `span` in hex.
    pub(super) fn hex(&self, span: Range<usize>) -> Markup {
        let digits = |piece: &[u8]| Vec::from_iter(piece.iter().map(|byte| format!("{byte:02x}"))).join(" ");
        html! {
            @for (piece, is_marked) in self.pieces(span) {
                @if is_marked { mark { (digits(piece)) } } @else { (digits(piece)) }
                " "
            }
        }
    }

    /// The span, divided where marks start and end.
    fn pieces(&self, span: Range<usize>) -> Vec<(&[u8], bool)> {
        let mut pieces = Vec::new();
        let mut at = span.start;
        for mark in self
            .marks
            .iter()
            .filter(|mark| mark.start < span.end && mark.end > span.start)
        {
            let marked = mark.start.max(at)..mark.end.min(span.end);
            pieces.push((&self.bytes[at..marked.start], false));
            at = marked.end;
            pieces.push((&self.bytes[marked], true));
        }
        pieces.push((&self.bytes[at..span.end], false));
        pieces.retain(|(piece, _)| !piece.is_empty());
        pieces
    }

    fn letters(&self, bytes: &[u8]) -> Markup {
        html! {
            @for (run, is_escape) in runs(bytes, self.keeps_lines) {
                @if is_escape { span.escape { (run) } } @else { (run) }
            }
        }
    }
}

/// The excerpt as one line.
pub(super) fn line(excerpt: &Excerpt) -> Markup {
    if let Some((shape, text)) = excerpt.plain_value() {
        return html! {
            span.jn title={ (excerpt.size) " bytes, taken for a " (shape.name()) } {
                @if excerpt.marks.is_empty() { (text) } @else { mark { (text) } }
            }
        };
    }
    let bytes = excerpt.bytes.as_slice();
    let painter = Painter {
        bytes,
        marks: &excerpt.marks,
        keeps_lines: false,
    };
    let (painted, end) = match excerpt.format {
        Format::Json => json_line(painter),
        Format::Text => {
            let end = letter_start(bytes, PAINTED_BYTES);
            (painter.text(0..end), end)
        }
        Format::Binary => (painter.hex(0..bytes.len().min(HEX_BYTES)), bytes.len()),
    };
    let rest = if excerpt.format == Format::Json {
        unescaped(&bytes[end..])
    } else {
        bytes[end..].to_vec()
    };
    let is_cut = excerpt.has_more_after || (excerpt.format == Format::Binary && bytes.len() > HEX_BYTES);
    html! {
        @if excerpt.has_more_before { span.jp { "…" } }
        @match excerpt.format {
            Format::Text => (painted),
            Format::Json | Format::Binary => span.jp { (painted) },
        }
        @for (run, _) in runs(&rest, false) { (run) }
        @if is_cut { span.jp { "…" } }
    }
}

/// The first tokens without the white space between them, and the offset after them.
fn json_line(painter: Painter<'_>) -> (Markup, usize) {
    let mut tokens = Tokens::new(painter.bytes);
    let mut painted = Vec::new();
    let mut painted_bytes = 0;
    while painted_bytes < PAINTED_BYTES {
        let Some(token) = tokens.next() else {
            break;
        };
        painted_bytes += token.span.len();
        painted.push(painter.token(&token, tokens.is_after_name()));
    }
    (html! { @for token in painted { (token) } }, tokens.position())
}

/// JSON with `ü` for `\u00fc`. Escapes of ASCII stay, so the text remains the same JSON.
fn unescaped(mut json: &[u8]) -> Vec<u8> {
    let unit = |escape: &[u8; 6]| u16::from_str_radix(str::from_utf8(escape.strip_prefix(b"\\u")?).ok()?, 16).ok();
    let mut plain = Vec::with_capacity(json.len());
    while let Some(&first) = json.first() {
        let units = json.as_chunks::<6>().0.iter().map_while(unit);
        let read = match char::decode_utf16(units).next() {
            Some(Ok(letter)) if !letter.is_ascii() => {
                plain.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
                6 * letter.len_utf16()
            }
            _ => {
                let length = if first == b'\\' { json.len().min(2) } else { 1 };
                plain.extend_from_slice(&json[..length]);
                length
            }
        };
        json = &json[read..];
    }
    plain
}

/// The bytes as alternating runs of ordinary text and of escapes.
fn runs(bytes: &[u8], keeps_lines: bool) -> Vec<(String, bool)> {
    let mut runs: Vec<(String, bool)> = Vec::new();
    let mut add = |text: &str, is_escape: bool| match runs.last_mut() {
        Some((run, was_escape)) if *was_escape == is_escape => run.push_str(text),
        _ => runs.push((text.to_owned(), is_escape)),
    };
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            let mut buffer = [0; 4];
            let text = letter.encode_utf8(&mut buffer);
            if is_hidden(letter) || (!keeps_lines && letter.is_control()) {
                add(&printable(text), true);
            } else {
                add(text, false);
            }
        }
        for byte in chunk.invalid() {
            add(&format!("\\x{byte:02x}"), true);
        }
    }
    runs
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::search::{Filter, Part};

    fn painted(value: &[u8], search: &str) -> String {
        let marks = Filter::parse(search).unwrap().marks(Part::Value, value);
        line(&Excerpt::leading(value, &marks, 1024)).into_string()
    }

    #[test]
    fn markup_and_odd_bytes_stay_text() {
        assert_eq!(
            painted("<script>a\n\u{1b}\u{202e}b".as_bytes(), ""),
            r#"&lt;script&gt;a<span class="escape">\n\u001b\u202e</span>b"#
        );
        assert_eq!(
            painted(b"broken \xff\xc3", ""),
            r#"broken <span class="escape">\xff\xc3</span>"#
        );
        let long = painted(format!("{}<b>\u{7}", "a".repeat(300)).as_bytes(), "");
        assert!(long.ends_with(r"a&lt;b&gt;\u0007"), "{long}");
    }

    #[test]
    fn a_mark_crosses_the_colours_of_json() {
        assert_eq!(
            painted(b"{\n \"a\":12}", "a\":1").replace("&quot;", "'"),
            "<span class=\"jp\">{<span class=\"jk\">'<mark>a'</mark></span><mark>:</mark>\
             <span class=\"jn\"><mark>1</mark>2</span>}</span>"
        );
    }

    #[test]
    fn binary_is_hex_without_its_schema_id() {
        assert_eq!(
            painted(b"\0\0\0\0\x07\x02hi\xff", "hi"),
            "<span class=\"jp\">02 <mark>68 69</mark> ff </span>"
        );
    }

    #[test]
    fn json_shows_the_letters_that_its_writer_has_escaped() {
        let shown = painted(br#"["\u0418\u0432 \ud83e\udd80 \\u0418 \u003c \ud83e \u202e"]"#, "");
        let expected = r#"Ив 🦀 \\u0418 \u003c \ud83e <span class="escape">\u202e</span>"#;
        assert!(shown.contains(expected), "{shown}");
        assert_eq!(painted(br"no JSON \u0418", ""), r"no JSON \u0418");
    }
}
