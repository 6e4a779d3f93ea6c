//! Reads the journal at a start. It remembers only where each entry is, because the journal may be larger than the node's memory.
//!
//! The entries stay until their logs are synced. A killed process leaves bytes in the page cache, which a power cut can still take.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use journal::{Fate, FileNumber, Head, Held, Ledger, Limits, Sequence, groups};
use records::BatchHeader;
use types::{Offset, TopicIdPartition, TopicName, TopicPartition};

use super::Journal;
use super::state::HEAD;
use crate::atomic_file::read_file;
use crate::file_names::DAMAGED_BYTES;
use crate::file_system::{File, OpenMode};
use crate::log::EpochRun;
use crate::log_error::{LogError, StorageContext, ignore_passing};

/// Where one entry's batches are.
#[derive(Debug, Clone)]
struct FoundEntry {
    sequence: Sequence,
    file: FileNumber,
    bytes: Range<u32>,
    offsets: Range<Offset>,
}

/// The entries of one log, oldest first.
#[derive(Debug, Clone)]
pub(super) struct FoundEntries {
    topic: TopicName,
    entries: Vec<FoundEntry>,
    /// The leader epochs of their batches, in no order.
    epochs: Vec<EpochRun>,
}

impl FoundEntries {
    fn note_epochs(&mut self, mut batches: &[u8]) {
        while let Ok(header) = BatchHeader::parse(batches) {
            let (epoch, offsets) = (header.leader_epoch, header.base_offset..header.next_offset());
            match self.epochs.last_mut() {
                _ if epoch.0 < 0 => {}
                Some(last) if last.epoch == epoch && last.offsets.end == offsets.start => {
                    last.offsets.end = offsets.end
                }
                _ => self.epochs.push(EpochRun { epoch, offsets }),
            }
            batches = batches.get(header.size_bytes()..).unwrap_or_default();
        }
    }
}

/// A file with groups that count.
struct FoundFile {
    number: FileNumber,
    sequences: Vec<Sequence>,
    held: BTreeMap<TopicIdPartition, Range<Offset>>,
}

impl Journal {
    pub(super) fn read(&mut self) -> Result<(), LogError> {
        let (directory, path) = (self.health.path(), self.head_path());
        let names = self.guarded.read_dir(directory).during("list", directory)?;
        let number = |name: &str| name.strip_prefix(HEAD)?.strip_prefix('.')?.parse().ok().map(FileNumber);
        let numbers = Vec::from_iter(names.iter().filter_map(|name| number(name)));
        let damaged = names.iter().filter_map(|name| name.strip_suffix(DAMAGED_BYTES));
        let used = damaged.filter_map(|name| number(name.strip_suffix('.')?));
        let highest = used.chain(numbers.iter().copied()).max();
        let next_file = FileNumber(highest.map_or(0, |it| it.0.saturating_add(1)));
        let stored = read_file(&*self.guarded, &path).during("read", &path)?;
        let head = stored.and_then(|bytes| Head::decode(&bytes));
        let mut files = Vec::new();
        for number in numbers {
            match &head {
                Some(head) => files.extend(self.read_file(number, head)?),
                None => {
                    // Without the fences, a replay could bring back truncated records.
                    self.report_damage(number, "its head klamm.journal is missing or damaged");
                    self.headless.push(number);
                }
            }
        }
        *self.has_head.get_mut() = head.is_some();
        let head = head.unwrap_or(Head {
            salt: self.salt,
            ..Head::default()
        });
        self.salt = head.salt;
        let first = head.first;
        let mut ledger = Ledger::new(self.limits.unwrap_or(Limits::DISK), head, next_file);
        self.add_files(&mut ledger, files, first);
        *self.ledger.get_mut() = ledger;
        for found in self.found.get_mut().values_mut() {
            found.entries.sort_by_key(|entry| entry.sequence);
        }
        Ok(())
    }

    /// Removes a file without a group that counts.
    fn read_file(&self, number: FileNumber, head: &Head) -> Result<Option<FoundFile>, LogError> {
        let path = self.path_of(number);
        let bytes = read_file(&*self.guarded, &path).during("read", &path)?;
        let (bytes, mut found) = (bytes.unwrap_or_default(), self.found.lock());
        let (mut sequences, mut held) = (Vec::new(), BTreeMap::new());
        for (position, group) in groups(&bytes, head.salt).filter(|(_, group)| group.sequence >= head.first) {
            sequences.push(group.sequence);
            for (within, entry) in group.placed_entries() {
                if head.is_fenced(entry.log, group.sequence) {
                    continue;
                }
                // `read_file` refuses files above 64 MiB.
                let start = (position + within) as u32;
                let of_log = found.entry(entry.log).or_insert_with(|| FoundEntries {
                    topic: TopicName::new(entry.topic),
                    entries: Vec::new(),
                    epochs: Vec::new(),
                });
                of_log.note_epochs(entry.batches);
                of_log.entries.push(FoundEntry {
                    sequence: group.sequence,
                    file: number,
                    bytes: start..start + entry.batches.len() as u32,
                    offsets: entry.offsets.clone(),
                });
                let offsets = held.entry(entry.log).or_insert(entry.offsets.clone());
                offsets.end = offsets.end.max(entry.offsets.end);
            }
        }
        if sequences.is_empty() {
            return self.dispose(number, Fate::Removed).map(|()| None);
        }
        sequences.sort_unstable();
        Ok(Some(FoundFile {
            number,
            sequences,
            held,
        }))
    }

    fn add_files(&self, ledger: &mut Ledger, mut files: Vec<FoundFile>, first: Sequence) {
        files.sort_by_key(|file| file.sequences.first().copied());
        let all: BTreeSet<Sequence> = files.iter().flat_map(|file| &file.sequences).copied().collect();
        let is_missing = |before: Sequence| before >= first && !all.contains(&before);
        for file in files {
            let is_damaged = file.sequences.iter().filter_map(|it| it.predecessor()).any(is_missing);
            if is_damaged {
                self.report_damage(file.number, "a group in it or before it is missing");
            }
            let [oldest, newest] = [file.sequences.first(), file.sequences.last()].map(|it| *it.unwrap_or(&first));
            let fate = if is_damaged { Fate::Kept } else { Fate::Removed };
            ledger.add_found(file.number, oldest..newest, fate);
            for (id, offsets) in file.held {
                // The topic's settings aren't known yet.
                let is_promised = true;
                ledger.hold(id, Held { offsets, is_promised });
            }
        }
    }

    /// Whether the start has found that committed records may be lost.
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        self.is_damaged.load(Ordering::Relaxed)
    }

    /// Renames the files that have no head. They are the only evidence of their loss, so first make sure that the next start
    /// won't call the logs complete.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn set_headless_aside(&self) -> Result<(), LogError> {
        let keep = |number: &FileNumber| ignore_passing(self.dispose(*number, Fate::Kept));
        self.headless.iter().try_for_each(keep)
    }

    fn report_damage(&self, file: FileNumber, reason: &str) {
        self.is_damaged.store(true, Ordering::Relaxed);
        tracing::warn!(
            path = %self.path_of(file).display(), reason,
            effect = "after a power cut, the replicas get the missing records from other brokers",
            hint = "the file is kept with the suffix .damaged, and can be deleted",
            "the journal is damaged"
        );
    }

    /// The logs whose entries begin at offset 0. Only their directories may never have been synced.
    #[must_use]
    pub fn new_logs(&self) -> Vec<(TopicIdPartition, TopicPartition)> {
        let is_new = |found: &FoundEntries| {
            let first = found.entries.first();
            first.is_some_and(|it| it.offsets.start == Offset::ZERO) && found.topic.validate().is_ok()
        };
        let found = self.found.lock();
        let named = found.iter().filter(|(_, found)| is_new(found)).map(|(id, found)| {
            let (topic, partition) = (found.topic.clone(), id.partition);
            (*id, TopicPartition { topic, partition })
        });
        named.collect()
    }

    /// The batches of a log's entries that end above `from`, read one entry at a time.
    pub(crate) fn batches_from(
        &self,
        id: TopicIdPartition,
        from: Offset,
    ) -> impl Iterator<Item = Result<Bytes, LogError>> + '_ {
        let entries = self.found.lock().get(&id).map(|found| {
            let later = found.entries.iter().filter(|entry| entry.offsets.end > from);
            Vec::from_iter(later.cloned())
        });
        let mut open: Option<(FileNumber, Arc<dyn File>)> = None;
        entries.into_iter().flatten().map(move |entry| {
            let path = self.path_of(entry.file);
            let file = match open.take().filter(|(number, _)| *number == entry.file) {
                Some((_, file)) => file,
                None => self.guarded.open(&path, OpenMode::READ).during("open", &path)?,
            };
            let mut bytes = vec![0; entry.bytes.len()];
            let read = file.read_at(&mut bytes, entry.bytes.start.into());
            bytes.truncate(read.during("read", &path)?);
            open = Some((entry.file, file));
            Ok(Bytes::from(bytes))
        })
    }

    /// The leader epochs of the batches that the start has found for a log.
    pub(crate) fn epochs_of(&self, id: TopicIdPartition) -> Vec<EpochRun> {
        let found = self.found.lock();
        found.get(&id).map_or_else(Vec::new, |found| found.epochs.clone())
    }

    /// Whether the journal has records of the log from `offset` on.
    #[must_use]
    pub fn holds_beyond(&self, id: TopicIdPartition, offset: Offset) -> bool {
        self.ledger
            .lock()
            .held(id)
            .is_some_and(|held| held.offsets.end > offset)
    }

    /// Whether the start has found entries of the log, which hasn't been opened since.
    #[must_use]
    pub fn awaits_replay(&self, id: TopicIdPartition) -> bool {
        self.found.lock().contains_key(&id)
    }

    /// Notes that a log is open. Its entries beyond `log_end` couldn't be replayed, and must not continue the log later.
    pub(crate) fn on_opened(
        &self,
        id: TopicIdPartition,
        log: &std::path::Path,
        log_end: Offset,
    ) -> Result<(), LogError> {
        if self.holds_beyond(id, log_end) {
            self.fence_synced(id, log)?;
        }
        self.found.lock().remove(&id);
        self.store_fences()
    }

    /// Keeps the files with entries of these logs, whose directories are lost.
    pub fn keep_entries_of(&self, lost: &HashSet<&TopicPartition>) {
        let is_lost = |(id, found): &(&TopicIdPartition, &FoundEntries)| {
            let (topic, partition) = (found.topic.clone(), id.partition);
            lost.contains(&TopicPartition { topic, partition })
        };
        let ids = Vec::from_iter(self.found.lock().iter().filter(is_lost).map(|(id, _)| *id));
        ids.into_iter().for_each(|id| self.keep_entries(id));
    }

    /// Keeps the files with entries of a log that has lost the records before them. They may be the only copy.
    pub(crate) fn keep_entries(&self, id: TopicIdPartition) {
        let kept = self.ledger.lock().keep(id);
        if let Some(first) = kept.first() {
            tracing::warn!(
                path = %self.path_of(*first).display(), file_count = kept.len(), partition = %id,
                hint = "the files are kept with the suffix .damaged, and can be deleted once the replica is in sync",
                "the journal has records that don't continue their log"
            );
        }
    }

    /// Voids the entries that the start has found no log for. Those of logs that are opened later stay.
    ///
    /// # Errors
    /// `Storage` if the disk fails.
    pub fn fence_unclaimed(&self, is_opened_later: impl Fn(TopicIdPartition) -> bool) -> Result<(), LogError> {
        let unclaimed = Vec::from_iter(self.found.lock().keys().copied().filter(|id| !is_opened_later(*id)));
        self.fence(unclaimed);
        ignore_passing(self.store_fences())
    }
}
