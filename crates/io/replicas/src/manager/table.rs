//! The state of each replica on this broker. `partition::next_step` has the rules, and `reconciler` follows them.
//!
//! Each change is one call of [`Entries::replace`] under the table's lock. So the checkpoint writer sees every log exactly once,
//! and so do the heartbeats' reports. Requests only look for serving replicas, which have a persistent map that is read without a lock.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use arc_swap::{ArcSwap, Guard};
use parking_lot::{Mutex, MutexGuard};
use partition::ReplicaState;
use types::{TopicIdPartition, TopicName};

use crate::logs::{FoundLog, Place};
use crate::partition::{LogOffsets, Partition};

type Hosted = imbl::HashMap<TopicIdPartition, Arc<Partition>>;

/// A [`ReplicaState`] with its data.
#[derive(Debug)]
pub(super) enum Replica {
    Absent,
    Lost,
    Unopened(Place),
    Opening(Place),
    Open(FoundLog),
    Serving(Arc<Partition>),
    Removing {
        place: Place,
        /// The checkpoints keep these until the directory is about to be renamed. After a kill, a log without a recovery point
        /// would be cut at the first gap that compaction has left.
        offsets: Option<LogOffsets>,
    },
    Offline,
}

impl Replica {
    pub(super) fn state(&self) -> ReplicaState {
        match self {
            Self::Absent => ReplicaState::Absent,
            Self::Lost => ReplicaState::Lost,
            Self::Unopened(_) => ReplicaState::Unopened,
            Self::Opening(_) => ReplicaState::Opening,
            Self::Open(_) => ReplicaState::Open,
            Self::Serving(_) => ReplicaState::Serving,
            Self::Removing { .. } => ReplicaState::Removing,
            Self::Offline => ReplicaState::Offline,
        }
    }

    /// The data directory of the replica's log, and the topic's name in it.
    pub(super) fn place(&self) -> Option<Place> {
        let place = |directory, topic: &TopicName| Place {
            directory,
            topic: topic.clone(),
        };
        match self {
            Self::Unopened(place) | Self::Opening(place) | Self::Removing { place, .. } => Some(place.clone()),
            Self::Open(found) => Some(place(found.directory, &found.topic)),
            Self::Serving(partition) => Some(place(partition.directory(), partition.topic())),
            Self::Absent | Self::Lost | Self::Offline => None,
        }
    }
}

/// The replicas of a broker.
#[derive(Debug, Default)]
pub(super) struct ReplicaTable {
    unserved: Mutex<Unserved>,
    /// It is replaced only under the lock of `unserved`.
    hosted: ArcSwap<Hosted>,
}

/// The replicas that don't serve. A healthy broker has none between two changes of the metadata.
#[derive(Debug, Default)]
struct Unserved {
    replicas: BTreeMap<TopicIdPartition, Replica>,
    /// Those that the metadata has stopped waiting for. They count as full, so that other replicas lead.
    overdue: BTreeSet<TopicIdPartition>,
    /// Those whose disk step has ended.
    due: BTreeSet<TopicIdPartition>,
    /// Whether a log has gone, for whose name other replicas may wait (LIFE-2).
    has_freed_name: bool,
}

/// The locked table.
pub(super) struct Entries<'a> {
    unserved: MutexGuard<'a, Unserved>,
    hosted: &'a ArcSwap<Hosted>,
}

impl ReplicaTable {
    pub(super) fn lock(&self) -> Entries<'_> {
        Entries {
            unserved: self.unserved.lock(),
            hosted: &self.hosted,
        }
    }

    /// The replicas that serve now. The result keeps them in memory, so don't hold it during a wait.
    pub(super) fn hosted(&self) -> Guard<Arc<Hosted>> {
        self.hosted.load()
    }
}

impl Entries<'_> {
    /// Shows a replica to `look`.
    pub(super) fn with<T>(&self, id: TopicIdPartition, look: impl FnOnce(&Replica) -> T) -> T {
        if let Some(replica) = self.unserved.replicas.get(&id) {
            return look(replica);
        }
        let serving = self.hosted.load().get(&id).cloned();
        look(&serving.map_or(Replica::Absent, Replica::Serving))
    }

    pub(super) fn state(&self, id: TopicIdPartition) -> ReplicaState {
        self.with(id, Replica::state)
    }

    /// The replicas that don't serve.
    pub(super) fn unserved(&self) -> impl Iterator<Item = (TopicIdPartition, &Replica)> {
        self.unserved.replicas.iter().map(|(id, replica)| (*id, replica))
    }

    pub(super) fn ids_in(&self, state: ReplicaState) -> impl Iterator<Item = TopicIdPartition> {
        let found = self.unserved().filter(move |(_, replica)| replica.state() == state);
        found.map(|(id, _)| id)
    }

    /// Changes a replica's state, and returns the old one.
    pub(super) fn replace(&mut self, id: TopicIdPartition, new: Replica) -> Replica {
        if matches!(new, Replica::Serving(_) | Replica::Offline) {
            self.unserved.overdue.remove(&id);
        }
        let old = match new {
            Replica::Serving(partition) => {
                let hosted = self.hosted.load().update(id, partition);
                self.hosted.store(Arc::new(hosted));
                self.unserved.replicas.remove(&id)
            }
            new => {
                let old = self.unserved.replicas.insert(id, new);
                old.or_else(|| {
                    let (partition, others) = self.hosted.load().extract(&id)?;
                    self.hosted.store(Arc::new(others));
                    Some(Replica::Serving(partition))
                })
            }
        };
        old.unwrap_or(Replica::Absent)
    }

    /// Drops the entry of a replica that doesn't serve.
    pub(super) fn forget(&mut self, id: TopicIdPartition) {
        self.unserved.replicas.remove(&id);
        self.unserved.overdue.remove(&id);
    }

    /// Stores the result of a disk step, so that the next step follows.
    pub(super) fn advance(&mut self, id: TopicIdPartition, new: Replica) -> Replica {
        let has_log = new.place().is_some();
        let old = self.replace(id, new);
        self.unserved.has_freed_name |= !has_log && old.place().is_some();
        self.unserved.due.insert(id);
        old
    }

    /// The replicas that need their next step.
    pub(super) fn take_due(&mut self) -> BTreeSet<TopicIdPartition> {
        let mut due = std::mem::take(&mut self.unserved.due);
        if std::mem::take(&mut self.unserved.has_freed_name) {
            due.extend(self.ids_in(ReplicaState::Absent));
        }
        due
    }

    /// Notes that the metadata goes on without the replicas that still wait for a disk.
    pub(super) fn mark_overdue(&mut self) {
        let Unserved { replicas, overdue, .. } = &mut *self.unserved;
        let waiting = replicas
            .iter()
            .filter(|(_, replica)| !matches!(replica, Replica::Lost | Replica::Offline));
        overdue.extend(waiting.map(|(id, _)| *id));
    }

    pub(super) fn overdue(&self) -> &BTreeSet<TopicIdPartition> {
        &self.unserved.overdue
    }
}
