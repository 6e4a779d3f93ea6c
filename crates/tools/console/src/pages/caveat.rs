//! The note below a config's value if the cluster caps or ignores it.

use admin::configs::ConfigEntry;
use maud::{Markup, html};

use crate::ui::{self, Tone, format};

/// Empty if the value applies.
pub(super) fn caveat(entry: &ConfigEntry) -> Markup {
    html! {
        @if let Some(reason) = &entry.caveat {
            p.caveat.muted { (ui::badge(Tone::Warning, "Not applied")) " " (format::name(reason)) }
        }
    }
}
