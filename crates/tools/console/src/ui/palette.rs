//! The palette that Ctrl-K opens. `assets/palette.js` fills it with the answers of `/find`.

use maud::{Markup, html};

use super::{Icon, format};
use crate::url::Url;

/// Something that the palette has found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) icon: Icon,
    pub(crate) name: String,
    /// A word such as "Topic".
    pub(crate) kind: &'static str,
    pub(crate) url: Url,
}

/// The answer of `/find`.
pub(crate) fn results(found: &[Found]) -> Markup {
    html! {
        @for entry in found {
            li { a href=(entry.url) { (entry.icon) span.cut { (format::name(&entry.name)) } small { (entry.kind) } } }
        }
        @if found.is_empty() { li.muted { "No topic, group or node has such a name." } }
    }
}

pub(super) fn dialog() -> Markup {
    html! {
        dialog #palette aria-label="Find" closedby="any" {
            label {
                (Icon::Search)
                input type="text" aria-label="Find a topic, group or node" placeholder="Find a topic, group or node"
                    autocomplete="off" spellcheck="false";
            }
            ul {}
        }
    }
}
