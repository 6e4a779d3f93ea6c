//! Future replicas (KIP-113): AlterReplicaLogDirs moves a replica to another data directory of this broker.
//!
//! A background task copies one log at a time. When the copy, the *future replica*, is nearly complete, it replaces the
//! current log (see `partition/relocation`). A restart cancels all moves and deletes the copies, so the client must
//! send AlterReplicaLogDirs again.
//!
//! Every copied byte counts towards the throttle, and each chunk waits for it first. A chunk holds at most a second's
//! worth of bytes. So the rate also holds for many small logs.

use std::collections::BTreeMap;
use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use metadata::MetadataImage;
use metadata::balance::cordons;
use parking_lot::Mutex;
use storage::{Checkpoint, FlushesEnd, LogCopy};
use tokio::time::sleep;
use types::{ErrorCode, PartitionIndex, TopicIdPartition, TopicName, TopicPartition};

use super::ReplicaManager;
use super::removal::name_of;
use crate::logs::LogManagerError;
use crate::partition::{Adoption, NewDirectory, Partition, RelocationError};

/// A log is copied to its future replica in chunks of at most this size. Each chunk is one job on a thread pool, and one turn on both disks.
const CHUNK_BYTES: u64 = 4 << 20;
/// The size of a chunk under the lowest throttles.
const CHUNK_BYTES_MIN: u64 = 4 << 10;
/// The future replica may replace the current log when no more than this many bytes are left to copy.
const NEAR_BYTES: u64 = 1 << 20;
/// A move fails after this many rounds in a row that leave the copy as large as before. Retention can cause a few.
const IDLE_ROUNDS_MAX: u32 = 100;
/// Maximum number of stored AlterReplicaLogDirs requests for replicas that this broker doesn't have yet.
const PREFERENCES_MAX: usize = 100_000;
/// How long a shutdown waits for a future replica that is replacing the current log.
const STOP_WAIT: Duration = Duration::from_secs(10);

/// The requested moves, and the requested directories of replicas that don't exist yet.
#[derive(Debug, Default)]
pub(super) struct Moves {
    asked: Mutex<RequestedMoves>,
    preferred: Mutex<BTreeMap<TopicIdPartition, usize>>,
    stopped: AtomicBool,
    /// Held while a future replica replaces the current log.
    taking_place: Mutex<()>,
}

#[derive(Debug, Default)]
struct RequestedMoves {
    moves: BTreeMap<TopicIdPartition, Arc<Move>>,
    /// Whether the copying task is running. There is only one such task, because copying two logs at once is no faster.
    is_worked_on: bool,
}

#[derive(Debug)]
struct Move {
    partition: Arc<Partition>,
    to: usize,
    cancelled: AtomicBool,
    copied: AtomicU64,
    lag: AtomicU64,
}

/// A future replica, as DescribeLogDirs shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FutureReplica {
    /// Topic id and partition.
    pub id: TopicIdPartition,
    /// The topic's name.
    pub topic: TopicName,
    /// The number of bytes copied so far.
    pub size_bytes: u64,
    /// The number of offsets that are left to copy.
    pub offset_lag: u64,
}

impl ReplicaManager {
    /// Starts to move a replica to the directory with index `to`, and cancels its previous move. Returns at once.
    ///
    /// # Errors
    /// - KAFKA_STORAGE_ERROR: the source or the target directory is offline.
    /// - INVALID_REPLICA_ASSIGNMENT: the target directory is cordoned.
    /// - REPLICA_NOT_AVAILABLE: this broker has no replica of the partition. If one is assigned to it later, that
    ///   replica is created in `to`.
    /// - UNKNOWN_TOPIC_OR_PARTITION: there is no such partition.
    pub fn alter_directory(
        self: &Arc<Self>,
        topic: &str,
        partition: PartitionIndex,
        to: usize,
    ) -> Result<(), ErrorCode> {
        if self.logs.health(to).is_offline() {
            return Err(ErrorCode::KafkaStorageError);
        }
        let found = self.partition_by_name(topic, partition);
        // A request for a replica's own directory cancels its move, so it is accepted in spite of a cordon.
        let stays = found.as_ref().is_ok_and(|found| found.directory() == to);
        if !stays && self.cordoned_directories(&self.shared.image.load()).contains(&to) {
            return Err(ErrorCode::InvalidReplicaAssignment);
        }
        let partition = match found {
            Ok(partition) => partition,
            Err(ErrorCode::NotLeaderOrFollower) => {
                self.prefer(topic, partition, to);
                return Err(ErrorCode::ReplicaNotAvailable);
            }
            Err(error) => return Err(error),
        };
        let id = partition.id();
        let mut asked = self.moves.asked.lock();
        if let Some(before) = asked.moves.get(&id) {
            if before.to == to {
                return Ok(());
            }
            before.cancelled.store(true, Ordering::Release);
            asked.moves.remove(&id);
        }
        // A cancelled move may be past its last check. The new move then brings the replica back.
        if !self.moves.taking_place.is_locked() && partition.directory() == to {
            return Ok(());
        }
        let moving = Arc::new(Move {
            partition,
            to,
            cancelled: AtomicBool::new(false),
            copied: AtomicU64::new(0),
            lag: AtomicU64::new(0),
        });
        asked.moves.insert(id, moving);
        if !std::mem::replace(&mut asked.is_worked_on, true) {
            let replicas = Arc::clone(self);
            tokio::spawn(async move { replicas.carry_out_all().await });
        }
        Ok(())
    }

    /// The directories that get no new replicas (KIP-1066).
    pub fn cordoned_directories(&self, image: &MetadataImage) -> Vec<usize> {
        let configs = self.configs(image);
        (0..self.logs.directory_count())
            .filter(|at| cordons(&configs, self.logs.path(*at)))
            .collect()
    }

    /// Whether the replica is moving to another directory.
    pub(crate) fn is_moving(&self, id: TopicIdPartition) -> bool {
        self.moves.asked.lock().moves.contains_key(&id)
    }

    /// The future replicas in a directory.
    pub fn future_replicas_in(&self, directory: usize) -> Vec<FutureReplica> {
        let asked = self.moves.asked.lock();
        let here = asked.moves.iter().filter(|(_, moving)| moving.to == directory);
        here.map(|(id, moving)| FutureReplica {
            id: *id,
            topic: moving.partition.topic().clone(),
            size_bytes: moving.copied.load(Ordering::Acquire),
            offset_lag: moving.lag.load(Ordering::Acquire),
        })
        .collect()
    }

    fn prefer(&self, topic: &str, partition: PartitionIndex, to: usize) {
        let image = self.shared.image.load();
        let Some(topic) = image.topic(topic) else { return };
        let mut preferred = self.moves.preferred.lock();
        // A replica may never arrive. The requests for deleted topics would then use up the limit.
        if preferred.len().is_multiple_of(PREFERENCES_MAX / 100) {
            preferred.retain(|id, _| image.partition(*id).is_some());
        }
        if preferred.len() < PREFERENCES_MAX {
            let topic_id = topic.id;
            preferred.insert(TopicIdPartition { topic_id, partition }, to);
        }
    }

    /// The directory that AlterReplicaLogDirs has requested for a new replica, if it can take one.
    pub(super) fn preferred_directory(&self, id: TopicIdPartition, cordoned: &[usize]) -> Option<usize> {
        let to = self.moves.preferred.lock().remove(&id)?;
        (!self.logs.health(to).is_offline() && !cordoned.contains(&to)).then_some(to)
    }

    /// Stops all moves. Waits up to 10 s for a future replica that is replacing the current log.
    pub(super) fn stop_moves(&self) {
        self.moves.stopped.store(true, Ordering::Release);
        drop(self.moves.taking_place.try_lock_for(STOP_WAIT));
    }

    async fn carry_out_all(self: &Arc<Self>) {
        loop {
            let next = {
                let mut asked = self.moves.asked.lock();
                let next = asked
                    .moves
                    .first_key_value()
                    .map(|(id, moving)| (*id, Arc::clone(moving)));
                asked.is_worked_on = next.is_some();
                next
            };
            let Some((id, moving)) = next else { return };
            self.carry_out(&moving).await;
            let mut asked = self.moves.asked.lock();
            if asked.moves.get(&id).is_some_and(|now| Arc::ptr_eq(now, &moving)) {
                asked.moves.remove(&id);
            }
        }
    }

    fn still_moves(&self, moving: &Move) -> bool {
        let health = self.logs.health(moving.to);
        let is_welcome = !health.is_offline() && !health.is_full();
        self.hosts(&moving.partition) && is_welcome && !moving.is_cancelled(self)
    }

    /// Waits for disk work that uses two data directories; `None` if either directory goes offline first.
    async fn unless_either_offline<T>(
        &self,
        from: usize,
        to: usize,
        work: impl Future<Output = Option<T>>,
    ) -> Option<T> {
        self.unless_offline(from, self.unless_offline(to, work)).await
    }

    async fn carry_out(self: &Arc<Self>, moving: &Arc<Move>) {
        let partition = &moving.partition;
        let (from, name) = (
            partition.directory(),
            name_of(partition.id(), partition.topic().clone()),
        );
        if from == moving.to {
            return;
        }
        let Some(mut copy) = self.begin(moving, from, &name).await else {
            return;
        };
        let (throttle, mut idle_rounds) = (&self.throttles.moving, 0);
        let count = |bytes| throttle.take(usize::try_from(bytes).unwrap_or(usize::MAX));
        loop {
            while let Some(wait) = throttle.wait()
                && self.still_moves(moving)
            {
                sleep(wait).await;
            }
            if !self.still_moves(moving) {
                return self.abandon(moving, copy).await;
            }
            let [source, target] = [from, moving.to].map(|at| &self.shared.directories[at].repairs);
            let allowed = throttle.bytes_per_second().clamp(CHUNK_BYTES_MIN, CHUNK_BYTES);
            let chunk_bytes = allowed.min(source.window_bytes()).min(target.window_bytes());
            let turns = tokio::join!(source.take(chunk_bytes), target.take(chunk_bytes));
            let content = partition.content();
            let work = {
                let content = content.clone();
                move || {
                    let copied = copy.copy(&content, chunk_bytes);
                    drop(turns);
                    (copy, copied)
                }
            };
            let copied = self.pool_of(moving.to).run(work);
            let Some((back, copied)) = self.unless_either_offline(from, moving.to, copied).await else {
                return;
            };
            copy = back;
            let (copied, left) = match copied {
                Ok(copied) => copied,
                // Compaction has replaced segments of the source log, so the copy starts over.
                Err(_) if !partition.content().is_same_log(&content) => continue,
                Err(error) => {
                    self.warn_of_failure(moving, from, &error);
                    return self.abandon(moving, copy).await;
                }
            };
            count(copied);
            let is_near = left <= NEAR_BYTES.min(allowed);
            let before = moving.copied.swap(copy.copied_bytes(), Ordering::AcqRel);
            let is_idle = before == copy.copied_bytes() && !is_near;
            idle_rounds = if is_idle { idle_rounds + 1 } else { 0 };
            if idle_rounds > IDLE_ROUNDS_MAX {
                self.warn_of_failure(
                    moving,
                    from,
                    &"the copy makes no progress, because segment files are missing",
                );
                return self.abandon(moving, copy).await;
            }
            let end = partition.status().log_end_offset;
            let there = copy.copied_up_to(&content).unwrap_or(end);
            let lag = end.0.saturating_sub(there.0);
            moving.lag.store(u64::try_from(lag).unwrap_or(0), Ordering::Release);
            if !is_near {
                continue;
            }
            if !self.logs.health(from).without_progress().is_zero() {
                // The copy may have come from the page cache. The switch would hold up the metadata until the disk answers.
                sleep(Duration::from_millis(250)).await;
                continue;
            }
            // While this lock is held, no replica is created, removed or given another role. The switch to the future
            // replica needs that.
            let _one = self.applying.lock().await;
            if !self.still_moves(moving) {
                continue;
            }
            match self.take_place(moving, copy, from, &name).await {
                Some((back, Err(RelocationError::Behind))) => copy = back,
                Some((back, Ok(flushes))) => {
                    count(
                        back.copied_bytes()
                            .saturating_sub(moving.copied.load(Ordering::Acquire)),
                    );
                    return self.leave(moving, from, name, flushes).await;
                }
                Some((back, Err(RelocationError::NotWanted))) => return self.abandon(moving, back).await,
                Some((back, Err(error))) => {
                    self.warn_of_failure(moving, from, &error);
                    if matches!(error, RelocationError::Unknown(_)) {
                        return self.mark_offline([partition.id()]);
                    }
                    return self.abandon(moving, back).await;
                }
                // A directory went offline, so it is unknown whether the future replica replaced the current log. Take
                // the replica offline.
                None => return self.mark_offline([partition.id()]),
            }
        }
    }

    async fn begin(&self, moving: &Arc<Move>, from: usize, name: &TopicPartition) -> Option<LogCopy> {
        let (logs, partition, to) = (Arc::clone(&self.logs), Arc::clone(&moving.partition), moving.to);
        let begin = {
            let name = name.clone();
            move || {
                let (file_system, path) = logs.future(to, &name, partition.id().topic_id)?;
                Ok::<_, LogManagerError>(partition.begin_copy(file_system, path)?)
            }
        };
        let begun = self.pool_of(to).run(begin);
        let begun = self.unless_either_offline(from, to, begun).await?;
        begun
            .inspect_err(|error| self.warn_of_failure(moving, from, error))
            .ok()
    }

    fn warn_of_failure(&self, moving: &Move, from: usize, error: &dyn std::fmt::Display) {
        tracing::warn!(
            partition = %moving.partition.name(),
            old_directory = %self.logs.path(from).display(),
            new_directory = %self.logs.path(moving.to).display(),
            %error,
            "failed to move a replica to another log directory"
        );
    }

    async fn abandon(&self, moving: &Move, copy: LogCopy) {
        let abandoned = self.pool_of(moving.to).run(move || copy.abandon());
        if let Some(Err(error)) = self.unless_offline(moving.to, abandoned).await {
            tracing::warn!(partition = %moving.partition.name(), %error, effect = "the next startup retries",
                "failed to delete an abandoned future replica");
        }
    }

    /// Replaces the current log with the future replica. Returns `copy` together with the result, so that the caller
    /// can retry. Returns `None` if a directory went offline meanwhile.
    async fn take_place(
        self: &Arc<Self>,
        moving: &Arc<Move>,
        mut copy: LogCopy,
        from: usize,
        name: &TopicPartition,
    ) -> Option<(LogCopy, Result<FlushesEnd, RelocationError>)> {
        let taking = Takeover {
            replicas: Arc::clone(self),
            moving: Arc::clone(moving),
            name: name.clone(),
        };
        let work = move || {
            let replicas = Arc::clone(&taking.replicas);
            let _taking = replicas.moves.taking_place.lock();
            let journal = replicas.logs.journal(taking.moving.to);
            let moved = journal.map_err(RelocationError::Place).and_then(|journal| {
                let place = NewDirectory {
                    directory: taking.moving.to,
                    health: Arc::clone(replicas.logs.health(taking.moving.to)),
                    journal: Arc::clone(journal),
                };
                taking.moving.partition.relocate(&mut copy, place, &taking)
            });
            (copy, moved)
        };
        let moved = self.pool_of(moving.to).run(work);
        self.unless_either_offline(from, moving.to, moved).await
    }

    /// Deletes the old log after a move. If that fails, the log stays marked as moved, and is deleted at the next
    /// startup.
    async fn leave(self: &Arc<Self>, moving: &Move, from: usize, name: TopicPartition, flushes: FlushesEnd) {
        let (to, partition) = (moving.to, &moving.partition);
        let paths = (self.logs.path(from).display(), self.logs.path(to).display());
        tracing::info!(partition = %name, old_directory = %paths.0, new_directory = %paths.1,
            "moved a replica to another log directory");
        if !self.logs.health(to).is_offline() {
            let (replicas, topic_id) = (Arc::clone(self), partition.id().topic_id);
            let retire = move || {
                flushes.run();
                if let Err(error) = replicas.write_checkpoints(from) {
                    tracing::warn!(partition = %name, %error, "failed to update the old log directory's checkpoint files");
                }
                replicas.logs.retire(from, &[(name, topic_id)])
            };
            if let Some(Ok(retired)) = self.unless_offline(from, self.pool_of(from).run(retire)).await {
                let delay = partition.settings().log.file_delete_delay;
                let removals = retired.into_iter().filter_map(|retired| Some((delay, retired.ok()??)));
                self.remove_later(from, removals.collect());
            }
        }
        // Each data directory has its own replication streams, so a follower replica restarts its replication after a
        // move to another directory.
        let image = self.shared.image.load();
        if !self.moves.stopped.load(Ordering::Acquire)
            && let Some(registration) = image.partition(partition.id())
            && let Some(leader) = registration.leader.filter(|leader| *leader != self.shared.local)
        {
            self.fetchers.follow(partition, leader, registration.leader_epoch);
        }
    }
}

impl Move {
    fn is_cancelled(&self, replicas: &ReplicaManager) -> bool {
        self.cancelled.load(Ordering::Acquire) || replicas.moves.stopped.load(Ordering::Acquire)
    }
}

/// The steps by which a future replica replaces the current log.
struct Takeover {
    replicas: Arc<ReplicaManager>,
    moving: Arc<Move>,
    name: TopicPartition,
}

impl Adoption for Takeover {
    fn is_wanted(&self) -> bool {
        !self.moving.is_cancelled(&self.replicas)
    }

    fn announce(&self) -> Result<(), LogManagerError> {
        // Another topic may have taken the name during the copy.
        let topic_id = self.moving.partition.id().topic_id;
        self.replicas.logs.check_name(self.moving.to, &self.name, topic_id)?;
        self.replicas
            .write_checkpoints_with(self.moving.to, Some(&self.moving.partition), &Checkpoint::ALL)
    }

    fn rename(&self, copy: &LogCopy) -> Result<PathBuf, LogManagerError> {
        let topic_id = self.moving.partition.id().topic_id;
        self.replicas
            .logs
            .adopt(self.moving.to, copy.directory(), &self.name, topic_id)
    }

    fn sync(&self) -> Result<(), LogManagerError> {
        self.replicas.logs.sync_names(self.moving.to)
    }
}
