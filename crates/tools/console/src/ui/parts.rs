//! Small parts of pages: cards, figures, badges, tabs and the states without content.
//!
//! Classes for layouts: `stack` (below each other), `columns` (side by side while there is room), `row` (in a line
//! that wraps), `toolbar`. For text: `muted`, `mono`, `cut` (one line), `lines` (keeps line feeds), `unseen` (only for
//! screen readers), and the tones. `wide` hides an element on a phone. For links and buttons: `button`, with `primary`,
//! `danger` or `quiet`.

use maud::{Markup, Render, html};

use super::Icon;
use crate::url::Url;

/// The state that a colour stands for. A shape or a word always goes with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tone {
    Plain,
    Accent,
    Good,
    Warning,
    Bad,
}

impl Tone {
    /// The class that sets the colour of text, and the variable `--tone`.
    pub(crate) fn class(self) -> &'static str {
        match self {
            Self::Plain => "plain",
            Self::Accent => "accent",
            Self::Good => "good",
            Self::Warning => "warning",
            Self::Bad => "bad",
        }
    }

    /// The shape that goes with the colour.
    pub(crate) fn icon(self) -> Icon {
        match self {
            Self::Plain | Self::Accent => Icon::Info,
            Self::Good => Icon::Good,
            Self::Warning => Icon::Warning,
            Self::Bad => Icon::Bad,
        }
    }
}

/// A box with a heading: `Card::new("Members").aside(html! { .. }).with(table)`. A table that is its child reaches its edges.
#[derive(Debug, Default)]
pub(crate) struct Card {
    title: Option<String>,
    aside: Option<Markup>,
}

impl Card {
    /// A card with a heading. `Card::default()` has none.
    pub(crate) fn new(title: impl Into<String>) -> Self {
        Self {
            title: Some(title.into()),
            aside: None,
        }
    }

    /// Sets what stands at the right end of the heading: a remark, a legend or buttons.
    pub(crate) fn aside(mut self, aside: impl Render) -> Self {
        self.aside = Some(aside.render());
        self
    }

    /// The card around its content.
    pub(crate) fn with(self, content: impl Render) -> Markup {
        html! {
            section.card {
                @if let Some(title) = &self.title {
                    header { h2 { (title) } @if let Some(aside) = &self.aside { div.aside { (aside) } } }
                }
                (content)
            }
        }
    }
}

/// A large figure with its label: `Stat::new("Stored", format::bytes(n)).remark("on 3 brokers")`.
#[derive(Debug)]
pub(crate) struct Stat {
    label: &'static str,
    value: Markup,
    remark: Option<Markup>,
}

impl Stat {
    /// A figure.
    pub(crate) fn new(label: &'static str, value: impl Render) -> Self {
        Self {
            label,
            value: value.render(),
            remark: None,
        }
    }

    /// Sets the small line below the figure.
    pub(crate) fn remark(mut self, remark: impl Render) -> Self {
        self.remark = Some(remark.render());
        self
    }
}

/// Figures side by side, in a card of their own.
pub(crate) fn stats(figures: impl IntoIterator<Item = Stat>) -> Markup {
    html! {
        dl.stats {
            @for figure in figures {
                div {
                    dt { (figure.label) }
                    dd.figure { (figure.value) }
                    @if let Some(remark) = figure.remark { dd.remark { (remark) } }
                }
            }
        }
    }
}

/// Labels with their values, one pair in each line.
pub(crate) fn facts<L: Render>(pairs: impl IntoIterator<Item = (L, Markup)>) -> Markup {
    html! { dl.facts { @for (label, value) in pairs { dt { (label) } dd { (value) } } } }
}

/// A state in a word or two.
pub(crate) fn badge(tone: Tone, text: impl Render) -> Markup {
    html! { span.badge.(tone.class()) { @if tone >= Tone::Good { (tone.icon()) } (text) } }
}

/// A sentence that stands out.
pub(crate) fn note(tone: Tone, text: impl Render) -> Markup {
    html! { div.note.(tone.class()) { (tone.icon()) div { (text) } } }
}

/// A button that copies `text`. A text that begins with `/` is copied as a link to this console, if `icon` is a link.
pub(crate) fn copy(icon: Icon, label: &str, text: &str) -> Markup {
    html! {
        button.quiet.copy type="button" data-copy=(text) data-is-link[icon == Icon::Link] aria-label=(label) title=(label) {
            (icon) (Icon::Good)
        }
    }
}

/// A command line, with a button that copies it.
pub(crate) fn command(line: impl std::fmt::Display) -> Markup {
    let line = line.to_string();
    // An option stays in one line with its value. A browser would break the line even after its dashes.
    let words: Vec<&str> = line.split_inclusive(' ').collect();
    let phrases = words.chunk_by(|word, next| word.starts_with('-') && !next.starts_with('-'));
    let words = html! {
        @for phrase in phrases.map(<[&str]>::concat) {
            @if phrase.starts_with('-') { span { (phrase) } } @else { (phrase) }
        }
    };
    html! { div.command { code { (words) } (copy(Icon::Copy, "Copy the command", &line)) } }
}

/// The content of a card that has nothing to show. `text` says what will appear here, and may have a [`command`].
pub(crate) fn empty(icon: Icon, title: &str, text: impl Render) -> Markup {
    html! { div.empty { (icon) strong { (title) } (text) } }
}

/// Holds the place of a value that is on its way.
pub(crate) fn loading() -> Markup {
    html! { span.loading { span.unseen { "Loading" } } }
}

/// The tabs of a page, each with its label, its URL and whether it is open.
pub(crate) fn tabs<L: Render>(tabs: impl IntoIterator<Item = (L, Url, bool)>) -> Markup {
    html! {
        nav.tabs aria-label="Tabs" {
            @for (label, url, is_open) in tabs { a href=(url) aria-current=[is_open.then_some("page")] { (label) } }
        }
    }
}
