//! The changes that a tab's event stream sends. `assets/live.js` applies them.

use maud::Markup;
use serde::Serialize;

/// A change to the children of the element with the id `id`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub(crate) struct Patch {
    op: Operation,
    pub(crate) id: String,
    pub(crate) html: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    keep: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Operation {
    Replace,
    Prepend,
}

impl Patch {
    /// Replaces the children. Focus, selection and open `<details>` stay.
    pub(crate) fn replace(id: &str, children: Markup) -> Self {
        Self {
            op: Operation::Replace,
            id: id.to_owned(),
            html: children.into_string(),
            keep: None,
        }
    }

    /// Adds children at the start, and keeps the first `keep`. The script holds them back while the user has scrolled
    /// down or a side panel is open, and gives the element the attribute `data-held` meanwhile.
    pub(crate) fn prepend(id: &str, children: Markup, keep: usize) -> Self {
        Self {
            op: Operation::Prepend,
            keep: Some(keep),
            ..Self::replace(id, children)
        }
    }

    /// The data of the server-sent event.
    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}
