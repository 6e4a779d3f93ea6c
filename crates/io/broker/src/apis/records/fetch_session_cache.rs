//! Incremental fetch sessions (KIP-227): a consumer sends all its partitions once, and afterwards only those that
//! changed.
//!
//! SESSION-1: the number of sessions and the total number of their partitions are limited. A client that gets no
//! session (id 0) sends all partitions in each request, as the protocol allows.
//! SESSION-2: an incremental request must carry the epoch that the session expects, or it is refused. Each accepted
//! request increments that epoch.
//! SESSION-3: a full cache evicts a session only if that session is idle, or has fewer partitions than the new one. A
//! recently created session is never evicted, because consumers that start together would evict each other's sessions.
//! SESSION-4: only the user that created a session can use it. Otherwise other users could see its topics, or close it.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use replicas::ReadWaiter;
use tokio::time::Instant;
use types::{ErrorCode, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicName};
use wire::FetchPartition;

use super::fetch_session::{Asked, FetchSession, Outlook};

/// A session that was unused for this time may be evicted for any new session. A session older than this may be evicted
/// for one with more partitions (Kafka's `min.incremental.fetch.session.eviction.ms`).
const EVICTION_AGE: Duration = Duration::from_secs(120);
/// The memory for one partition of a session.
const PARTITION_BYTES: usize = 384;

/// The session id of a client without a session.
pub(crate) const NO_SESSION: i32 = 0;
/// The session epoch of a full fetch that asks for a new session.
const INITIAL_EPOCH: i32 = 0;
/// The session epoch of a full fetch without a session. Every Fetch before version 7 is such a fetch.
const FINAL_EPOCH: i32 = -1;

/// A requested partition. Requests identify its topic by `name`, or from version 13 on by `id`. The unused field is
/// empty.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct FetchTarget {
    pub(crate) name: TopicName,
    pub(crate) id: TopicId,
    /// Whether `id` identifies the topic. The fields can't show this, because a client may send an empty name or id.
    pub(crate) by_id: bool,
    pub(crate) partition: PartitionIndex,
}

/// The fetch offset, byte limit and leader epochs that the client sent for one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct PartitionRequest {
    pub(crate) from: Offset,
    pub(crate) max_bytes: usize,
    pub(crate) leader_epoch: Option<LeaderEpoch>,
    pub(crate) last_fetched_epoch: Option<LeaderEpoch>,
}

/// The session fields of a request.
#[derive(Debug, Clone)]
pub(crate) struct SessionRequest<'a> {
    pub(crate) user: &'a str,
    pub(crate) recent: &'a RecentSession,
    pub(crate) outlook: Outlook,
    pub(crate) id: i32,
    pub(crate) epoch: i32,
    /// Whether the request identifies topics by id.
    pub(crate) by_ids: bool,
    pub(crate) named: Vec<(FetchTarget, PartitionRequest)>,
    pub(crate) forgotten: Vec<FetchTarget>,
}

/// The session that a connection has used last. With it, a fetch doesn't take the lock that all consumers share.
#[derive(Debug, Default)]
pub(crate) struct RecentSession(Mutex<Weak<Slot>>);

#[derive(Debug)]
struct Slot {
    id: i32,
    user: String,
    is_removed: AtomicBool,
    session: Mutex<FetchSession>,
}

/// The partitions that one Fetch reads, and whether its response is full, incremental or without a session.
#[derive(Debug)]
pub(crate) struct FetchContext {
    pub(crate) partitions: Vec<Asked>,
    /// Woken by the watches of all partitions, also of those that only the session has.
    pub(crate) waiter: ReadWaiter,
    /// Whether this broker is a follower for one of them.
    pub(crate) follows: bool,
    kind: Kind,
}

impl FetchContext {
    fn of_all(named: Vec<(FetchTarget, PartitionRequest)>, kind: Kind) -> Self {
        let waiter = ReadWaiter::default();
        let partitions = named.into_iter().map(|(target, wanted)| Asked {
            target,
            wanted,
            watch: waiter.watch(0),
            quiet: None,
        });
        Self {
            partitions: partitions.collect(),
            waiter,
            follows: false,
            kind,
        }
    }

    /// The id of the existing session, or 0 if there is none.
    pub(crate) fn session_id(&self) -> i32 {
        match &self.kind {
            Kind::Incremental { slot, .. } => slot.id,
            Kind::Sessionless | Kind::Full { .. } => NO_SESSION,
        }
    }

    /// Adds the session's partitions that have changed. With `all`, every partition is read again. A read must follow.
    pub(crate) fn add_changed(&mut self, all: bool) {
        if all {
            self.partitions.iter_mut().for_each(|asked| asked.quiet = None);
        }
        match &self.kind {
            Kind::Incremental { slot, .. } => self.partitions.extend(slot.session.lock().newly_due(all)),
            Kind::Sessionless | Kind::Full { .. } => drop(self.waiter.take_changed()),
        }
    }
}

#[derive(Debug)]
enum Kind {
    Sessionless,
    /// The response has all partitions, and may create a session.
    Full {
        by_ids: bool,
        user: String,
    },
    /// The response has only partitions with changes.
    Incremental {
        slot: Arc<Slot>,
        /// The session's epoch after the request.
        epoch: i32,
    },
}

/// All fetch sessions of a broker.
#[derive(Debug)]
pub(crate) struct FetchSessionCache {
    slots: usize,
    sessions: Mutex<Sessions>,
}

#[derive(Debug, Default)]
struct Sessions {
    by_id: HashMap<i32, Entry>,
    by_use: BTreeSet<(Instant, i32)>,
    /// The partition count and id of each session that a new session with more partitions may evict, smallest first.
    evictable: BTreeSet<(usize, i32)>,
    partitions: usize,
    partitions_max: usize,
}

#[derive(Debug)]
struct Entry {
    slot: Arc<Slot>,
    created: Instant,
    used: Instant,
    size: usize,
}

impl FetchSessionCache {
    /// A cache of at most `slots` sessions (`max.incremental.fetch.session.cache.slots`) in `bytes` of memory.
    pub(crate) fn new(slots: u32, bytes: usize) -> Self {
        Self {
            slots: usize::try_from(slots).unwrap_or(usize::MAX),
            sessions: Mutex::new(Sessions {
                partitions_max: bytes / PARTITION_BYTES,
                ..Sessions::default()
            }),
        }
    }

    /// Changes the memory. A session that no longer fits ends within a second of use.
    pub(crate) fn resize(&self, bytes: usize) {
        self.sessions.lock().partitions_max = bytes / PARTITION_BYTES;
    }

    /// Determines which partitions a fetch reads. For an incremental request, these are the due partitions of its session,
    /// including those that the request omits.
    pub(crate) fn begin(&self, request: SessionRequest<'_>, now: Instant) -> Result<FetchContext, ErrorCode> {
        let own = self.own_session(&request);
        if matches!(request.epoch, INITIAL_EPOCH | FINAL_EPOCH) {
            if own.is_some() {
                self.sessions.lock().remove(request.id);
            }
            let kind = if request.epoch == FINAL_EPOCH {
                Kind::Sessionless
            } else {
                Kind::Full {
                    by_ids: request.by_ids,
                    user: request.user.to_owned(),
                }
            };
            return Ok(FetchContext::of_all(request.named, kind));
        }
        let slot = own.ok_or(ErrorCode::FetchSessionIdNotFound)?;
        let mut session = slot.session.lock();
        if session.epoch() != request.epoch {
            return Err(ErrorCode::InvalidFetchSessionEpoch);
        }
        if session.by_ids() != request.by_ids {
            return Err(ErrorCode::FetchSessionTopicIdError);
        }
        let size_before = session.len();
        session.update(request.named, &request.forgotten);
        let (size, is_scan) = (session.len(), session.scan_if_due(request.outlook, now));
        let context = FetchContext {
            partitions: session.due(),
            waiter: session.waiter.clone(),
            follows: session.follows,
            kind: Kind::Incremental {
                slot: Arc::clone(&slot),
                epoch: session.epoch(),
            },
        };
        drop(session);
        if size == 0 {
            self.sessions.lock().remove(request.id);
            return Ok(FetchContext::of_all(Vec::new(), Kind::Sessionless));
        }
        // Scans are frequent enough for the time of last use.
        if is_scan || size != size_before {
            let mut sessions = self.sessions.lock();
            if !sessions.touch(request.id, size, now) {
                sessions.remove(request.id);
                return Err(ErrorCode::FetchSessionIdNotFound);
            }
        }
        Ok(context)
    }

    /// The session that the request names, if it belongs to the same user (SESSION-4).
    fn own_session(&self, request: &SessionRequest<'_>) -> Option<Arc<Slot>> {
        if request.id == NO_SESSION {
            return None;
        }
        let mut recent = request.recent.0.lock();
        let is_named = |slot: &Arc<Slot>| slot.id == request.id && !slot.is_removed.load(Ordering::Relaxed);
        let slot = match recent.upgrade().filter(is_named) {
            Some(slot) => slot,
            None => {
                let slot = Arc::clone(&self.sessions.lock().by_id.get(&request.id)?.slot);
                *recent = Arc::downgrade(&slot);
                slot
            }
        };
        (slot.user == request.user).then_some(slot)
    }

    /// Ends a fetch. Returns the session id for the response (0 for none), and removes unchanged partitions from
    /// `answers`.
    pub(crate) fn finish(
        &self,
        context: FetchContext,
        answers: &mut Vec<(FetchTarget, FetchPartition)>,
        new_id: &mut dyn FnMut() -> i32,
        now: Instant,
    ) -> i32 {
        match context.kind {
            Kind::Sessionless => NO_SESSION,
            Kind::Incremental { slot, epoch } => {
                let mut session = slot.session.lock();
                session.follows |= context.follows;
                session.finish(epoch, &context.partitions, answers);
                slot.id
            }
            Kind::Full { by_ids, user } => {
                let size = answers.len();
                if size == 0 || !self.sessions.lock().make_room(self.slots, size, now) {
                    return NO_SESSION;
                }
                // All consumers share the lock, so the work for each partition is done without it.
                let session = FetchSession::new(by_ids, context.partitions, answers);
                let mut sessions = self.sessions.lock();
                if !sessions.make_room(self.slots, size, now) {
                    return NO_SESSION;
                }
                sessions.insert(session, user, new_id, now)
            }
        }
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.sessions.lock().by_id.len()
    }
}

impl Sessions {
    fn remove(&mut self, id: i32) {
        if let Some(entry) = self.by_id.remove(&id) {
            entry.slot.is_removed.store(true, Ordering::Relaxed);
            self.by_use.remove(&(entry.used, id));
            self.evictable.remove(&(entry.size, id));
            self.partitions = self.partitions.saturating_sub(entry.size);
        }
    }

    /// Updates the session's size and time of last use. Returns false if all sessions together have too many
    /// partitions.
    fn touch(&mut self, id: i32, size: usize, now: Instant) -> bool {
        let Some(entry) = self.by_id.get_mut(&id) else {
            return false;
        };
        let (used, before) = (entry.used, entry.size);
        entry.used = now;
        entry.size = size;
        self.by_use.remove(&(used, id));
        self.by_use.insert((now, id));
        self.evictable.remove(&(before, id));
        if now.duration_since(entry.created) > EVICTION_AGE {
            self.evictable.insert((size, id));
        }
        self.partitions = self.partitions.saturating_sub(before).saturating_add(size);
        self.partitions <= self.partitions_max
    }

    /// Evicts one session if necessary and allowed (SESSION-3). Returns whether there is room for the new one.
    fn make_room(&mut self, slots: usize, size: usize, now: Instant) -> bool {
        let fits = |sessions: &Self| {
            sessions.by_id.len() < slots && sessions.partitions.saturating_add(size) <= sessions.partitions_max
        };
        if fits(self) {
            return true;
        }
        let idle = self
            .by_use
            .first()
            .filter(|(used, _)| now.duration_since(*used) > EVICTION_AGE);
        let smaller = self.evictable.first().filter(|(smallest, _)| *smallest < size);
        let victim = idle.map(|(_, id)| *id).or_else(|| smaller.map(|(_, id)| *id));
        if let Some(id) = victim {
            self.remove(id);
        }
        fits(self)
    }

    fn insert(&mut self, session: FetchSession, user: String, new_id: &mut dyn FnMut() -> i32, now: Instant) -> i32 {
        let size = session.len();
        let mut id = new_id() & i32::MAX;
        // Looks for an unused session id. One always exists, because there are more ids than cache slots.
        while id == NO_SESSION || self.by_id.contains_key(&id) {
            id = id.wrapping_add(1) & i32::MAX;
        }
        self.by_use.insert((now, id));
        self.partitions += size;
        self.by_id.insert(
            id,
            Entry {
                slot: Arc::new(Slot {
                    id,
                    user,
                    is_removed: AtomicBool::new(false),
                    session: Mutex::new(session),
                }),
                created: now,
                used: now,
                size,
            },
        );
        id
    }
}

#[cfg(test)]
#[path = "fetch_session_tests.rs"]
mod tests;
