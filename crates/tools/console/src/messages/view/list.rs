//! The card of a list: the toolbar, a status, the rows, and an end with the next page or the empty state.

use std::time::Duration;

use maud::{Markup, Render as _, html};

use super::rows::rows;
use super::status::{live_status, notes, progress};
use super::toolbar::{syntax, toolbar};
use crate::command_line::CommandLine;
use crate::messages::columns::Column;
use crate::messages::export::{FORMAT, ROWS_MAX, bytes_max};
use crate::messages::read::{Listing, Start};
use crate::messages::wish::{AT, COLUMNS, Mistake, WAIT, Wish};
use crate::problem::Problem;
use crate::ui::{self, Icon, Tone, format};
use crate::url::Url;
use crate::visit::Visit;

/// The id of the element above the rows.
pub(crate) const STATUS: &str = "message-status";
/// The id of the element that has the rows.
pub(crate) const ROWS: &str = "message-rows";
/// The id of the element below the rows.
pub(crate) const END: &str = "message-end";

/// How far the reading of a list is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Other searches are running.
    Waiting,
    Reading,
    /// The limit of time or bytes is reached.
    Stopped,
    /// The page is full and needs no count, or nothing is left.
    Finished,
}

/// A list at one moment.
#[derive(Debug)]
pub(in crate::messages) struct List<'a> {
    pub(crate) visit: &'a Visit,
    pub(crate) wish: &'a Wish,
    pub(crate) listing: &'a Listing,
    pub(crate) phase: Phase,
    pub(crate) elapsed: Duration,
}

impl List<'_> {
    /// The whole card.
    pub(crate) fn card(&self) -> Markup {
        card(self.visit, &self.status(), &self.rows(), &self.end())
    }

    /// The children of [`ROWS`].
    pub(crate) fn rows(&self) -> Markup {
        rows(self.wish, &self.listing.rows)
    }

    /// The children of [`STATUS`].
    pub(crate) fn status(&self) -> Markup {
        if self.wish.is_live {
            return live_status(self.wish, self.listing, 0);
        }
        html! {
            @if self.wish.is_search() || self.phase == Phase::Stopped { (progress(self)) }
            (notes(self.wish, self.listing))
        }
    }

    /// The children of [`END`].
    pub(crate) fn end(&self) -> Markup {
        let url = &self.wish.url;
        let is_counting = self.listing.page_end.is_some();
        let is_running = matches!(self.phase, Phase::Waiting | Phase::Reading);
        if is_running && !is_counting {
            return html! {
                div.awaited {
                    @for _ in 0..3 { (ui::loading()) }
                    noscript { a.button href=(url.with(WAIT, 1)) { "Wait for the records" } }
                }
            };
        }
        let next = self.wish.next(self.listing).filter(|_| !self.wish.is_live);
        let is_later_page = url.get(AT).is_some();
        let (first, further) = match self.wish.start {
            Start::Newest => ("Newest", "Older"),
            _ => ("First page", "Newer"),
        };
        let is_stopped = self.is_paused();
        html! {
            // The script doesn't ask for the feed of a complete list again.
            @if !self.wish.is_live && !is_running { span hidden data-complete {} }
            @if self.listing.rows.is_empty() { (self.empty()) }
            @if !self.wish.is_live && !self.listing.rows.is_empty() { (downloads(url, bytes_max(&self.visit.viewer.share.memory))) }
            @if next.is_some() || is_later_page {
                nav.pages aria-label="Pages of messages" {
                    @if is_later_page { a.button href=(url.without(AT)) data-top { (Icon::Left) (first) } }
                    @if let Some(next) = next {
                        a.button.primary[is_stopped] href=(next) rel="next" data-top {
                            @if is_stopped { "Continue" } @else { (further) }
                            (Icon::Right)
                        }
                    }
                }
            }
        }
    }

    /// Whether a limit has stopped the search before its page was full.
    pub(super) fn is_paused(&self) -> bool {
        self.phase == Phase::Stopped && self.listing.page_end.is_none()
    }

    fn empty(&self) -> Markup {
        let wish = self.wish;
        let is_partial = !self.listing.troubles.is_empty() || !self.listing.held_back.is_empty();
        let (title, text) = match wish.start {
            _ if wish.is_live && wish.is_search() => ("No hit yet", "New records that match will appear here."),
            _ if self.phase == Phase::Stopped => ("Nothing so far", "Continue to read on from here."),
            _ if is_partial => (
                "Nothing to show",
                "Some records can't be read now. The reason is above.",
            ),
            _ if !self.listing.unchecked.is_empty() => (
                "Nothing in what was read",
                "Late records may be in the offsets that weren't read. Their number is above.",
            ),
            _ if !self.listing.unread.is_empty() => (
                "No hit in what could be read",
                "The search couldn't look into some records. Their number is above.",
            ),
            _ if wish.url.get(AT).is_some() => ("Nothing further", "The pages before this one have it all."),
            _ if wish.rules.filter.is_search() => (
                "No record matches",
                "The line above says how the search was understood.",
            ),
            _ if wish.is_search() => ("No records in this time range", "Try an earlier start or a later end."),
            _ if wish.until().is_some() => ("No records up to this time", "Try a later end."),
            Start::Offset(_) | Start::Time(_) => ("No records from here on", "Try an earlier start."),
            Start::Newest | Start::Oldest => return self.without_records(),
        };
        ui::empty(Icon::Search, title, html! { p { (text) } })
    }

    fn without_records(&self) -> Markup {
        let produce = CommandLine::new(&self.visit.viewer, ["produce"]).name(&self.wish.topic);
        let has_offsets = self
            .listing
            .progress
            .iter()
            .any(|lane| lane.position > 0 || lane.done > 0);
        let text = html! {
            p {
                @if has_offsets { "Earlier records have been deleted, or weren't committed. " }
                @if self.wish.is_live { "New records will appear here." }
                @else { "Live shows new ones as they arrive." }
            }
            (ui::command(produce.name("hello")))
        };
        ui::empty(Icon::Inbox, "No records", text)
    }
}

fn downloads(page: &Url, bytes_max: usize) -> Markup {
    let file = page.without(AT).at("/download");
    html! {
        div.downloads {
            a.button href=(file.with(FORMAT, "jsonl")) { (Icon::Download) "JSON lines" }
            a.button href=(file.with(FORMAT, "csv")) { (Icon::Download) "CSV" }
            span.muted {
                "All pages, up to " (format::plural(ROWS_MAX, "record")) " or " (bytes_max.div_ceil(1_000_000)) " MB. "
                "The file's name says if it is incomplete."
            }
        }
    }
}

/// The card for a search or a start that can't be understood.
pub(in crate::messages) fn mistake(visit: &Visit, mistake: &Mistake) -> Markup {
    let alert = |text| html! { div role="alert" { (ui::note(Tone::Warning, format::name(text))) } };
    let (status, end) = match mistake {
        Mistake::Search(text) => (alert(text), syntax()),
        Mistake::Start(text) => (alert(text), html! {}),
        Mistake::NoStart(title, text) => (html! {}, ui::empty(Icon::Info, title, html! { p { (text) } })),
    };
    card(visit, &status, &html! {}, &end)
}

/// The card for a topic that can't be read.
pub(crate) fn failure(visit: &Visit, problem: &Problem) -> Markup {
    card(visit, &problem.render(), &html! {}, &html! {})
}

fn card(visit: &Visit, status: &Markup, rows: &Markup, end: &Markup) -> Markup {
    let columns = Column::parse_all(visit.url.get(COLUMNS).unwrap_or_default()).unwrap_or_default();
    html! {
        section.card.messages {
            (toolbar(&visit.url.page()))
            div id=(STATUS) { (status) }
            div.sideways[!columns.is_empty()] {
                table {
                    thead {
                        tr {
                            th.when scope="col" { "Time" }
                            th.partition scope="col" { "Partition" }
                            th.offset scope="col" { "Offset" }
                            th.key scope="col" { "Key" }
                            @for column in &columns { th.added scope="col" { (format::name(&column.name)) } }
                            th.value scope="col" { "Value" }
                            th.size scope="col" { "Size" }
                        }
                    }
                    tbody id=(ROWS) { (rows) }
                }
            }
            div id=(END) { (end) }
        }
    }
}
