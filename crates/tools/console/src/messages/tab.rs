//! The first render of the list. It has the records that can be read at once, and the feed brings the others.

use std::time::Duration;

use maud::{Markup, html};
use tokio::time::{Instant, timeout};

use super::feed::may_pass;
use super::read::Listing;
use super::view::{self, List, Phase};
use super::wish::{SCAN_BYTES, SCAN_TIME, WAIT, Wish};
use crate::problem::Answer;
use crate::ui::Page;
use crate::visit::Visit;

/// How long the first render reads a list. This usually takes a few milliseconds.
const LIST_TIME: Duration = Duration::from_millis(800);
/// How long the first render searches.
const SEARCH_TIME: Duration = Duration::from_millis(150);
/// The interval at which the first render looks whether its page is full.
const LOOK_TIME: Duration = Duration::from_millis(1);

/// The body of a topic's first tab.
pub(crate) async fn tab(visit: &Visit, page: &mut Page) -> Markup {
    // The list has no live parts. Its changes come from the feed.
    if visit.is_update {
        return html! {};
    }
    let wish = match Wish::of(&visit.url) {
        Ok(wish) => wish,
        Err(mistake) => return view::mistake(visit, &mistake),
    };
    let started = Instant::now();
    let answer = if visit.url.get(WAIT).is_some() {
        read(visit, &wish, SCAN_TIME, Phase::Stopped).await
    } else {
        let time = if wish.is_search() { SEARCH_TIME } else { LIST_TIME };
        // Opening has time-outs of its own, which are longer.
        let answer = timeout(time * 2, read(visit, &wish, time, Phase::Reading)).await;
        answer.unwrap_or_else(|_| Ok((Listing::default(), Phase::Reading)))
    };
    if wish.is_live || matches!(answer, Ok((_, Phase::Reading))) || answer.as_ref().is_err_and(may_pass) {
        page.feed(wish.url.clone());
    }
    match answer {
        Ok((listing, phase)) => {
            let list = List {
                visit,
                wish: &wish,
                listing: &listing,
                phase,
                elapsed: started.elapsed(),
            };
            list.card()
        }
        Err(problem) => view::failure(visit, &problem),
    }
}

/// Reads for `time`. The phase is `unfinished` if that isn't enough.
async fn read(visit: &Visit, wish: &Wish, time: Duration, unfinished: Phase) -> Answer<(Listing, Phase)> {
    let _turn = wish.turn(&visit.viewer).await;
    let deadline = Instant::now() + time;
    let mut reader = wish.open(wish.leaders(&visit.viewer).await?).await;
    // The first render doesn't wait for the total, which the feed brings.
    let slice = if unfinished == Phase::Reading { LOOK_TIME } else { time };
    while reader.read(slice, deadline, SCAN_BYTES).await? && Instant::now() < deadline && !reader.has_full_page() {}
    Ok(match unfinished {
        _ if reader.is_finished() => (reader.finish(), Phase::Finished),
        Phase::Reading => (reader.listing(), unfinished),
        _ => (reader.finish(), unfinished),
    })
}
