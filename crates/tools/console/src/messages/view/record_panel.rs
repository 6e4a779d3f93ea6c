//! The side panel of one record.

use admin::printable::is_hidden;
use maud::{Markup, html};
use records::{Record, TimestampType};
use schema::framing::SchemaId;

use super::paint::Painter;
use super::rows::{excerpt, schema_badge, standing_badge, time};
use super::tree::tree;
use crate::command_line::CommandLine;
use crate::messages::framing::Format;
use crate::messages::read::Stored;
use crate::messages::readable::Readable;
use crate::messages::row::{Excerpt, Standing, letter_start};
use crate::messages::search::{Filter, Part};
use crate::messages::wish::SEARCH;
use crate::ui::{self, Icon, Tone, format};
use crate::url::{self, RECORD, Url};
use crate::visit::Visit;

/// The most bytes of a text, and of what a button copies.
const TEXT_BYTES_MAX: usize = 128 << 10;
/// The most bytes of a hex dump.
const DUMP_BYTES_MAX: usize = 8 << 10;
/// The most headers, and the most bytes of each.
const HEADERS_MAX: usize = 100;
const HEADER_BYTES_MAX: usize = 1024;

/// The panel, with the hits of the page's search marked.
pub(crate) fn record_panel(visit: &Visit, stored: &Stored, readable: &Readable) -> Markup {
    let Stored { partition, record, .. } = stored;
    let topic = visit.url.get("name").unwrap_or_default();
    let filter = Filter::parse(visit.url.get(SEARCH).unwrap_or_default()).unwrap_or_default();
    let place = format!("{partition}-{}", record.offset.0);
    let download = Url::parse("/download").with("name", topic).with(RECORD, &place);
    let isolation = (stored.standing != Standing::Committed || stored.is_held_back).then_some("read_uncommitted");
    let consume = CommandLine::new(&visit.viewer, ["consume"])
        .name(topic)
        .option("--partition", partition)
        .option("--offset", record.offset.0)
        .option("--max-messages", 1)
        .options("--isolation-level", isolation)
        .registry(&visit.viewer);
    let title = html! { "Partition " (partition) ", offset " (record.offset.0) };
    let link = url::topic(topic).with(RECORD, &place).to_string();
    let content = html! {
        div.record {
            (facts(stored))
            (part(Part::Key, readable, &filter, &download))
            (headers(record, &filter))
            (part(Part::Value, readable, &filter, &download))
            section { div.part-head { h3 { "In a terminal" } } (ui::command(consume)) }
        }
    };
    ui::panel(
        &visit.url,
        title,
        ui::copy(Icon::Link, "Copy the link to this record", &link),
        content,
    )
}

fn facts(stored: &Stored) -> Markup {
    let batch = &stored.batch;
    let setter = match batch.timestamp_type() {
        TimestampType::CreateTime => "set by the producer",
        TimestampType::LogAppendTime => "set by the broker",
    };
    let codec = batch
        .compression()
        .ok()
        .filter(|codec| *codec != records::Compression::None);
    let size = html! {
        (format::plural(batch.record_count, "record")) ", " (format::bytes(batch.size_bytes() as u64))
        @if let Some(codec) = codec { ", " (codec.name()) }
    };
    let mut facts = vec![
        (
            "Time",
            html! { (time(stored.record.timestamp.0)) " " span.muted { (setter) } },
        ),
        ("Batch", size),
    ];
    if batch.has_producer_id() {
        facts.push((
            "Producer",
            html! { "id " (batch.producer_id.0) ", epoch " (batch.producer_epoch.0) },
        ));
    }
    if batch.is_transactional() {
        let outcome = html! {
            (standing_badge(stored.standing))
            @match stored.standing {
                Standing::Committed => "committed",
                Standing::Aborted => {},
                Standing::Undecided => span.muted { " It is open, or an earlier one is." },
            }
        };
        facts.push(("Transaction", outcome));
    }
    ui::facts(facts)
}

fn part(part: Part, readable: &Readable, filter: &Filter, download: &Url) -> Markup {
    let (record, schema) = (&readable.record, readable.label(part));
    let heading = html! { h3 { @if part == Part::Key { "Key" } @else { "Value" } } };
    let Some(whole) = part.of(record).filter(|bytes| !bytes.is_empty()) else {
        return html! {
            div.part-head {
                (heading)
                @if part.of(record).is_some() { span.absent { "empty" } }
                @else if part == Part::Key { span.absent { "null" } }
                @else { (ui::badge(Tone::Plain, "tombstone")) span.muted { "The value is null." } }
            }
        };
    };
    let shown = Excerpt::leading(whole, &filter.marks(part, whole), usize::MAX).labelled(schema);
    let failure = schema.and_then(|it| it.failure.as_deref());
    let (format, body, is_whole) = body(&shown);
    let format = if schema.is_some() && failure.is_none() {
        "decoded"
    } else {
        format
    };
    let is_plain = |text: &&str| text.len() <= TEXT_BYTES_MAX && !text.contains(is_hidden);
    let text = str::from_utf8(&shown.bytes).ok().filter(is_plain);
    let label = format!("Download the {}", part.name());
    html! {
        section {
            div.part-head {
                (heading)
                @match shown.schema_id {
                    Some(SchemaId::Number(id)) if failure.is_none() => {
                        a href=(Url::parse("/schema").with("id", id)) { (ui::badge(Tone::Accent, format!("schema {id}"))) }
                    }
                    other => (schema_badge(other)),
                }
                span.muted { (format) ", " (format::bytes(shown.size as u64)) }
                @if let Some(text) = text { (ui::copy(Icon::Copy, &format!("Copy the {}", part.name()), text)) }
                a.button.quiet href=(download.with("part", part.name())) download aria-label=(label) title=(label) {
                    (Icon::Download)
                }
            }
            (body)
            @if let Some(reason) = failure { p.muted.lines { "Not decoded: " (format::prose(reason)) } }
            @if !is_whole { p.muted { "This is a part of it. The download has all." } }
        }
    }
}

/// The name of the format, the content, and whether all bytes are shown.
fn body(shown: &Excerpt) -> (&'static str, Markup, bool) {
    let (bytes, marks) = (shown.bytes.as_slice(), shown.marks.as_slice());
    if shown.format == Format::Json
        && let Some((tree, is_whole)) = tree(bytes, marks)
    {
        return ("JSON", html! { div.bytes { (tree) } }, is_whole);
    }
    let painter = |end: usize| Painter {
        bytes: &bytes[..end],
        marks,
        keeps_lines: true,
    };
    if shown.format == Format::Binary {
        let end = bytes.len().min(DUMP_BYTES_MAX);
        let dump = html! { div.bytes.dump tabindex="0" role="group" aria-label="Hex" { (painter(end).dump()) } };
        return ("binary", dump, end == bytes.len());
    }
    let end = letter_start(bytes, TEXT_BYTES_MAX);
    (
        "text",
        html! { div.bytes { (painter(end).text(0..end)) } },
        end == bytes.len(),
    )
}

fn headers(record: &Record, filter: &Filter) -> Markup {
    let count = record.headers.iter().count();
    let piece = |bytes: &[u8], marks: &[_]| Excerpt::leading(bytes, marks, HEADER_BYTES_MAX);
    html! {
        section {
            div.part-head {
                h3 { "Headers" }
                @if count == 0 { span.absent { "none" } }
                @if count > HEADERS_MAX { span.muted { "the first " (HEADERS_MAX) " of " (format::exact(count)) } }
            }
            @if count > 0 {
                dl.bytes.headers {
                    @for header in record.headers.iter().take(HEADERS_MAX) {
                        @let value = header.value.as_ref().map(|value| piece(value, &filter.header_marks(&header)));
                        dt.jk { (excerpt(Some(&piece(&header.key, &[])))) }
                        dd { (excerpt(value.as_ref())) }
                    }
                }
            }
        }
    }
}
