//! The form above a list.

use maud::{Markup, html};

use crate::messages::wish::{ALL, AT, FROM, LIVE, SEARCH, START, WAIT, is_live};
use crate::ui::Icon;
use crate::url::Url;

/// The values of [`FROM`], with their labels.
const STARTS: [(&str, &str); 4] = [
    ("", "Newest first"),
    ("oldest", "Oldest first"),
    ("offset", "From offset"),
    ("time", "From time"),
];

/// Examples of searches, and what they find.
const EXAMPLES: [(&str, &str); 7] = [
    ("paid", "text in the key, the value or a header"),
    ("\"two words\"", "text with spaces"),
    ("key:42", "a key that contains 42; value: does the same"),
    ("key=42", "exactly this key"),
    ("header.source:web", "a header by its name"),
    ("value.customer.id=7", "a field of JSON, also in arrays"),
    ("partition:0,3", "only these partitions"),
];

/// The search field, the start and the switches. A search is sent with Enter, because it may read a gigabyte.
pub(super) fn toolbar(url: &Url) -> Markup {
    let from = url.get(FROM).unwrap_or_default();
    let is_live = is_live(url);
    let newest = [FROM, START, AT, LIVE, WAIT]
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
                input #message-start name=(START) value=[url.get(START)] autocomplete="off" data-on-enter
                    aria-label=(if from == "time" { "Time" } else { "Offset" })
                    placeholder=(if from == "time" { "10m, or 2026-01-31 12:00" } else { "1200, or -100" });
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
            div #message-syntax popover { (syntax()) }
        }
    }
}

/// The language of the search field.
pub(super) fn syntax() -> Markup {
    html! {
        div.syntax {
            dl { @for (example, meaning) in EXAMPLES { dt { code { (example) } } dd { (meaning) } } }
            p.muted {
                "All terms must match. " code { ":" } " means contains, with A to Z in upper or lower case. "
                code { "=" } " means equals."
            }
        }
    }
}
