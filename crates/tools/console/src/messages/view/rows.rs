//! The rows of a list.

use maud::{Markup, html};
use schema::framing::SchemaId;

use super::paint::line;
use crate::messages::row::{Content, Excerpt, Row, Standing};
use crate::messages::wish::Wish;
use crate::ui::{self, Tone, format};
use crate::url::RECORD;

/// The rows, each with a link to its side panel over the page.
pub(in crate::messages) fn rows(wish: &Wish, rows: &[Row]) -> Markup {
    let page = &wish.url;
    html! {
        @for row in rows {
            @let place = format!("{}-{}", row.partition, row.offset);
            tr id={ "record-" (place) } {
                td.when { (time(row.timestamp)) }
                td.partition { (row.partition) }
                td.offset { a.row-link href=(page.with(RECORD, &place)) { (row.offset) } }
                @match &row.content {
                    Ok(content) => (cells(content, row.standing, &fields(wish, row))),
                    Err(reason) => {
                        td.key {}
                        (fields(wish, row))
                        td.value { (ui::badge(Tone::Bad, "unreadable")) (format::name(reason)) }
                        td.size {}
                    }
                }
            }
        }
    }
}

/// A record's time. Producers may send none.
pub(super) fn time(timestamp: i64) -> Markup {
    format::or_dash((timestamp >= 0).then(|| format::exact_time(timestamp)))
}

/// The label of a record that `read_committed` consumers don't get.
pub(super) fn standing_badge(standing: Standing) -> Markup {
    match standing {
        Standing::Committed => html! {},
        Standing::Aborted => ui::badge(Tone::Bad, "aborted"),
        Standing::Undecided => ui::badge(Tone::Warning, "pending"),
    }
}

/// The label of Confluent's framing. A GUID is cut to its first group.
pub(super) fn schema_badge(schema_id: Option<SchemaId>) -> Markup {
    html! { @if let Some(id) = schema_id { (ui::badge(Tone::Plain, format!("schema {}", id.to_string().split('-').next().unwrap_or_default()))) } }
}

/// An excerpt in one line, or the word for its absence.
pub(super) fn excerpt(excerpt: Option<&Excerpt>) -> Markup {
    html! {
        @match excerpt {
            None => span.absent { "null" },
            Some(excerpt) if excerpt.size == 0 && excerpt.bytes.is_empty() => span.absent { "empty" },
            Some(excerpt) => { (schema_badge(excerpt.schema_id)) (line(excerpt)) }
        }
    }
}

fn fields(wish: &Wish, row: &Row) -> Markup {
    html! {
        @for (index, column) in wish.rules.columns.iter().enumerate() {
            @let cell = row.cells.get(index).and_then(Option::as_ref);
            td.added data-name=(format::name(&column.name)) { (format::or_dash(cell.map(|it| excerpt(Some(it))))) }
        }
    }
}

fn cells(content: &Content, standing: Standing, fields: &Markup) -> Markup {
    html! {
        td.key { (excerpt(content.key.as_ref())) }
        (fields)
        td.value {
            (standing_badge(standing))
            @if let Some((name, value)) = &content.header {
                span.header { (line(name)) ": " (excerpt(Some(value))) }
            }
            @if content.value.is_some() {
                (excerpt(content.value.as_ref()))
            } @else {
                (ui::badge(Tone::Plain, "tombstone"))
            }
        }
        td.size { @if let Some(value) = &content.value { (format::bytes(value.size as u64)) } }
    }
}
