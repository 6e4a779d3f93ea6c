//! A page without the shell around it: its head, its body, and the parts that change while it is open.

use maud::{Markup, html};

use super::{Icon, Patch};
use crate::url::Url;

/// An entry of the sidebar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Section {
    Overview,
    Topics,
    Groups,
    Clients,
    Schemas,
    Nodes,
    Transactions,
    Mirrors,
    Access,
    Audit,
}

impl Section {
    /// All sections, in the sidebar's order.
    pub(crate) const ALL: [Self; 10] = [
        Self::Overview,
        Self::Topics,
        Self::Groups,
        Self::Clients,
        Self::Schemas,
        Self::Nodes,
        Self::Transactions,
        Self::Mirrors,
        Self::Access,
        Self::Audit,
    ];

    /// The section's name, path and icon.
    pub(crate) fn entry(self) -> (&'static str, &'static str, Icon) {
        match self {
            Self::Overview => ("Overview", "/", Icon::Overview),
            Self::Topics => ("Topics", "/topics", Icon::Topics),
            Self::Groups => ("Groups", "/groups", Icon::Groups),
            Self::Clients => ("Clients", "/clients", Icon::Clients),
            Self::Schemas => ("Schemas", "/schemas", Icon::Schemas),
            Self::Nodes => ("Nodes", "/nodes", Icon::Nodes),
            Self::Transactions => ("Transactions", "/transactions", Icon::Transactions),
            Self::Mirrors => ("Mirrors", "/mirrors", Icon::Mirrors),
            Self::Access => ("Access", "/access", Icon::Access),
            Self::Audit => ("Audit", "/audit", Icon::Audit),
        }
    }
}

/// What a page function returns. The shell draws the title, and a link to the section on all pages below it.
#[derive(Debug)]
pub(crate) struct Page {
    pub(super) section: Section,
    pub(super) title: String,
    pub(super) beside_title: Markup,
    pub(super) actions: Markup,
    pub(super) body: Markup,
    pub(super) feed: Option<Url>,
    parts: Vec<Patch>,
}

impl Page {
    /// An empty page.
    pub(crate) fn new(section: Section, title: impl Into<String>) -> Self {
        Self {
            section,
            title: title.into(),
            beside_title: html! {},
            actions: html! {},
            body: html! {},
            feed: None,
            parts: Vec::new(),
        }
    }

    /// Marks markup as a part that changes. The result goes into the body. Its wrapper takes no part in the layout.
    ///
    /// Every render of a URL must have the same ids, and parts don't nest. Keep input fields outside of parts.
    pub(crate) fn live(&mut self, id: &str, markup: Markup) -> Markup {
        let wrapped = html! { div.live id=(id) { (markup) } };
        self.parts.push(Patch::replace(id, markup));
        wrapped
    }

    /// Asks for a stream from `messages::feed` with this URL.
    pub(crate) fn feed(&mut self, url: Url) {
        self.feed = Some(url);
    }

    /// Sets the badges that follow the title. They are live.
    pub(crate) fn beside_title(mut self, badges: Markup) -> Self {
        self.beside_title = self.live("beside-title", badges);
        self
    }

    /// Sets the buttons at the right end of the title's line. They are live.
    pub(crate) fn actions(mut self, actions: Markup) -> Self {
        self.actions = self.live("page-actions", actions);
        self
    }

    /// Sets the content. Its children stand below each other, 16 px apart.
    pub(crate) fn body(self, body: Markup) -> Self {
        Self { body, ..self }
    }

    /// The live parts, each as the patch that would replace it.
    pub(crate) fn into_parts(self) -> Vec<Patch> {
        self.parts
    }
}
