//! Share sessions: one for each group and member on this broker. A session remembers the partitions that its member
//! fetches, and orders its requests by their epochs.
//!
//! SHARE-SESSION-1: a session ends with the connection that opened it. A session that was opened again on another
//! connection outlives the old one (KAFKA-19950).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use replicas::CountedState;
use tokio::sync::Notify;
use types::{ErrorCode, TopicIdPartition};

/// The epoch of the request that opens a session.
pub const OPENING_EPOCH: i32 = 0;
/// The epoch of the request that closes a session.
pub const CLOSING_EPOCH: i32 = -1;
/// All sessions together remember at most this many partitions, which take about 40 MB. Clients may name any partition.
const PARTITIONS_MAX: usize = 1_000_000;
/// About the memory of a session, and of each of its partitions.
const SESSION_BYTES: usize = 1_024;
const PARTITION_BYTES: usize = 40;

/// What a request says about its session.
#[derive(Debug)]
pub struct SessionRequest<'a> {
    /// The group's id.
    pub group: &'a str,
    /// The member's id.
    pub member: &'a str,
    /// The session's epoch.
    pub epoch: i32,
    /// The id of the request's connection.
    pub connection: u64,
    /// The partitions to add.
    pub named: Vec<TopicIdPartition>,
    /// The partitions to remove after that.
    pub forgotten: Vec<TopicIdPartition>,
}

/// The identity of a session, which its requests share.
#[derive(Debug)]
pub(super) struct Session {
    pub(super) group: Arc<str>,
    pub(super) member: Arc<str>,
    /// Wakes the session's waiting fetch.
    pub(super) wake: Arc<Notify>,
    connection: u64,
    is_over: AtomicBool,
    /// The place in the session's partitions at which the next fetch begins.
    pub(super) rotation: AtomicUsize,
}

impl Session {
    /// Whether it was closed or replaced.
    pub(super) fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Acquire)
    }
}

/// A request's view of its session.
#[derive(Debug)]
pub struct SessionTurn {
    pub(super) session: Arc<Session>,
    /// The partitions to fetch.
    pub(super) partitions: Arc<BTreeSet<TopicIdPartition>>,
    /// Those of them that this request has added. The response lists them even without records.
    pub added: Vec<TopicIdPartition>,
}

#[derive(Debug)]
struct Entry {
    session: Arc<Session>,
    next_epoch: i32,
    partitions: Arc<BTreeSet<TopicIdPartition>>,
}

/// All sessions of a broker.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    by_group: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Entry>>,
    by_connection: BTreeMap<u64, Vec<Arc<Session>>>,
    count: usize,
    partitions: usize,
    counted: CountedState,
}

impl Sessions {
    pub(super) fn new(counted: CountedState) -> Self {
        Self {
            counted,
            ..Self::default()
        }
    }

    fn count_memory(&mut self) {
        self.counted
            .set(self.count * SESSION_BYTES + self.partitions * PARTITION_BYTES);
    }

    pub(super) fn count(&self) -> usize {
        self.count
    }

    pub(super) fn has_group(&self, group: &str) -> bool {
        self.by_group.contains_key(group)
    }

    /// Opens, continues or closes a session. `most` is `group.share.max.share.sessions`.
    pub(super) fn begin(&mut self, request: &SessionRequest<'_>, most: usize) -> Result<SessionTurn, ErrorCode> {
        if request.epoch == CLOSING_EPOCH {
            let closed = self.remove(request.group, request.member);
            return Ok(SessionTurn {
                session: closed.ok_or(ErrorCode::ShareSessionNotFound)?,
                partitions: Arc::default(),
                added: Vec::new(),
            });
        }
        if request.epoch == OPENING_EPOCH {
            self.remove(request.group, request.member);
            if self.count >= most || self.partitions + request.named.len() > PARTITIONS_MAX {
                return Err(ErrorCode::ShareSessionLimitReached);
            }
            self.open(request);
        }
        let members = self.by_group.get_mut(request.group);
        let entry = members.and_then(|members| members.get_mut(request.member));
        let entry = entry.ok_or(ErrorCode::ShareSessionNotFound)?;
        if entry.next_epoch != request.epoch {
            return Err(ErrorCode::InvalidShareSessionEpoch);
        }
        let mut added = request.named.clone();
        added.retain(|id| !entry.partitions.contains(id));
        if self.partitions + added.len() > PARTITIONS_MAX {
            return Err(ErrorCode::ShareSessionLimitReached);
        }
        entry.next_epoch = request.epoch.checked_add(1).unwrap_or(1);
        if !added.is_empty() || !request.forgotten.is_empty() {
            let partitions = Arc::make_mut(&mut entry.partitions);
            self.partitions -= partitions.len();
            partitions.extend(&added);
            for id in &request.forgotten {
                partitions.remove(id);
            }
            self.partitions += partitions.len();
            added.retain(|id| partitions.contains(id));
        }
        let turn = SessionTurn {
            session: Arc::clone(&entry.session),
            partitions: Arc::clone(&entry.partitions),
            added,
        };
        self.count_memory();
        Ok(turn)
    }

    /// Removes the sessions that this connection has opened, and returns them (SHARE-SESSION-1).
    pub(super) fn on_connection_end(&mut self, connection: u64) -> Vec<Arc<Session>> {
        let ended = self.by_connection.remove(&connection).unwrap_or_default();
        for session in &ended {
            self.remove(&session.group, &session.member);
        }
        ended
    }

    fn open(&mut self, request: &SessionRequest<'_>) {
        let session = Arc::new(Session {
            group: request.group.into(),
            member: request.member.into(),
            wake: Arc::default(),
            connection: request.connection,
            is_over: AtomicBool::new(false),
            rotation: 0.into(),
        });
        let of_connection = self.by_connection.entry(request.connection).or_default();
        of_connection.push(Arc::clone(&session));
        let members = self.by_group.entry(Arc::clone(&session.group)).or_default();
        members.insert(
            Arc::clone(&session.member),
            Entry {
                session,
                next_epoch: OPENING_EPOCH,
                partitions: Arc::default(),
            },
        );
        self.count += 1;
    }

    fn remove(&mut self, group: &str, member: &str) -> Option<Arc<Session>> {
        let members = self.by_group.get_mut(group)?;
        let Entry {
            session, partitions, ..
        } = members.remove(member)?;
        if members.is_empty() {
            self.by_group.remove(group);
        }
        if let Some(of_connection) = self.by_connection.get_mut(&session.connection) {
            of_connection.retain(|other| !Arc::ptr_eq(other, &session));
        }
        self.count -= 1;
        self.partitions -= partitions.len();
        self.count_memory();
        session.is_over.store(true, Ordering::Release);
        session.wake.notify_one();
        Some(session)
    }
}
