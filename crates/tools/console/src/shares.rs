//! The limits of a console, and each user's share of them.
//!
//! FAIR-1: a user who has signed in holds at most half of the places for any work, whatever its sessions and credentials.
//! Its further requests wait for its own places, so they never stand before another user's.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use http_server::HttpMemory;
use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The threads that decompress, decode and scan.
pub(crate) const SCANNERS: usize = 4;

/// Work of which only so much runs at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// A request that has no response yet. It holds a connection, also while it waits for another place.
    Request,
    /// A tab's event stream. Streams leave half of the connections for pages.
    Stream,
    /// A form of up to 4 MiB, and its change.
    Change,
    /// A search keeps a thread busy.
    Search,
    /// A thread with one decompressed batch. It may wait for a schema registry.
    Scan,
    /// The side panel holds a whole decompressed batch.
    Panel,
    /// A download holds its bytes until the browser has read them, so a slow one must not delay panels.
    Download,
}

/// The number of places for all users together, and for one.
struct Limit {
    all: usize,
    each: usize,
}

impl Work {
    const ALL: [Self; 7] = [
        Self::Request,
        Self::Stream,
        Self::Change,
        Self::Search,
        Self::Scan,
        Self::Panel,
        Self::Download,
    ];

    fn limit(self, connections: usize) -> Limit {
        let (all, each) = match self {
            // The listener limits the connections. One browser opens six.
            Self::Request => (Semaphore::MAX_PERMITS, (connections / 4).max(8)),
            Self::Stream => (connections / 2, (connections / 4).clamp(1, 32)),
            Self::Change => (8, 2),
            Self::Search => (2, 1),
            Self::Scan => (SCANNERS, SCANNERS / 2),
            Self::Panel | Self::Download => (4, 2),
        };
        Limit { all, each }
    }
}

/// The free places, in the order of [`Work`].
type Places = [Arc<Semaphore>; Work::ALL.len()];

/// The places of one console.
#[derive(Debug)]
pub(crate) struct Shares {
    connections: usize,
    pub(crate) memory: HttpMemory,
    all: Places,
    /// By the user's name. Tokens without a subject count as one user.
    users: Mutex<HashMap<Option<String>, Weak<Share>>>,
}

/// The places that one user may take.
#[derive(Debug)]
pub(crate) struct Share {
    /// All users have one memory. The places limit how much of it one user can ask for.
    pub(crate) memory: HttpMemory,
    all: Places,
    own: Places,
}

/// A taken place. It keeps the share alive, so that signing in again doesn't give the user a second one.
#[derive(Debug)]
pub(crate) struct Place {
    _permits: [Option<OwnedSemaphorePermit>; 2],
    _share: Arc<Share>,
}

fn places(count: impl Fn(Work) -> usize) -> Places {
    Work::ALL.map(|work| Arc::new(Semaphore::new(count(work))))
}

impl Shares {
    /// The places of a console that accepts so many connections.
    pub(crate) fn new(connections: usize, memory: HttpMemory) -> Self {
        Self {
            memory,
            connections,
            all: places(|work| work.limit(connections).all),
            users: Mutex::default(),
        }
    }

    /// All places, for a console whose visitors have one identity.
    pub(crate) fn whole(&self) -> Arc<Share> {
        self.share(places(|work| work.limit(self.connections).all))
    }

    /// The share of a user who has signed in.
    pub(crate) fn of(&self, user: Option<&str>) -> Arc<Share> {
        let mut users = self.users.lock();
        users.retain(|_, share| share.strong_count() > 0);
        let known = users.entry(user.map(str::to_owned)).or_default();
        let fresh = || self.share(places(|work| work.limit(self.connections).each));
        let share = known.upgrade().unwrap_or_else(fresh);
        *known = Arc::downgrade(&share);
        share
    }

    fn share(&self, own: Places) -> Arc<Share> {
        let (memory, all) = (self.memory.clone(), self.all.clone());
        Arc::new(Share { memory, all, own })
    }
}

impl Share {
    /// Waits for a place.
    pub(crate) async fn take(self: &Arc<Self>, work: Work) -> Place {
        let [own, all] = self.semaphores(work);
        // Only a closed semaphore fails, and these stay open.
        let own = own.acquire_owned().await.ok();
        self.place([own, all.acquire_owned().await.ok()])
    }

    /// A place, if one is free now.
    pub(crate) fn try_take(self: &Arc<Self>, work: Work) -> Option<Place> {
        let [own, all] = self.semaphores(work);
        let own = own.try_acquire_owned().ok()?;
        Some(self.place([Some(own), Some(all.try_acquire_owned().ok()?)]))
    }

    /// Whether [`Self::take`] would wait.
    pub(crate) fn is_full(&self, work: Work) -> bool {
        self.semaphores(work).iter().any(|it| it.available_permits() == 0)
    }

    fn semaphores(&self, work: Work) -> [Arc<Semaphore>; 2] {
        [&self.own, &self.all].map(|places| Arc::clone(&places[work as usize]))
    }

    fn place(self: &Arc<Self>, permits: [Option<OwnedSemaphorePermit>; 2]) -> Place {
        Place {
            _permits: permits,
            _share: Arc::clone(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn a_user_who_asks_for_everything_leaves_as_much_for_the_next() {
        for (connections, work) in Work::ALL.into_iter().flat_map(|work| [(24, work), (256, work)]) {
            let shares = Shares::new(connections, HttpMemory::fixed(0));
            // Each place is taken after a new sign-in.
            let exhaust = |user: &str| Vec::from_iter(from_fn(|| shares.of(Some(user)).try_take(work)).take(1000));
            let held = exhaust("ann");
            assert_eq!(held.len(), work.limit(connections).each, "{work:?}");
            let ann = shares.of(Some("ann"));
            let mut waiting = Box::pin(ann.take(work));
            assert!(ann.is_full(work) && waiting.as_mut().now_or_never().is_none());
            assert_eq!(exhaust("bob").len(), held.len(), "{work:?}");
            drop(held);
            assert!(waiting.now_or_never().is_some());
        }
    }

    #[test]
    fn all_users_together_stay_within_the_limit() {
        let shares = Shares::new(256, HttpMemory::fixed(0));
        let searches = ["a", "b", "c"].map(|user| shares.of(Some(user)).try_take(Work::Search));
        assert_eq!(searches.map(|place| place.is_some()), [true, true, false]);
        let whole = shares.whole();
        let searches = [(); 3].map(|()| whole.try_take(Work::Search));
        assert_eq!(searches.map(|place| place.is_some()), [true, true, false]);
    }
}
