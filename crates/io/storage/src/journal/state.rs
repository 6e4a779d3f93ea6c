//! The state of one journal, which its operations share.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use crossbeam_utils::CachePadded;
use journal::{FileNumber, Head, Ledger, Limits, Salt};
use parking_lot::Mutex;
use types::TopicIdPartition;

use super::{commit, reading};
use crate::directory_health::DirectoryHealth;
use crate::file_system::FileSystem;

pub(super) const HEAD: &str = "klamm.journal";

/// The journal of one log directory.
#[derive(Debug)]
pub struct Journal {
    pub(super) health: Arc<DirectoryHealth>,
    /// For the head, which may use the space that the directory reserves for small files.
    pub(super) guarded: Arc<dyn FileSystem>,
    /// For the groups, which must not use that space.
    pub(super) unguarded: Arc<dyn FileSystem>,
    /// `None` on a disk that makes no syncs.
    pub(super) limits: Option<Limits>,
    pub(super) salt: Salt,
    pub(super) is_enabled: AtomicBool,
    /// The size of the batches that wait in all tails.
    pub(super) waiting_bytes: CachePadded<AtomicUsize>,
    pub(super) ledger: Mutex<Ledger>,
    /// Held during a commit.
    pub(super) writer: Mutex<Option<commit::OpenFile>>,
    /// Held while the head is written.
    pub(super) stored: Mutex<()>,
    pub(super) has_head: AtomicBool,
    /// Whether the start has found that committed groups are lost.
    pub(super) is_damaged: AtomicBool,
    /// The files that the start has found without a head.
    pub(super) headless: Vec<FileNumber>,
    /// Whether the ledger has a fence that isn't durable. It changes only under the ledger's lock.
    pub(super) has_new_fence: AtomicBool,
    /// The entries of earlier processes, until their log is open.
    pub(super) found: Mutex<BTreeMap<TopicIdPartition, reading::FoundEntries>>,
}

impl Journal {
    /// Reads the journal of the directory that `health` belongs to. `salt` is a random number, which a new journal needs.
    pub(crate) fn open(
        health: Arc<DirectoryHealth>,
        guarded: Arc<dyn FileSystem>,
        unguarded: Arc<dyn FileSystem>,
        salt: u64,
    ) -> Result<Self, crate::LogError> {
        let total_bytes = unguarded.total_bytes(health.path()).unwrap_or(u64::MAX);
        let limits = unguarded.journal_limits().map(|it| it.on_volume(total_bytes));
        let mut journal = Self {
            health,
            guarded,
            unguarded,
            limits,
            salt: Salt(salt),
            is_enabled: AtomicBool::new(false),
            waiting_bytes: CachePadded::default(),
            ledger: Mutex::new(Ledger::new(Limits::DISK, Head::default(), FileNumber(0))),
            writer: Mutex::default(),
            stored: Mutex::default(),
            has_head: AtomicBool::new(false),
            is_damaged: AtomicBool::new(false),
            headless: Vec::new(),
            has_new_fence: AtomicBool::new(false),
            found: Mutex::default(),
        };
        journal.read()?;
        Ok(journal)
    }

    /// Lets the journal take appends. Until then every log syncs its own files, so that earlier releases can open the directory.
    pub fn enable(&self) {
        self.is_enabled.store(self.limits.is_some(), Ordering::Relaxed);
    }

    /// Whether the journal takes appends.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.is_enabled.load(Ordering::Relaxed)
    }

    /// How many bytes of one log may wait for a commit now.
    pub(super) fn most_waiting(&self) -> usize {
        let limits = self.limits.filter(|_| self.is_enabled());
        limits.map_or(0, |it| it.most_waiting(self.waiting_bytes.load(Ordering::Relaxed)))
    }

    pub(super) fn head_path(&self) -> PathBuf {
        self.health.path().join(HEAD)
    }

    pub(super) fn path_of(&self, file: FileNumber) -> PathBuf {
        self.health.path().join(format!("{HEAD}.{}", file.0))
    }
}
