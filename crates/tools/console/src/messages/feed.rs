//! The stream of a list: the hits of a search as they are found, and then live.
//!
//! A tab opens its stream again after it was hidden or disconnected. So a feed first replaces all rows.

use std::time::Duration;

use maud::{Render as _, html};
use tokio::time::{Instant, sleep};

use super::live;
use super::read::{Leaders, Listing};
use super::view::{END, List, Phase, ROWS, STATUS};
use super::wish::{SCAN_BYTES, SCAN_TIME, Wish};
use crate::outbox::Outbox;
use crate::problem::{Answer, Problem};
use crate::shares::Work;
use crate::ui::Patch;
use crate::visit::Visit;

/// The time from one report of a search's progress to the next.
const REPORT_TIME: Duration = Duration::from_millis(150);
/// How long a live list searches the past before it turns to the new records.
const PAST_TIME: Duration = Duration::from_secs(1);
/// The pause before a list that has failed starts again.
const RESTART_PAUSE: Duration = Duration::from_secs(1);

/// An open tab with its list.
#[derive(Debug)]
pub(super) struct Feed {
    pub(super) visit: Visit,
    pub(super) wish: Wish,
    patches: Outbox,
}

/// Sends the changes of the list at `visit.url`, until it is complete or the tab has gone.
pub(crate) async fn feed(visit: Visit, patches: Outbox) {
    let Ok(wish) = Wish::of(&visit.url) else {
        return;
    };
    let feed = Feed { visit, wish, patches };
    tokio::select! {
        () = feed.patches.closed() => {}
        () = feed.run() => {}
    }
}

/// Whether a list that has failed is tried again.
pub(super) fn may_pass(problem: &Problem) -> bool {
    matches!(problem, Problem::Unreachable(_) | Problem::Failed(_))
}

impl Feed {
    /// Sends a patch. If the tab has gone, [`feed`] ends.
    pub(super) async fn send(&self, patch: Patch) {
        self.patches.send(patch).await;
    }

    async fn run(&self) {
        loop {
            let result = self.list().await;
            if let Err(problem) = &result {
                self.send(Patch::replace(STATUS, problem.render())).await;
                self.send(Patch::replace(END, html! {})).await;
            }
            if !self.wish.is_live && !result.as_ref().is_err_and(may_pass) {
                return;
            }
            sleep(RESTART_PAUSE).await;
        }
    }

    async fn list(&self) -> Answer<()> {
        let leaders = self.wish.leaders(&self.visit.viewer).await?;
        let listing = self.scan(leaders.clone()).await?;
        if self.wish.is_live {
            live::follow(self, leaders, listing).await?;
        }
        Ok(())
    }

    async fn scan(&self, leaders: Leaders) -> Answer<Listing> {
        if self.wish.is_search() && self.visit.viewer.share.is_full(Work::Search) {
            self.show(&Listing::default(), Phase::Waiting, Instant::now(), false)
                .await;
        }
        let turn = self.wish.turn(&self.visit.viewer).await;
        let mut reader = self.wish.open(leaders).await;
        let started = Instant::now();
        let deadline = started
            + if self.wish.is_live && self.wish.is_search() {
                PAST_TIME
            } else {
                SCAN_TIME
            };
        let mut rows_shown = 0;
        while reader.read(REPORT_TIME, deadline, SCAN_BYTES).await? {
            // A tab that doesn't read its stream must not keep the turn from others.
            if self.patches.has_places(3) {
                let listing = reader.listing();
                self.show(&listing, Phase::Reading, started, listing.rows.len() > rows_shown)
                    .await;
                rows_shown = listing.rows.len();
            }
        }
        drop(turn);
        let phase = if reader.is_finished() {
            Phase::Finished
        } else {
            Phase::Stopped
        };
        let listing = reader.finish();
        self.show(&listing, phase, started, true).await;
        Ok(listing)
    }

    async fn show(&self, listing: &Listing, phase: Phase, started: Instant, has_new_rows: bool) {
        let list = List {
            visit: &self.visit,
            wish: &self.wish,
            listing,
            phase,
            elapsed: started.elapsed(),
        };
        if has_new_rows {
            self.send(Patch::replace(ROWS, list.rows())).await;
        }
        self.send(Patch::replace(STATUS, list.status())).await;
        self.send(Patch::replace(END, list.end())).await;
    }
}
