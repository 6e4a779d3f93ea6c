//! A tab's stream of server-sent events. After each sample it renders the page again, and sends the changed parts.

use std::collections::HashMap;
use std::convert::Infallible;
use std::future::{pending, poll_fn, ready};
use std::hash::{BuildHasher as _, RandomState};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Extension;
use axum::http::StatusCode;
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse as _, Response};
use futures::{StreamExt as _, stream};
use http_server::Purpose;
use tokio::time::{Instant, sleep};

use super::proxy::with_relative_links;
use super::sessions::{Session, Sessions};
use super::visitor::Visitor;
use crate::command_line::VIEWER;
use crate::outbox::Outbox;
use crate::shares::Work;
use crate::ui::{Page, Patch, shell};
use crate::url::Url;
use crate::visit::Visit;
use crate::{messages, pages};

/// The longest silence of a stream. After three times this, the script takes the console for lost.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How soon a stream notices that its session has ended.
const SESSION_CHECK: Duration = Duration::from_millis(500);
/// After rendering, a tab pauses for this multiple of the processor time that it took, so that large pages can't keep a
/// core busy.
const PAUSE_FACTOR: u32 = 5;
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// Starts the stream for `/events?page=URL&feed=URL`. The feed is optional.
pub(super) fn stream(visitor: &Visitor) -> Response {
    let Some(place) = visitor.account.viewer.share.try_take(Work::Stream) else {
        return (StatusCode::SERVICE_UNAVAILABLE, "Too many tabs are open.\n").into_response();
    };
    let visit_of = |key, is_update| {
        visitor.caller.url.get(key).map(|url| Visit {
            url: Url::parse(url),
            is_update,
            ..visitor.visit()
        })
    };
    let (Some(page), feed) = (visit_of("page", true), visit_of("feed", false)) else {
        return StatusCode::BAD_REQUEST.into_response();
    };
    let session = visitor.session.clone().filter(|_| visitor.is_signed_in());
    let site = Arc::clone(&visitor.caller.site);
    let room = site.settings.memory.room(Purpose::Work);
    let (sender, patches) = Outbox::new(&room);
    // A task of its own goes on while the browser doesn't read. It may hold an answer that other tabs wait for.
    let task = tokio::spawn(VIEWER.scope(Arc::clone(&page.viewer), async move {
        let _place = place;
        tokio::select! {
            () = sender.closed() => false,
            () = ended(session, &site.sessions) => true,
            () = Box::pin(update(page, &sender)) => false,
            () = Box::pin(follow(feed, sender.clone())) => false,
        }
    }));
    let events = patches.map(|mut patch: Patch| {
        patch.html = with_relative_links(&patch.html);
        Event::default().data(patch.to_json())
    });
    let last = stream::once(task).filter_map(|has_ended| ready(matches!(has_ended, Ok(true)).then(reload_event)));
    // The comment sends the headers at once, so that the script knows that it is connected.
    let all = stream::once(ready(Event::default().comment("open")))
        .chain(events)
        .chain(last);
    let events = Sse::new(all.map(Ok::<_, Infallible>));
    // A script doesn't see comments.
    let alive = KeepAlive::new().event(Event::default().event("alive").data("{}"));
    (Extension(room), events.keep_alive(alive.interval(SILENCE_MAX))).into_response()
}

/// The stream of a tab without a session. Reloading takes it to the sign-in.
pub(super) fn reload() -> Response {
    Sse::new(stream::once(ready(Ok::<_, Infallible>(reload_event())))).into_response()
}

fn reload_event() -> Event {
    // Browsers drop an event without data.
    Event::default().event("reload").data("{}")
}

/// Keeps the session in use, and returns when it has ended.
async fn ended(session: Option<Arc<Session>>, sessions: &Sessions) {
    let Some(session) = session else {
        return pending().await;
    };
    while session.touch() {
        sleep(SESSION_CHECK).await;
    }
    sessions.expire();
}

/// Runs the page's own stream, if it has one. The other parts stay live after its end.
async fn follow(feed: Option<Visit>, sender: Outbox) {
    if let Some(visit) = feed {
        messages::feed(visit, sender).await;
    }
    pending().await
}

async fn update(visit: Visit, sender: &Outbox) {
    let mut samples = visit.viewer.sampler.watch();
    let mut shown = Shown::default();
    loop {
        let (page, busy) = timed(pages::page(&visit)).await;
        let parts = page.map(Page::into_parts).into_iter().flatten();
        for patch in shown.changes(parts.chain(shell::parts(&visit))) {
            sender.send(patch).await;
        }
        sleep((busy * PAUSE_FACTOR).min(PAUSE_MAX)).await;
        samples.changed().await;
    }
}

/// Runs `work`, and measures for how long it has kept the thread busy.
async fn timed<T>(work: impl Future<Output = T>) -> (T, Duration) {
    let (mut work, mut busy) = (pin!(work), Duration::ZERO);
    let output = poll_fn(|context| {
        let began = Instant::now();
        let poll = work.as_mut().poll(context);
        busy += began.elapsed();
        poll
    });
    (output.await, busy)
}

/// A hash of the markup that the tab has got last, by the id of its part.
#[derive(Default)]
struct Shown {
    hashes: HashMap<String, u64>,
    hasher: RandomState,
}

impl Shown {
    fn changes(&mut self, parts: impl Iterator<Item = Patch>) -> Vec<Patch> {
        let before = std::mem::take(&mut self.hashes);
        let is_changed = |part: &Patch| {
            let hash = self.hasher.hash_one(&part.html);
            self.hashes.insert(part.id.clone(), hash);
            before.get(&part.id) != Some(&hash)
        };
        parts.filter(is_changed).collect()
    }
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;

    #[test]
    fn only_new_and_changed_parts_are_sent() {
        let mut shown = Shown::default();
        let mut sent = |parts: &[(&str, u8)]| {
            let patches = parts.iter().map(|(id, number)| Patch::replace(id, html! { (number) }));
            String::from_iter(shown.changes(patches).into_iter().map(|patch| patch.id))
        };
        assert_eq!(sent(&[("a", 1), ("b", 1)]), "ab");
        assert_eq!(sent(&[("a", 1), ("b", 1)]), "");
        assert_eq!(sent(&[("a", 1), ("b", 2), ("c", 1)]), "bc");
    }
}
