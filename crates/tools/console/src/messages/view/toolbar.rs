//! The form above a list.

use maud::{Markup, html};

use crate::messages::show_as::{CHOICES, HEADERS_AS, KEY_AS, VALUE_AS};
use crate::messages::wish::{ALL, AT, COLUMNS, FROM, LATE, LIVE, SEARCH, START, UNTIL, WAIT, is_live};
use crate::ui::Icon;
use crate::ui::zone::{self, ZONE};
use crate::url::Url;

/// The values of [`FROM`], with their labels.
const STARTS: [(&str, &str); 4] = [
    ("", "Newest first"),
    ("oldest", "Oldest first"),
    ("offset", "From offset"),
    ("time", "From time"),
];

/// Examples of searches, and what they find.
const EXAMPLES: [(&str, &str); 11] = [
    ("paid", "text in the key, the value or a header"),
    ("\"two words\"", "text with spaces"),
    ("key:42", "a key that contains 42; value: does the same"),
    ("key=42", "exactly this key"),
    ("header.source:web", "a header by its name"),
    ("value.customer.id=7", "a field of JSON, also in arrays"),
    ("value.total>100", "a comparison; also >=, <, <= and !="),
    ("-paid", "not this term; NOT paid does the same"),
    ("(paid OR sent) key:42", "one of two terms, and a third"),
    ("is:tombstone", "a null value"),
    ("partition:0,3", "only these partitions"),
];

/// The search field, the start and the switches. A search is sent with Enter, because it may read a gigabyte.
pub(super) fn toolbar(url: &Url) -> Markup {
    let from = url.get(FROM).unwrap_or_default();
    let is_live = is_live(url);
    let start = if from == "time" {
        time_in(url, START)
    } else {
        url.get(START).map(str::to_owned)
    };
    let newest = [FROM, START, UNTIL, LATE, AT, LIVE, WAIT]
        .iter()
        .fold(url.clone(), |url, key| url.without(key));
    html! {
        form.toolbar role="search" aria-label="Messages" method="get" action=(url.path()) data-filter {
            input type="hidden" name="name" value=[url.get("name")];
            @if is_live { input type="hidden" name=(LIVE) value="1"; }
            div.search data-on-enter {
                (Icon::Search)
                input #message-search type="search" name=(SEARCH) value=[url.get(SEARCH)] aria-label="Search"
                    placeholder="Search: text, key:42, value.customer.id=7" autocomplete="off" spellcheck="false";
                button.quiet type="button" popovertarget="message-syntax" aria-label="How to search"
                    title="How to search" { (Icon::Info) }
            }
            select #message-from name=(FROM) aria-label="Start" {
                @for (value, label) in STARTS { option value=(value) selected[value == from] { (label) } }
            }
            @if matches!(from, "offset" | "time") {
                input #message-start name=(START) value=[start] autocomplete="off" data-on-enter
                    aria-label=(if from == "time" { "Time" } else { "Offset" })
                    placeholder=(if from == "time" { "10m, or 2026-01-31 12:00" } else { "1200, or -100" });
                @if from == "time" { span.muted #message-zone { (zone::label()) } }
            }
            label.check title="Also show the records of aborted and open transactions" {
                input #message-all type="checkbox" name=(ALL) value="1" checked[url.get(ALL).is_some()];
                "Uncommitted"
            }
            button { "Search" }
            @if is_live {
                a.button.primary #message-live href=(newest) { (Icon::Live) "Stop live" }
            } @else {
                a.button #message-live href=(newest.with(LIVE, 1)) { (Icon::Live) "Live" }
            }
            (options(url))
            div #message-syntax popover { (syntax()) }
        }
    }
}

/// The fields that most lists don't need. They are folded away unless one is set.
fn options(url: &Url) -> Markup {
    let is_used = [UNTIL, COLUMNS, KEY_AS, VALUE_AS, HEADERS_AS]
        .iter()
        .any(|key| url.get(key).is_some());
    html! {
        details #message-options open[is_used] {
            summary { "Options: end time, columns, show as" }
            div {
                label {
                    span { "End time (" (zone::label()) ")" }
                    input #message-until name=(UNTIL) value=[time_in(url, UNTIL)] autocomplete="off" data-on-enter
                        placeholder="5m, or 2026-01-31 13:00";
                }
                label {
                    span { "Columns" }
                    input #message-columns name=(COLUMNS) value=[url.get(COLUMNS)] autocomplete="off" spellcheck="false"
                        data-on-enter placeholder="status, customer.id, header.source";
                }
                @for (name, noun) in [(KEY_AS, "keys"), (VALUE_AS, "values"), (HEADERS_AS, "headers")] {
                    @let chosen = url.get(name).unwrap_or_default();
                    label {
                        span { "Show " (noun) " as" }
                        select name=(name) {
                            @for (value, label) in CHOICES { option value=(value) selected[value == chosen] { (label) } }
                        }
                    }
                }
                @if url.get(LATE).and(url.get(UNTIL)).is_some() { input type="hidden" name=(LATE) value="1"; }
            }
        }
    }
}

fn time_in(url: &Url, parameter: &str) -> Option<String> {
    url.get(parameter).map(|text| zone::spelled(text, url.get(ZONE)))
}

/// The language of the search field.
pub(super) fn syntax() -> Markup {
    html! {
        div.syntax {
            dl { @for (example, meaning) in EXAMPLES { dt { code { (example) } } dd { (meaning) } } }
            p.muted {
                "All terms must match, unless OR joins them. " code { ":" } " means contains, in upper or lower case. "
                code { "=" } " means equals."
            }
        }
    }
}
