//! The side panel of one record.

use maud::{Markup, html};
use records::TimestampType;

use super::record_part::Parts;
use super::rows::{standing_badge, time};
use crate::command_line::CommandLine;
use crate::messages::read::Stored;
use crate::messages::readable::Readable;
use crate::messages::row::Standing;
use crate::messages::search::{Filter, Part};
use crate::messages::show_as::{HEADERS_AS, KEY_AS, VALUE_AS};
use crate::messages::wish::SEARCH;
use crate::ui::{self, Icon, format};
use crate::url::{self, RECORD, Url};
use crate::visit::Visit;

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
        .registry();
    let title = html! { "Partition " (partition) ", offset " (record.offset.0) };
    let shapes = [KEY_AS, VALUE_AS, HEADERS_AS]
        .into_iter()
        .filter_map(|key| Some((key, visit.url.get(key)?)));
    let page = shapes.fold(url::topic(topic), |page, (key, shape)| page.with(key, shape));
    let link = page.with(RECORD, &place).to_string();
    let parts = Parts {
        url: &visit.url,
        download: &download,
        readable,
        filter: &filter,
    };
    let content = html! {
        div.record {
            (facts(stored))
            (parts.part(Part::Key))
            (parts.headers())
            (parts.part(Part::Value))
            section { div.part-head { h3 { "In a terminal" } } (ui::command(consume)) }
        }
    };
    let source = [("topic", topic), ("source", place.as_str())];
    let buttons = html! {
        (ui::action(visit, "send-again", &source, Icon::Send, "Send again"))
        (ui::copy(Icon::Link, "Copy the link to this record", &link))
    };
    ui::panel(&visit.url, title, buttons, content)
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
