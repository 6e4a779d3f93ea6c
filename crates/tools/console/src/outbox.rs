//! The patches that wait for a tab. They have a room until the connection has taken them.

use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures::{Stream, stream};
use http_server::Room;
use tokio::sync::mpsc;
use tokio::time::sleep;

use crate::ui::Patch;

/// The most patches that wait for a slow browser. Rendering pauses meanwhile.
const WAITING_MAX: usize = 8;
/// The pause before a patch asks for memory again.
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The sending end of a tab's stream.
#[derive(Debug, Clone)]
pub(crate) struct Outbox {
    patches: mpsc::Sender<Patch>,
    room: Room,
}

impl Outbox {
    /// The two ends of a stream.
    pub(crate) fn new(room: &Room) -> (Self, impl Stream<Item = Patch> + use<>) {
        let (patches, mut receiver) = mpsc::channel(WAITING_MAX);
        let (room, mut taken_bytes) = (room.clone(), 0);
        let outbox = Self {
            patches,
            room: room.clone(),
        };
        // The connection asks for the next patch when it has written the one before.
        let next = move |context: &mut Context<'_>| {
            room.release(std::mem::take(&mut taken_bytes));
            let patch = ready!(receiver.poll_recv(context));
            taken_bytes = patch.as_ref().map_or(0, |patch| patch.html.len());
            Poll::Ready(patch)
        };
        (outbox, stream::poll_fn(next))
    }

    /// Waits until the patch is queued, or the tab has gone.
    pub(crate) async fn send(&self, patch: Patch) {
        if let Ok(place) = self.patches.reserve().await {
            while !self.room.try_add(patch.html.len()) {
                sleep(RETRY_PAUSE).await;
            }
            place.send(patch);
        }
    }

    /// Whether the queue has places for so many patches.
    pub(crate) fn has_places(&self, count: usize) -> bool {
        self.patches.capacity() >= count
    }

    /// Returns when the tab has gone.
    pub(crate) async fn closed(&self) {
        self.patches.closed().await;
    }
}

#[cfg(test)]
mod tests {
    use futures::{FutureExt as _, StreamExt as _};
    use http_server::{HttpMemory, Purpose};
    use maud::html;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_tab_that_does_not_read_stops_at_the_memory() {
        let room = HttpMemory::fixed(250_000).room(Purpose::Work);
        let (outbox, mut patches) = Outbox::new(&room);
        let send = || {
            outbox
                .send(Patch::replace("a", html! { ("x".repeat(100_000)) }))
                .now_or_never()
        };
        assert_eq!([send(), send(), send()], [Some(()), Some(()), None]);
        while patches.next().now_or_never().is_some() {}
        assert_eq!((room.bytes(), send()), (0, Some(())));
    }
}
