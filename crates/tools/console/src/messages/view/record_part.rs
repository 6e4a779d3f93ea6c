//! The key, the value and the headers in the side panel.

use std::ops::Range;

use admin::printable::is_hidden;
use maud::{Markup, html};
use records::RecordHeader;
use schema::framing::SchemaId;

use super::paint::Painter;
use super::rows::{excerpt, schema_badge};
use super::tree::tree;
use crate::messages::framing::{Format, guess};
use crate::messages::readable::Readable;
use crate::messages::row::Excerpt;
use crate::messages::search::{Filter, Part};
use crate::messages::show_as::{CHOICES, HEADERS_AS, KEY_AS, Shape, VALUE_AS};
use crate::ui::{self, Icon, Tone, format};
use crate::url::Url;

/// The most bytes of a text, of all long headers together, and of what a button copies.
const TEXT_BYTES_MAX: usize = 128 << 10;
/// The most bytes of a hex dump.
const DUMP_BYTES_MAX: usize = 8 << 10;
/// The most headers. As many again are shown if the search has matched them.
const HEADERS_MAX: usize = 100;
/// The most bytes of a header's name, and of a value that stands beside its name.
const SHORT_BYTES: usize = 256;
const PARTIAL: &str = "This is a part of it. The download has all.";

/// A record in the panel that `url` opens.
pub(super) struct Parts<'a> {
    pub(super) url: &'a Url,
    pub(super) download: &'a Url,
    pub(super) readable: &'a Readable,
    pub(super) filter: &'a Filter,
}

impl Parts<'_> {
    /// The key or the value.
    pub(super) fn part(&self, part: Part) -> Markup {
        let (record, label) = (&self.readable.record, self.readable.label(part));
        let (heading, parameter) = if part == Part::Key {
            ("Key", KEY_AS)
        } else {
            ("Value", VALUE_AS)
        };
        let Some(whole) = part.of(record).filter(|bytes| !bytes.is_empty()) else {
            return html! {
                div.part-head {
                    h3 { (heading) }
                    @if part.of(record).is_some() { span.absent { "empty" } }
                    @else if part == Part::Key { span.absent { "null" } }
                    @else { (ui::badge(Tone::Plain, "tombstone")) span.muted { "The value is null." } }
                }
            };
        };
        let shown = Excerpt::leading(whole, &self.filter.marks(part, whole), usize::MAX).labelled(label);
        let failure = label.and_then(|it| it.failure.as_deref());
        let (guessed, body, is_whole) = body(&shown);
        let decoded = label.filter(|_| failure.is_none());
        let kind = decoded.map_or(guessed, |it| it.shape.map_or("decoded", Shape::name));
        html! {
            section {
                div.part-head {
                    h3 { (heading) }
                    @match shown.schema_id {
                        Some(SchemaId::Number(id)) if failure.is_none() => {
                            a href=(Url::parse("/schema").with("id", id)) { (ui::badge(Tone::Accent, format!("schema {id}"))) }
                        }
                        other => (schema_badge(other)),
                    }
                    span.muted { (kind) ", " (format::bytes(shown.size as u64)) }
                    (buttons(part.name(), &shown, TEXT_BYTES_MAX, &self.download.with("part", part.name())))
                }
                (body)
                @if let Some(reason) = failure { p.muted.lines { "Not decoded: " (format::prose(reason)) } }
                @if !is_whole { p.muted { (PARTIAL) } }
                (self.choices(part.name(), parameter, is_odd(whole)))
            }
        }
    }

    /// The headers, in their order.
    pub(super) fn headers(&self) -> Markup {
        let all = || self.readable.record.headers.iter().enumerate();
        let wanted = all().filter(|(index, header)| *index < HEADERS_MAX || self.filter.matches_header(header));
        let (shown, count) = (Vec::from_iter(wanted.take(2 * HEADERS_MAX)), all().count());
        let has_odd = shown
            .iter()
            .any(|(_, header)| header.value.as_deref().is_some_and(is_odd));
        let mut bytes_left = TEXT_BYTES_MAX;
        html! {
            section {
                div.part-head {
                    h3 { "Headers" }
                    @if count == 0 { span.absent { "none" } }
                    @if count > shown.len() { span.muted { (shown.len()) " of " (format::exact(count)) } }
                }
                @if count > 0 {
                    dl.bytes.headers { @for (index, header) in &shown { (self.header(*index, header, &mut bytes_left)) } }
                    (self.choices("headers", HEADERS_AS, has_odd))
                }
            }
        }
    }

    fn header(&self, index: usize, header: &RecordHeader, bytes_left: &mut usize) -> Markup {
        let name = Excerpt::leading(&header.key, &[], SHORT_BYTES);
        let term = html! { dt.jk { (excerpt(Some(&name))) } };
        let Some(value) = &header.value else {
            return html! { (term) dd { (excerpt(None)) } };
        };
        let shown = Excerpt::leading(value, &self.filter.header_marks(header), usize::MAX);
        let limit = SHORT_BYTES.max(*bytes_left);
        *bytes_left = bytes_left.saturating_sub(value.len());
        let is_plain = value.is_empty() || shown.plain_value().is_some();
        let is_long = !is_plain && (value.len() > SHORT_BYTES || value.contains(&b'\n'));
        let (content, is_whole) = if is_plain {
            (excerpt(Some(&shown)), true)
        } else if shown.format == Format::Binary {
            let end = shown.bytes.len().min(limit).min(DUMP_BYTES_MAX);
            (
                html! { span.jp { (painter(&shown.bytes, &shown.marks).hex(0..end)) } },
                end == shown.bytes.len(),
            )
        } else {
            lines(&shown, limit)
        };
        let noun = format!("header {}", format::name(&String::from_utf8_lossy(&name.bytes)));
        let buttons = buttons(&noun, &shown, limit, &self.download.with("header", index));
        let content = html! { (schema_badge(shown.schema_id)) (content) @if !is_whole { p.muted { (PARTIAL) } } };
        html! {
            (term)
            @if is_long {
                dd { div.muted { (format::bytes(value.len() as u64)) } (buttons) }
                dd.long { div tabindex="0" role="group" aria-label=(noun) { (content) } }
            } @else {
                dd { div { (content) } (buttons) }
            }
        }
    }

    /// The links that overrule the guess. Ordinary text needs none.
    fn choices(&self, noun: &str, parameter: &str, is_odd: bool) -> Markup {
        let chosen = self.url.get(parameter).unwrap_or_default();
        html! {
            @if is_odd || !chosen.is_empty() {
                div.shapes role="group" aria-label={ "Show the " (noun) " as" } {
                    span.muted { "Show as" }
                    @for (value, label) in CHOICES {
                        a href=(self.url.with(parameter, value)) aria-current=[(value == chosen).then_some("true")] { (label) }
                    }
                }
            }
        }
    }
}

fn is_odd(bytes: &[u8]) -> bool {
    guess(bytes).1 == Format::Binary || str::from_utf8(bytes).is_err()
}

/// The button that copies the text, if it has at most `limit` bytes, and the one that downloads the stored bytes.
fn buttons(noun: &str, shown: &Excerpt, limit: usize, download: &Url) -> Markup {
    let plain = shown.plain_value().map(|(_, text)| text);
    // Stack traces from Windows end their lines with CR LF.
    let is_visible = |text: &&str| text.len() <= limit && text.lines().all(|line| !line.contains(is_hidden));
    let text = plain
        .as_deref()
        .or(str::from_utf8(&shown.bytes).ok().filter(is_visible));
    let label = format!("Download the {noun}");
    html! {
        @if let Some(text) = text { (ui::copy(Icon::Copy, &format!("Copy the {noun}"), text)) }
        a.button.quiet href=(download) download aria-label=(label) title=(label) { (Icon::Download) }
    }
}

/// The name of the format, the content, and whether all bytes are shown.
fn body(shown: &Excerpt) -> (&'static str, Markup, bool) {
    let (bytes, marks) = (shown.bytes.as_slice(), shown.marks.as_slice());
    if let Some((shape, _)) = shown.plain_value() {
        let name = if shape == Shape::Uuid {
            "probably a UUID"
        } else {
            "probably a number"
        };
        return (name, html! { div.bytes { (excerpt(Some(shown))) } }, true);
    }
    if shown.format == Format::Json
        && let Some((tree, is_whole)) = tree(bytes, marks)
    {
        return ("JSON", html! { div.bytes { (tree) } }, is_whole);
    }
    if shown.format == Format::Binary {
        let end = bytes.len().min(DUMP_BYTES_MAX);
        let dump = painter(&bytes[..end], marks).dump();
        let dump = html! { div.bytes.dump tabindex="0" role="group" aria-label="Hex" { (dump) } };
        return ("binary", dump, end == bytes.len());
    }
    let (text, is_whole) = lines(shown, TEXT_BYTES_MAX);
    ("text", html! { div.bytes { (text) } }, is_whole)
}

fn lines(shown: &Excerpt, limit: usize) -> (Markup, bool) {
    let (painter, size) = (painter(&shown.bytes, &shown.marks), shown.bytes.len());
    (
        painter.abridged(0..size, limit, |span| painter.text(span)),
        size <= limit,
    )
}

fn painter<'a>(bytes: &'a [u8], marks: &'a [Range<usize>]) -> Painter<'a> {
    Painter {
        bytes,
        marks,
        keeps_lines: true,
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use records::Record;
    use types::{Offset, TimestampMs};

    use super::*;

    fn headers(values: &[&[u8]]) -> String {
        let header = |value: &&[u8]| RecordHeader {
            key: Bytes::from("h"),
            value: Some(Bytes::copy_from_slice(value)),
        };
        let record = Record {
            offset: Offset(0),
            timestamp: TimestampMs(0),
            key: None,
            value: None,
            headers: values.iter().map(header).collect(),
        };
        let parts = Parts {
            url: &Url::parse("/topic"),
            download: &Url::parse("/download"),
            readable: &Readable::of(record, None),
            filter: &Filter::parse("caused").unwrap(),
        };
        parts.headers().into_string()
    }

    #[test]
    fn a_stack_trace_is_whole_and_in_lines() {
        let frames = "\tat shop.Till.charge(Till.java:7)\n".repeat(500);
        let shown = headers(&[
            format!("{frames}Caused by: no card").as_bytes(),
            &4711_i64.to_be_bytes(),
        ]);
        assert!(shown.contains(&format!("{frames}<mark>Caused</mark> by: no card")));
        for expected in ["Copy the header h", "/download?header=1", ">4711<", "headers-as=hex"] {
            assert!(shown.contains(expected), "{expected}");
        }
        assert!(!shown.contains(PARTIAL));
    }

    #[test]
    fn a_hit_is_shown_beyond_the_limits() {
        let long = format!("{}Caused", "a".repeat(1 << 20));
        let mut values = vec![&b"other"[..]; 300];
        values.push(long.as_bytes());
        let shown = headers(&values);
        assert!(shown.contains("<mark>Caused</mark>") && shown.contains(PARTIAL) && shown.contains("101 of 301"));
        assert!(shown.len() < 400_000, "{}", shown.len());
    }
}
