//! Merges two files into one, and removes expired files.
//!
//! A merge of large files is slow, so the log may change while it runs. Only its first and last step use file names.

use std::io;

use partition::producer_state::StoredProducer;
use types::TimestampMs;

use super::file::{Reader, StoredFile, Writer, install, temporary_path};
use crate::directory_health::RESUME_BYTES;
use crate::log::durability::LogVersion;
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;

const ROWS_PER_READ: u64 = 4096;

/// A planned merge.
#[derive(Debug)]
#[must_use]
pub struct ProducersMerge {
    files: LogFiles,
    version: LogVersion,
    number: u64,
    inputs: [StoredFile; 2],
}

/// A merge whose files are open.
#[derive(Debug)]
#[must_use]
pub struct OpenMerge {
    plan: ProducersMerge,
    readers: [Reader; 2],
    writer: Writer,
}

/// A merge that has ended, perhaps with an error.
#[derive(Debug)]
#[must_use = "pass it to LogWriter::install_merged_producers"]
pub struct MergedProducers {
    plan: ProducersMerge,
    output: Result<StoredFile, LogError>,
}

impl ProducersMerge {
    /// Opens the files. Nothing may have changed the log since the plan. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if a file can't be opened, or if the merge would take the disk's last free space.
    pub fn open(self) -> Result<OpenMerge, LogError> {
        let (directory, [first, second]) = (self.files.directory(), self.inputs);
        let free = self.files.fs().free_bytes(directory).during("stat", directory)?;
        if free < first.size_bytes() + second.size_bytes() + RESUME_BYTES {
            return Err(io::Error::from(io::ErrorKind::StorageFull)).during("write", directory);
        }
        let open = |input| Reader::open(&self.files, input, ROWS_PER_READ);
        Ok(OpenMerge {
            readers: [open(first)?, open(second)?],
            writer: Writer::create(&self.files, self.number)?,
            plan: self,
        })
    }
}

impl OpenMerge {
    /// Writes the producers that have written after `expired_until` to the new file. Blocks on the disk.
    pub fn run(self, expired_until: TimestampMs) -> MergedProducers {
        MergedProducers {
            plan: self.plan,
            output: merge(self.readers, self.writer, expired_until),
        }
    }
}

fn merge(readers: [Reader; 2], mut writer: Writer, expired_until: TimestampMs) -> Result<StoredFile, LogError> {
    let [mut first, mut second] = readers;
    while let Some(id) = first.next_id()?.into_iter().chain(second.next_id()?).min() {
        let mut rows = Vec::new();
        first.take(id, expired_until, &mut rows)?;
        second.take(id, expired_until, &mut rows)?;
        if let Some(producer) = StoredProducer::combine(rows) {
            writer.push(&producer)?;
        }
    }
    writer.finish()
}

impl Log {
    /// Plans to merge the smallest two files of which one has at most twice the size of the other (STORED-4).
    pub fn plan_producers_merge(&mut self) -> Option<ProducersMerge> {
        let mut committed = self.producers.stored.all.clone();
        committed.retain(|file| file.name.end <= self.producers.high_watermark() && !self.is_poisoned());
        committed.sort_by_key(|file| file.header.rows);
        let mut pairs = committed.iter().zip(committed.iter().skip(1));
        let (smaller, larger) = pairs.find(|(smaller, larger)| larger.header.rows <= 2 * smaller.header.rows)?;
        Some(ProducersMerge {
            files: self.files.clone(),
            version: self.durability.version().clone(),
            number: self.producers.stored.next_number(),
            inputs: [*smaller, *larger],
        })
    }
}

impl LogWriter<'_> {
    /// Removes the files whose producers have all expired. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if a file can't be removed.
    pub fn expire_stored_producers(&mut self, expired_until: TimestampMs) -> Result<(), LogError> {
        self.remove_stored(|file| file.header.seen <= expired_until)
    }

    /// Replaces the two files with the merged one, unless they have changed meanwhile. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the disk has failed, and `Corrupt` if a file is damaged. See [`LogError::needs_producer_replay`].
    pub fn install_merged_producers(&mut self, merged: MergedProducers) -> Result<(), LogError> {
        let (plan, stored) = (merged.plan, &self.producers.stored);
        let is_current =
            plan.version == *self.durability.version() && plan.inputs.iter().all(|input| stored.all.contains(input));
        let installed = match merged.output {
            _ if !is_current => Ok(()),
            Ok(output) => self.unlocked(|files| install(files, output.name)).and_then(|()| {
                self.producers.stored.all.push(output);
                self.remove_stored(|file| plan.inputs.contains(file))
            }),
            Err(error) => Err(error),
        };
        // After a move, the file is in the old directory, which is removed as a whole.
        installed.and(self.unlocked(|files| files.remove(&temporary_path(files, plan.number))))
    }

    /// Removes the files that are unwanted. After a power cut they may be back, which is harmless.
    fn remove_stored(&mut self, is_unwanted: impl Fn(&StoredFile) -> bool) -> Result<(), LogError> {
        while let Some(file) = self.producers.stored.all.iter().copied().find(&is_unwanted) {
            self.unlocked(|files| files.remove(&file.name.path(files)))?;
            self.producers.stored.all.retain(|other| *other != file);
        }
        Ok(())
    }
}
