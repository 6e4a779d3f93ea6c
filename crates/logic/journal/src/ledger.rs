//! Which files the journal has, which logs still need them, and where the next group goes.
//!
//! Time passes in *rounds* of the directory's periodic sync.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use types::{Offset, TopicIdPartition};

use crate::group::Sequence;
use crate::head::Head;

/// A file is reused for this long after its creation, and each use is checkpointed after as long. That is five minutes.
const ROUNDS_MAX: u64 = 60;
/// The journal holds no record for much longer than this, because a file that is reused still has the rest of its old groups.
pub const HOLDS_MS: i64 = 600_000;
/// The least distance between two erasures, each of which syncs all logs. Deleted topics are gone within a minute (UNDO-3).
const ROUNDS_BETWEEN_ERASURES: u64 = 8;

/// The size of a journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The size of a file. A larger group gets a file of its own.
    pub file_bytes: u64,
    /// The number of files. Checkpoints begin at half of it.
    pub files: usize,
    /// A log with this many bytes waiting bypasses the journal. Writing them twice would cost more than a sync.
    pub bypass_bytes: usize,
}

impl Limits {
    /// The limits for a real disk: 256 MiB in all.
    pub const DISK: Self = Self {
        file_bytes: 8 << 20,
        files: 32,
        bypass_bytes: 128 << 10,
    };

    /// These limits on a volume of this size, of which the journal takes at most about a 32nd.
    #[must_use]
    pub fn on_volume(self, total_bytes: u64) -> Self {
        let file_bytes = (total_bytes / 32 / self.files as u64).max(256 << 10);
        Self {
            file_bytes: self.file_bytes.min(file_bytes),
            ..self
        }
    }

    /// How much of one log may wait, if all logs have `waiting_bytes`. The largest logs bypass first, and a group stays below a file.
    #[must_use]
    pub fn most_waiting(&self, waiting_bytes: usize) -> usize {
        let left = usize::try_from(self.file_bytes).unwrap_or(usize::MAX);
        (left.saturating_sub(waiting_bytes) / 32).min(self.bypass_bytes)
    }
}

/// The number in a file's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct FileNumber(pub u64);

/// A request to remove all files, by which its end is recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Erasure(u64);

/// Where a group is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// The file, which may not exist yet.
    pub file: FileNumber,
    /// The position in the file.
    pub position: u64,
    /// The group's number.
    pub sequence: Sequence,
}

/// What becomes of a file that no log needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fate {
    /// It is overwritten, which is cheaper to sync than a growing file.
    Reused,
    /// It is deleted, so that no old records stay in it.
    Removed,
    /// It is damaged, or has records that no log could take. It stays for the operator.
    Kept,
}

/// Records of a log that only the journal has durably.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// Their offsets.
    pub offsets: Range<Offset>,
    /// Whether the topic's `flush.messages` or `flush.ms` relies on them.
    pub is_promised: bool,
}

impl Held {
    fn join(&mut self, later: &Self) {
        self.offsets.end = self.offsets.end.max(later.offsets.end);
        self.is_promised |= later.is_promised;
    }
}

#[derive(Debug)]
struct LiveFile {
    number: FileNumber,
    first: Sequence,
    /// Where the next group goes. `None` once the file takes no more.
    position: Option<u64>,
    round: u64,
    created_in_round: u64,
    fate: Fate,
    /// The logs that need the file.
    held: BTreeMap<TopicIdPartition, Held>,
    /// The logs whose entries are checkpointed. A replay still reads these, so they need a fence as well.
    checkpointed: BTreeSet<TopicIdPartition>,
}

#[derive(Debug)]
struct FreeFile {
    number: FileNumber,
    created_in_round: u64,
    is_erased: bool,
}

/// The state of one journal.
#[derive(Debug)]
pub struct Ledger {
    limits: Limits,
    /// The head as it must be stored.
    head: Head,
    /// Oldest first.
    live: VecDeque<LiveFile>,
    free: Vec<FreeFile>,
    next_sequence: Sequence,
    next_file: FileNumber,
    round: u64,
    must_erase: bool,
    erases_from_round: u64,
    /// The last erasure that has begun, and the first file that it spares.
    erasure: Erasure,
    erased_below: FileNumber,
}

impl Ledger {
    /// A ledger without files. `next_file` is above the numbers of all files in the directory.
    #[must_use]
    pub fn new(limits: Limits, head: Head, next_file: FileNumber) -> Self {
        let highest = head.fences.values().copied().fold(head.first, Sequence::max);
        Self {
            limits,
            head,
            live: VecDeque::new(),
            free: Vec::new(),
            next_sequence: highest.next_run(),
            next_file,
            round: 0,
            must_erase: false,
            erases_from_round: 0,
            erasure: Erasure::default(),
            erased_below: FileNumber(0),
        }
    }

    /// Adds a file of an earlier process, whose entries follow with [`Self::hold`]. The files come in the order of their groups.
    pub fn add_found(&mut self, number: FileNumber, groups: Range<Sequence>, fate: Fate) {
        self.next_sequence = self.next_sequence.max(groups.end.next_run());
        self.add(number, self.round, groups.start, None, fate);
    }

    fn add(&mut self, number: FileNumber, created_in_round: u64, first: Sequence, position: Option<u64>, fate: Fate) {
        self.live.push_back(LiveFile {
            number,
            first,
            position,
            round: self.round,
            created_in_round,
            fate,
            held: BTreeMap::new(),
            checkpointed: BTreeSet::new(),
        });
    }

    /// Finds room for a group, whose entries follow with [`Self::hold`]. `None` while the journal is full.
    pub fn place(&mut self, bytes: u64) -> Option<Place> {
        let fits = |position: &u64| *position == 0 || position + bytes <= self.limits.file_bytes;
        if let Some(last) = self.live.back_mut() {
            last.position = last.position.filter(fits);
        }
        if self.live.back().is_none_or(|last| last.position.is_none()) {
            if self.live.len() >= self.limits.files {
                return None;
            }
            let usable = self.free.iter().rposition(|free| free.is_usable(self.round));
            let free = usable.map(|at| self.free.remove(at));
            let (number, created) = free.map_or((self.next_file, self.round), |it| (it.number, it.created_in_round));
            self.next_file = self.next_file.max(FileNumber(number.0 + 1));
            self.add(number, created, self.next_sequence, Some(0), Fate::Reused);
        }
        let (last, sequence) = (self.live.back_mut()?, self.next_sequence);
        let position = last.position.replace(last.position? + bytes)?;
        self.next_sequence = sequence.next();
        Some(Place {
            file: last.number,
            position,
            sequence,
        })
    }

    /// Notes an entry of the newest file. It counts before its write, because a crash may leave it at any time after that.
    pub fn hold(&mut self, log: TopicIdPartition, entry: Held) {
        if let Some(last) = self.live.back_mut() {
            let held = last.held.entry(log);
            held.and_modify(|held| held.join(&entry)).or_insert(entry);
        }
    }

    /// Notes that a group wasn't written for lack of space. The next one takes its place.
    pub fn on_unwritten(&mut self, place: Place) {
        self.next_sequence = self.next_sequence.next_run();
        if let Some(position) = self.live.back_mut().and_then(|last| last.position.as_mut()) {
            *position = place.position;
        }
    }

    /// Notes that a log's own files are durable below `synced_end`.
    pub fn on_synced(&mut self, log: TopicIdPartition, synced_end: Offset) {
        for file in &mut self.live {
            if file.held.get(&log).is_some_and(|held| held.offsets.end <= synced_end) {
                file.held.remove(&log);
                file.checkpointed.insert(log);
            }
        }
    }

    /// The records for which the log needs the journal.
    #[must_use]
    pub fn held(&self, log: TopicIdPartition) -> Option<Held> {
        let mut all = self.live.iter().filter_map(|file| file.held.get(&log));
        let mut held = all.next()?.clone();
        all.for_each(|later| held.join(later));
        Some(held)
    }

    /// Voids the log's entries. Returns whether it had any, in which case the head must be stored (JOURNAL-4).
    pub fn fence(&mut self, log: TopicIdPartition) -> bool {
        let mut has_entries = false;
        for file in &mut self.live {
            has_entries |= file.held.remove(&log).is_some() | file.checkpointed.remove(&log);
        }
        if has_entries && !bugs::is_planted(bugs::Bug::JournalWithoutFence) {
            self.head.fences.insert(log, self.next_sequence);
        }
        has_entries
    }

    /// Keeps the files with entries of the log for the operator. Returns their numbers.
    pub fn keep(&mut self, log: TopicIdPartition) -> Vec<FileNumber> {
        let files = self.live.iter_mut().filter(|file| file.held.contains_key(&log));
        let keep = |file: &mut LiveFile| {
            file.fate = Fate::Kept;
            file.number
        };
        files.map(keep).collect()
    }

    /// Asks for the removal of all present files, because they may have records that their logs have removed.
    pub fn erase(&mut self) -> Erasure {
        self.must_erase = true;
        Erasure(self.erasure.0 + 1)
    }

    /// Whether all files from before that request have left the ledger.
    #[must_use]
    pub fn has_erased(&self, erasure: Erasure) -> bool {
        let live = self.live.iter().map(|file| file.number);
        let mut numbers = live.chain(self.free.iter().map(|free| free.number));
        erasure <= self.erasure && numbers.all(|number| number >= self.erased_below)
    }

    /// Gives up all files, which the next checkpoint frees.
    pub fn erase_now(&mut self) {
        (self.must_erase, self.erases_from_round) = (false, self.round + ROUNDS_BETWEEN_ERASURES);
        self.live.iter_mut().for_each(LiveFile::give_up);
        self.free.iter_mut().for_each(|free| free.is_erased = true);
        (self.erasure, self.erased_below) = (Erasure(self.erasure.0 + 1), self.next_file);
    }

    /// Whether half of the files are in use, so that a checkpoint is due.
    #[must_use]
    pub fn is_crowded(&self) -> bool {
        2 * self.live.len() >= self.limits.files
    }

    /// The logs that a crowded journal must sync to shrink to a quarter.
    #[must_use]
    pub fn crowding_logs(&self) -> BTreeSet<TopicIdPartition> {
        let excess = if self.is_crowded() {
            self.live.len() - self.limits.files / 4
        } else {
            0
        };
        self.live
            .iter()
            .take(excess)
            .flat_map(|file| file.held.keys().copied())
            .collect()
    }

    /// Begins a round, and returns the logs that must be synced in it. No commit may run.
    pub fn begin_round(&mut self) -> BTreeSet<TopicIdPartition> {
        self.round += 1;
        if self.must_erase && self.round >= self.erases_from_round {
            self.erase_now();
        }
        let mut due = self.crowding_logs();
        for file in &mut self.live {
            let is_old = self.round >= file.round + ROUNDS_MAX;
            if is_old && file.position.is_some() {
                file.give_up();
            }
            if is_old || file.fate != Fate::Reused {
                due.extend(file.held.keys());
            }
        }
        due
    }

    /// The number of the oldest files that no log needs.
    #[must_use]
    pub fn unneeded(&self) -> usize {
        let is_early = bugs::is_planted(bugs::Bug::JournalFreedEarly);
        let is_unneeded = |file: &&LiveFile| file.position.is_none() && (file.held.is_empty() || is_early);
        self.live.iter().take_while(is_unneeded).count()
    }

    /// The head that frees the `count` oldest files.
    #[must_use]
    pub fn head_without(&self, count: usize) -> Head {
        let mut head = self.head.clone();
        head.first = self.live.get(count).map_or(self.next_sequence, |file| file.first);
        head.fences.retain(|_, fence| *fence > head.first);
        head
    }

    /// Frees the `count` oldest files, once the head with this `first` is durable (JOURNAL-3). Returns the files to remove or keep.
    pub fn free(&mut self, count: usize, first: Sequence) -> Vec<(FileNumber, Fate)> {
        self.head.fences.retain(|_, fence| *fence > first);
        let mut leaving = Vec::new();
        for file in self.live.drain(..count) {
            match file.fate {
                Fate::Reused => self.free.push(FreeFile {
                    number: file.number,
                    created_in_round: file.created_in_round,
                    is_erased: false,
                }),
                Fate::Removed | Fate::Kept => leaving.push((file.number, file.fate)),
            }
        }
        let unused = self.free.extract_if(.., |free| !free.is_usable(self.round));
        leaving.extend(unused.map(|free| (free.number, Fate::Removed)));
        leaving
    }

    /// Whether a replay would read no file.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.live.is_empty()
    }
}

impl FreeFile {
    fn is_usable(&self, round: u64) -> bool {
        !self.is_erased && round < self.created_in_round + ROUNDS_MAX
    }
}

impl LiveFile {
    fn give_up(&mut self) {
        self.position = None;
        if self.fate == Fate::Reused {
            self.fate = Fate::Removed;
        }
    }
}

#[cfg(test)]
#[path = "ledger_tests.rs"]
mod tests;
