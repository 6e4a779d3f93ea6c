//! Whether a log directory is online, full or offline. All logs in the directory share this state.
//!
//! ```text
//! online ⇄ full          full: appends are refused; reads go on, and small writes use disk space reserved for them
//!    ↘     ↓
//!      offline           offline: a read, write or sync failed; this lasts until the process restarts
//! ```
//! - HEALTH-1: an offline directory stays offline. A failed write may have lost bytes, so it is never
//!   retried (promise DISK in docs/reference/promises.md). After such a write, the file `klamm.incarnation` is removed.
//!   If the file remained, a broker that restarts without a reboot of the machine would assume that no writes were
//!   lost. If the removal fails, [`DirectoryHealth::is_wrongly_marked`] is true.
//! - HEALTH-2: a directory is marked as full before its reserved disk space is freed, so that records can't use that
//!   space.
//! - HEALTH-3: a full directory is online again only after [`DirectoryHealth::resume`], because the broker has to write
//!   its checkpoints first.
//! - HEALTH-4: a directory whose disk makes no progress is *stalled*, and stays online. A late call that succeeds has lost
//!   nothing, so the stall ends when the disk continues.
//!
//! This module detects hanging disk calls without a clock of its own. Each running disk call has a sequence number, its
//! ticket. The broker polls the oldest ticket with `oldest_pending`. If that ticket stays the same for a long time, its
//! disk call is hanging.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crossbeam_utils::CachePadded;

use crate::backlog::Backlog;
use crate::directory::Incarnation;
use crate::file_system::FileSystem;
use crate::room::Reserve;

/// Disk space set aside in a log directory, so that checkpoints, markers, indexes and new files fit on a full disk.
pub(crate) const DATA_RESERVE_BYTES: u64 = 2 << 20;
/// The free space that a full directory needs before it accepts records again, in addition to `DATA_RESERVE_BYTES`.
/// With less, the directory would be full again at once.
pub(crate) const RESUME_BYTES: u64 = 8 << 20;
/// A directory is stalled when a call has waited this long, and the disk has made no progress meanwhile.
pub const STALLED_AFTER: Duration = Duration::from_secs(10);
/// Maximum number of disk calls tracked at once. A call that starts while all slots are taken isn't tracked.
const TICKETS: usize = 64;

const ONLINE: u8 = 0;
const FULL: u8 = 1;
const OFFLINE: u8 = 2;

/// No writes have been lost, so `klamm.incarnation` can remain. If the broker restarts without a reboot, it concludes
/// from that file that its logs are complete.
const MARK_RIGHT: u8 = 0;
/// Writes have been lost, but `klamm.incarnation` may still exist. If the broker restarted without a reboot, it would
/// wrongly conclude from that file that its logs are complete.
const MARK_WRONG: u8 = 1;
/// Writes are lost, and `klamm.incarnation` is removed. Without that file, the next startup assumes an unclean
/// shutdown.
const MARK_GONE: u8 = 2;

/// The state of a log directory. The module's documentation shows the transitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectoryStatus {
    /// Reads and writes work.
    Online,
    /// The disk is full. Appends are refused, but reads still work.
    Full,
    /// The disk has failed.
    Offline,
}

/// Tracks whether one log directory is online, full or offline.
pub struct DirectoryHealth {
    path: PathBuf,
    status: AtomicU8,
    slow: AtomicBool,
    backlog: Backlog,
    without_progress_ms: AtomicU64,
    reason: OnceLock<String>,
    file_system: Arc<dyn FileSystem>,
    /// One of the `MARK_` constants. It says whether writes are lost, and if so, whether `klamm.incarnation` has been
    /// removed to make the next startup assume an unclean shutdown.
    mark: AtomicU8,
    reserve: Reserve,
    listener: OnceLock<Box<dyn Fn() + Send + Sync>>,
    /// Every write changes it and one of `tickets`. So they share no cache line with the fields that every request reads.
    next_ticket: CachePadded<AtomicU64>,
    /// The sequence numbers (tickets) of the running disk calls, to detect one that hangs. Zero is a free slot.
    tickets: [CachePadded<AtomicU64>; TICKETS],
}

impl fmt::Debug for DirectoryHealth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DirectoryHealth")
            .field("path", &self.path)
            .field("status", &self.status())
            .finish_non_exhaustive()
    }
}

/// Marks a disk write as running, so that a hang can be detected. Drop it when the write returns.
#[derive(Debug)]
pub struct PendingCall<'a>(Option<&'a AtomicU64>);

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        if let Some(slot) = self.0 {
            slot.store(0, Ordering::Release);
        }
    }
}

impl DirectoryHealth {
    /// Creates the state of an online directory. Its reserved disk space isn't allocated yet.
    pub(crate) fn new(file_system: Arc<dyn FileSystem>, path: &Path) -> Arc<Self> {
        Arc::new(Self {
            path: path.to_owned(),
            status: AtomicU8::new(ONLINE),
            slow: AtomicBool::new(false),
            backlog: Backlog::new(file_system.syncs_whole_files(path)),
            without_progress_ms: AtomicU64::new(0),
            reason: OnceLock::new(),
            reserve: Reserve::new(Arc::clone(&file_system), path, DATA_RESERVE_BYTES),
            file_system,
            mark: AtomicU8::new(MARK_RIGHT),
            listener: OnceLock::new(),
            next_ticket: CachePadded::new(AtomicU64::new(1)),
            tickets: [const { CachePadded::new(AtomicU64::new(0)) }; TICKETS],
        })
    }

    /// A directory that is offline because it couldn't be opened.
    #[must_use]
    pub fn failed(file_system: Arc<dyn FileSystem>, path: &Path, reason: &str) -> Arc<Self> {
        let health = Self::new(file_system, path);
        health.fail(reason);
        health
    }

    /// The directory's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The current state.
    #[must_use]
    pub fn status(&self) -> DirectoryStatus {
        match self.status.load(Ordering::Acquire) {
            ONLINE => DirectoryStatus::Online,
            FULL => DirectoryStatus::Full,
            _ => DirectoryStatus::Offline,
        }
    }

    /// Whether the directory is offline.
    #[must_use]
    pub fn is_offline(&self) -> bool {
        self.status() == DirectoryStatus::Offline
    }

    /// Whether the directory has no room for records.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.status() == DirectoryStatus::Full
    }

    /// Why the directory is offline. The string is empty if it isn't offline.
    #[must_use]
    pub fn reason(&self) -> &str {
        self.reason.get().map_or("", String::as_str)
    }

    /// Sets the callback for state changes. Only the first call has an effect. The callback runs on the thread that
    /// changes the state, so it must not block.
    pub fn on_change(&self, listener: impl Fn() + Send + Sync + 'static) {
        let _ = self.listener.set(Box::new(listener));
    }

    /// Takes the directory offline (HEALTH-1).
    pub fn fail(&self, reason: &str) {
        if self.go_offline(reason) {
            self.changed();
        }
    }

    /// The records that wait for the disk.
    #[must_use]
    pub fn backlog(&self) -> &Backlog {
        &self.backlog
    }

    /// How long a call has waited while the disk made no progress.
    #[must_use]
    pub fn without_progress(&self) -> Duration {
        Duration::from_millis(self.without_progress_ms.load(Ordering::Relaxed))
    }

    /// Sets [`Self::without_progress`], which the broker measures.
    pub fn set_without_progress(&self, time: Duration) {
        let ms = u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        self.without_progress_ms.store(ms, Ordering::Relaxed);
    }

    /// Whether the directory is stalled (HEALTH-4).
    #[must_use]
    pub fn is_stalled(&self) -> bool {
        self.without_progress() >= STALLED_AFTER
    }

    /// Takes the directory offline after a failed write or sync. The page cache may still return bytes that never
    /// reached the disk, so a restarted broker wouldn't notice the loss. This method therefore also removes
    /// `klamm.incarnation`, which makes the next startup assume an unclean shutdown. Blocks on the disk.
    pub(crate) fn fail_change(&self, reason: &str) {
        let first = self.go_offline(reason);
        self.lose_writes();
        // Remove the incarnation file before calling the `on_change` callback, because the callback may end the
        // process.
        let is_removed = self.is_wrongly_marked() && self.remove_mark();
        if first {
            self.changed();
        }
        // Sync the removal of the incarnation file last. The sync may hang on the failed disk, and must not delay the
        // `on_change` callback above. If the sync fails, the file may reappear and `is_wrongly_marked` is true again,
        // so the callback is called a second time.
        if is_removed && !self.sync_names() {
            self.changed();
        }
    }

    fn lose_writes(&self) {
        // Keep `MARK_GONE` if the incarnation file is already removed.
        let _ = self
            .mark
            .compare_exchange(MARK_RIGHT, MARK_WRONG, Ordering::AcqRel, Ordering::Acquire);
    }

    /// Whether writes have been lost, but `klamm.incarnation` still exists. If the broker restarted without a reboot,
    /// it would wrongly conclude from that file that its logs are complete.
    #[must_use]
    pub fn is_wrongly_marked(&self) -> bool {
        self.mark.load(Ordering::Acquire) == MARK_WRONG
    }

    /// Durably removes `klamm.incarnation` if writes have been lost, so that the next startup assumes an unclean
    /// shutdown. Blocks on the disk. A failure doesn't trigger the `on_change` callback, because the callback would
    /// cause another attempt, in an endless loop.
    pub fn unmark(&self) {
        if self.is_wrongly_marked() && self.remove_mark() {
            let _ = self.sync_names();
        }
    }

    fn remove_mark(&self) -> bool {
        if let Err(error) = Incarnation::remove(&*self.file_system, &self.path) {
            self.warn_of_wrong_mark(&error);
            return false;
        }
        self.mark.store(MARK_GONE, Ordering::Release);
        true
    }

    fn warn_of_wrong_mark(&self, error: &dyn std::fmt::Display) {
        tracing::warn!(
            path = %self.path.display(),
            %error,
            effect = "after a restart, replicas that lost records may count as in sync",
            hint = "delete the file before the restart, to force an unclean start",
            "failed to delete the file klamm.incarnation after a disk error"
        );
    }

    /// Syncs the directory after `klamm.incarnation` was removed. Without the sync, a remount in the same boot could
    /// bring the file back.
    fn sync_names(&self) -> bool {
        let synced = self.file_system.sync_dir(&self.path);
        if let Err(error) = &synced {
            self.warn_of_wrong_mark(error);
            self.mark.store(MARK_WRONG, Ordering::Release);
        }
        synced.is_ok()
    }

    fn go_offline(&self, reason: &str) -> bool {
        let first = self.status.swap(OFFLINE, Ordering::AcqRel) != OFFLINE;
        if first {
            let _ = self.reason.set(reason.to_owned());
            tracing::error!(path = %self.path.display(), reason, "the log directory failed and is offline");
        }
        first
    }

    /// Marks the directory as full, if it is online.
    pub fn note_full(&self) {
        if self
            .status
            .compare_exchange(ONLINE, FULL, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
        {
            tracing::warn!(path = %self.path.display(), effect = "writes are refused", "the log directory is full");
            self.changed();
        }
    }

    /// Marks the directory as full, and then frees its reserved disk space so that a small write can succeed
    /// (HEALTH-2). Returns false if no space was reserved.
    pub fn release_reserve(&self) -> bool {
        self.note_full();
        self.reserve.release()
    }

    /// Allocates the reserved disk space. If the disk has no room for it, the directory is marked as full.
    pub(crate) fn hold_reserve(&self) {
        match self.reserve.hold() {
            Ok(()) => {}
            Err(error) if crate::room::is_full(&error) => self.note_full(),
            Err(error) => {
                // A failed reservation doesn't take the directory offline. If the disk has failed, the next write fails
                // too, and that takes the directory offline.
                tracing::warn!(path = %self.path.display(), %error, "failed to reserve disk space for checkpoints and indexes");
            }
        }
    }

    /// Whether a full directory again has room for records and for its reserved disk space. If so, call
    /// [`Self::resume`]. Blocks on the disk.
    #[must_use]
    pub fn has_room(&self) -> bool {
        self.is_full() && self.reserve.probe(RESUME_BYTES).is_ok()
    }

    /// Makes a full directory online again, after its checkpoints are written (HEALTH-3).
    pub fn resume(&self) {
        if self
            .status
            .compare_exchange(FULL, ONLINE, Ordering::AcqRel, Ordering::Acquire)
            .is_ok()
        {
            tracing::info!(path = %self.path.display(), "the log directory has free space again");
            self.changed();
        }
    }

    /// Whether the last append was slow. If so, the next append should run on a thread that may block.
    #[must_use]
    pub fn is_slow(&self) -> bool {
        self.slow.load(Ordering::Relaxed)
    }

    /// Sets whether the last append was slow.
    pub fn note_slow(&self, slow: bool) {
        // Write the flag only when it changes. All threads read it, and each write would invalidate their cached copy.
        if self.is_slow() != slow {
            self.slow.store(slow, Ordering::Relaxed);
        }
    }

    /// Registers a disk write, so that a hang is detected. If too many are running, this one isn't tracked.
    pub fn begin(&self) -> PendingCall<'_> {
        let ticket = self.next_ticket.fetch_add(1, Ordering::Relaxed);
        let start = usize::try_from(ticket).unwrap_or(0) % TICKETS;
        let (before, from) = self.tickets.split_at(start);
        let free = from.iter().chain(before).find(|slot| {
            slot.compare_exchange(0, ticket, Ordering::AcqRel, Ordering::Relaxed)
                .is_ok()
        });
        PendingCall(free.map(|slot| &**slot))
    }

    /// The sequence number (ticket) of the oldest running disk call. If a later check returns the same number, that
    /// disk call has been running the whole time.
    #[must_use]
    pub fn oldest_pending(&self) -> Option<u64> {
        self.tickets
            .iter()
            .map(|slot| slot.load(Ordering::Acquire))
            .filter(|ticket| *ticket > 0)
            .min()
    }

    fn changed(&self) {
        if let Some(listener) = self.listener.get() {
            listener();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{MemoryFileSystem, Operation};

    fn health(capacity: Option<u64>) -> (MemoryFileSystem, Arc<DirectoryHealth>) {
        let disk = MemoryFileSystem::new();
        disk.create_dir_all(Path::new("/data")).unwrap();
        disk.set_capacity(capacity);
        let health = DirectoryHealth::new(Arc::new(disk.clone()), Path::new("/data"));
        (disk, health)
    }

    #[test]
    fn a_full_directory_is_online_again_when_its_owner_says_so() {
        let (disk, health) = health(Some(1 << 20));
        health.hold_reserve();
        assert!(health.is_full(), "there is no room for the reserve");
        assert!(!health.has_room());
        disk.set_capacity(Some(64 << 20));
        assert!(health.has_room());
        assert!(health.is_full(), "checkpoints have to be written first");
        health.resume();
        assert_eq!(health.status(), DirectoryStatus::Online);
    }

    #[test]
    fn a_directory_without_its_reserve_is_full() {
        let (_, health) = health(None);
        health.hold_reserve();
        assert!(health.release_reserve());
        assert!(health.is_full());
        assert!(!health.release_reserve());
    }

    #[test]
    fn offline_is_final() {
        let (_, health) = health(None);
        let calls = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&calls);
        health.on_change(move || {
            counter.fetch_add(1, Ordering::Relaxed);
        });
        health.fail("the disk burns");
        health.fail("twice");
        health.note_full();
        health.resume();
        assert!(health.is_offline());
        assert_eq!((health.reason(), calls.load(Ordering::Relaxed)), ("the disk burns", 1));
    }

    #[test]
    fn a_failed_sync_of_the_removed_incarnation_calls_the_listener_once() {
        let (disk, health) = health(None);
        let calls = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&calls);
        health.on_change(move || {
            counter.fetch_add(1, Ordering::Relaxed);
        });
        disk.fail(Operation::SyncDir, "/data", std::io::ErrorKind::Other);
        health.fail_change("a sync failed");
        let before = calls.load(Ordering::Relaxed);
        health.unmark();
        assert!(health.is_wrongly_marked());
        assert_eq!(
            calls.load(Ordering::Relaxed),
            before,
            "the listener would retry for ever"
        );
    }

    #[test]
    fn the_oldest_call_is_the_one_that_hangs() {
        let (_, health) = health(None);
        assert_eq!(health.oldest_pending(), None);
        let first = health.begin();
        let oldest = health.oldest_pending();
        let others: Vec<_> = (0..2 * TICKETS).map(|_| health.begin()).collect();
        assert_eq!(health.oldest_pending(), oldest);
        drop(first);
        assert_ne!(health.oldest_pending(), oldest);
        drop(others);
        assert_eq!(health.oldest_pending(), None);
    }
}
