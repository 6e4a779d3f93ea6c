//! Writes the waiting batches of many logs as one group, with one sync.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use journal::{BLOCK_BYTES, Entry, FileNumber, Group, Held, Place, Tail, Taken};

use super::{Journal, JournalLink, LogTail};
use crate::file_system::{File, OpenMode};
use crate::log_error::{LogError, StorageContext};

/// A file that is too short doubles, by at most this many zeroes. A sync that changes a file's length costs twice as much.
const GROWTH_BYTES_MAX: u64 = 1 << 20;

/// The file that took the last group.
#[derive(Debug)]
pub(super) struct OpenFile {
    number: FileNumber,
    file: Arc<dyn File>,
    length: u64,
}

/// One log's part of a group.
struct Part<'a> {
    tail: &'a LogTail,
    link: &'a JournalLink,
    taken: Taken,
}

impl Part<'_> {
    fn entry(&self) -> Entry<'_> {
        Entry {
            log: self.link.id,
            topic: self.link.topic.as_str(),
            offsets: self.taken.offsets.clone(),
            batches: &self.taken.batches,
        }
    }
}

impl Journal {
    /// Makes the waiting batches of these logs durable. Blocks on the disk.
    ///
    /// If the journal or the disk is full, the logs [bypass](LogTail::is_bypassing) it instead. After any other error the directory
    /// is offline, so a failed sync is never retried.
    pub fn commit<'a>(&self, tails: impl Iterator<Item = &'a LogTail>) {
        // Below level 5 nothing ever waits, and no file may be written.
        let mut tails = tails.filter(|tail| tail.is_waiting()).peekable();
        if tails.peek().is_none() {
            return;
        }
        let mut writer = self.writer.lock();
        let has_head = self.has_head.load(Ordering::Acquire) || self.store_head().is_ok();
        // A fence must find each entry either in its tail or in the ledger.
        let mut ledger = self.ledger.lock();
        let part = |tail: &'a LogTail| {
            let link = tail.link.get().filter(|link| std::ptr::eq(&*link.journal, self))?;
            let taken = tail.change(Tail::take)?;
            Some(Part { tail, link, taken })
        };
        let parts: Vec<Part<'_>> = tails.filter_map(part).collect();
        let entries: Vec<Entry<'_>> = parts.iter().map(Part::entry).collect();
        let is_writable = has_head && !parts.is_empty();
        let place = is_writable.then(|| ledger.place(Group::size_bytes(&entries) as u64));
        let Some(place) = place.flatten() else {
            return parts.iter().for_each(|part| part.tail.change(Tail::bypass));
        };
        for part in &parts {
            let held = Held {
                offsets: part.taken.offsets.clone(),
                is_promised: part.tail.is_promised.load(Ordering::Relaxed),
            };
            ledger.hold(part.link.id, held);
        }
        drop(ledger);
        let sequence = place.sequence;
        let written = self.write(&mut writer, place, Group { sequence, entries }.encode(self.salt));
        if let Err(error) = &written {
            self.ledger.lock().on_unwritten(place);
            if !error.is_passing() {
                self.health.fail_change(&error.to_string());
            }
        }
        for Part { tail, taken, .. } in &parts {
            tail.change(|tail| match written {
                Ok(()) => tail.on_committed(taken),
                Err(_) => tail.bypass(),
            });
        }
    }

    fn write(&self, writer: &mut Option<OpenFile>, place: Place, mut bytes: Vec<u8>) -> Result<(), LogError> {
        let path = self.path_of(place.file);
        let written = self.health.change("write", Some(&path), || {
            let open = match writer.take().filter(|open| open.number == place.file) {
                Some(open) => writer.insert(open),
                None => writer.insert(self.open_file(place.file)?),
            };
            let mut end = place.position + bytes.len() as u64;
            let grows = end > open.length;
            if grows {
                let file_bytes = self.limits.map_or(0, |limits| limits.file_bytes);
                let grown = (end + end.min(GROWTH_BYTES_MAX)).min(file_bytes);
                end = end.max(grown - grown % BLOCK_BYTES as u64);
                bytes.resize(usize::try_from(end - place.position).unwrap_or(bytes.len()), 0);
            }
            open.file.write_all_at(&bytes, place.position)?;
            open.length = open.length.max(end);
            open.file.sync_data()?;
            if grows {
                forget_large_pages(&*open.file, place.position..end);
            }
            Ok(())
        });
        written.during("write", &path)
    }

    fn open_file(&self, number: FileNumber) -> io::Result<OpenFile> {
        let file = self.unguarded.open(&self.path_of(number), OpenMode::CREATE)?;
        self.unguarded.sync_dir(self.health.path())?;
        let length = file.len()?;
        forget_large_pages(&*file, 0..length);
        Ok(OpenFile { number, file, length })
    }
}

/// Linux caches a large write in large pages, and each later commit into such a page takes a quarter longer. Nothing reads these bytes.
fn forget_large_pages(file: &dyn File, range: std::ops::Range<u64>) {
    let _ = file.drop_cached(range);
}

impl OpenFile {
    pub(super) fn is(&self, number: FileNumber) -> bool {
        self.number == number
    }
}
