//! Checks and rebuilds the derived files of one segment while the log is in use.
//!
//! [`Log::index_check`] plans the work under the log's lock. [`IndexCheck::run`] reads the files outside the lock, and
//! writes new ones under temporary names. [`LogWriter::install_indexes`] renames them.

use std::ops::Range;
use std::path::PathBuf;

use types::Offset;

use crate::atomic_file::write_in_place;
use crate::file_names::{CHECKSUMS, INDEX, TIME_INDEX, TXN_INDEX};
use crate::log::derived::abort_scan::AbortScan;
use crate::log::derived::restore::Findings;
use crate::log::partition_log::ContentVersion;
use crate::log::{Log, LogWriter};
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::checksums::{Checksum, SegmentChecksums, read_derived};
use crate::segment::rebuild::IndexBuilder;
use crate::segment::{AbortedTransaction, aborted_transactions};

/// A check of one segment's derived files. Run it outside the log's lock.
#[derive(Debug)]
#[must_use = "nothing is checked until it runs"]
pub struct IndexCheck {
    files: LogFiles,
    config: LogConfig,
    version: ContentVersion,
    offsets: Range<Offset>,
    size_bytes: u64,
    is_closed: bool,
    /// The evidence of a closed segment.
    checksums: Option<SegmentChecksums>,
    /// The checksums of the offset index and the time index. `None` if the segment is unproven.
    indexes: Option<[Checksum; 2]>,
    aborted: Vec<AbortedTransaction>,
    /// Finds the aborted transactions of an unproven segment.
    abort_scan: Option<AbortScan>,
}

/// The rebuilt files of a segment. Dropping the value removes the files that weren't installed.
#[derive(Debug)]
#[must_use = "pass it to LogWriter::install_indexes"]
pub struct RebuiltIndexes {
    check: IndexCheck,
    builder: Option<IndexBuilder>,
    /// The temporary path and the final path of each new file.
    renames: Vec<(PathBuf, PathBuf)>,
}

impl Log {
    /// Prepares a check of the segment with this base offset, without reading any file. `None` if there is no such
    /// segment, or if its batches await a check or a repair.
    pub fn index_check(&self, base_offset: Offset) -> Option<IndexCheck> {
        let (closed, active) = (self.segments.closed_with(base_offset), self.segments.active());
        let (base, size_bytes, end) = closed.map_or(
            (active.base_offset, active.size_bytes, self.log_end_offset),
            |(segment, end)| (segment.base_offset, segment.size_bytes, end),
        );
        let checksums = closed.and_then(|(segment, _)| segment.checksums);
        let indexes = match closed {
            Some(_) => checksums.map(|known| [known.index, known.time_index]),
            None => active.is_proven.then(|| {
                [
                    active.offset_index.written_checksum(),
                    active.time_index.written_checksum(),
                ]
            }),
        };
        (base == base_offset && !self.damage.concerns(base)).then(|| IndexCheck {
            files: self.files.clone(),
            config: self.config().clone(),
            version: self.content_version(),
            offsets: base..end,
            size_bytes,
            is_closed: closed.is_some(),
            checksums,
            indexes,
            aborted: aborted_transactions::within(self.aborted.since(base), base..end).to_vec(),
            abort_scan: indexes.is_none().then(|| self.abort_scan(base, base)),
        })
    }

    /// Takes the base offsets of the segments in which a read or the startup has met a missing or wrong index.
    #[must_use]
    pub fn take_suspect_segments(&self) -> Vec<Offset> {
        self.files.suspects().take()
    }
}

impl LogWriter<'_> {
    /// Replaces the segment's derived files with the rebuilt ones, and logs a warning. Does nothing if the segment has
    /// changed since the check was prepared.
    ///
    /// # Errors
    /// `Storage` if a file can't be renamed. For the active segment, also the errors of [`IndexCheck::run`].
    pub fn install_indexes(&mut self, rebuilt: &mut RebuiltIndexes) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        let check = &rebuilt.check;
        let base_offset = check.offsets.start;
        let is_same = check.version == self.content_version()
            && check.files.directory() == self.directory()
            && !self.durability.flushes().is_given_up()
            && self.segments().any(|now| {
                now.base_offset == base_offset
                    && now.active != check.is_closed
                    && (now.active || now.size_bytes == check.size_bytes)
            });
        // If the files aren't installed, a later check tries again.
        self.files.suspects().add(base_offset);
        if !is_same {
            return Ok(());
        }
        self.changing(|log| log.replace_indexes(rebuilt))
    }

    fn replace_indexes(&mut self, rebuilt: &mut RebuiltIndexes) -> Result<(), LogError> {
        let (check, mut findings) = (&rebuilt.check, Findings::default());
        let base_offset = check.offsets.start;
        for (from, to) in &rebuilt.renames {
            self.unlocked(|files| files.fs().rename(from, to))
                .during("rename", from)?;
            findings.rebuilt(to);
        }
        rebuilt.renames.clear();
        self.durability.on_names_changed();
        if check.abort_scan.is_some() {
            self.aborted.replace(check.offsets.clone(), &check.aborted);
        }
        if check.is_closed {
            self.segments.set_checksums(base_offset, check.checksums);
        } else if let Some(builder) = rebuilt.builder.take() {
            let (recovery_point, aborted) = (self.recovery_point(), self.aborted.since(base_offset).to_vec());
            self.with_active(|active, files| {
                active.set_aborted(files, aborted, recovery_point)?;
                builder.install(&check.config, active)
            })?;
            ignore_passing(self.write_active_checksums())?;
        }
        if self.segments.are_proven() {
            self.aborted.set_unknown_from(None);
        }
        self.files.suspects().on_repaired(base_offset);
        findings.report(self.directory());
        Ok(())
    }
}

impl IndexCheck {
    /// Compares the files with their checksums, and rebuilds those that differ. Returns `None` if all are right, or if
    /// the segment is gone. The batches are read only for a rebuild. Blocks on the disk.
    ///
    /// # Errors
    /// `Corrupt` with the segment and the position if a rebuild meets a damaged batch. No file is changed then.
    /// `Storage` if the disk fails or is full.
    pub fn run(self) -> Result<Option<RebuiltIndexes>, LogError> {
        let mut rebuilt = RebuiltIndexes {
            check: self,
            builder: None,
            renames: Vec::new(),
        };
        let result = rebuilt.rebuild();
        let (suspects, base_offset) = (rebuilt.check.files.suspects(), rebuilt.check.offsets.start);
        match result {
            Ok(()) => Ok((!rebuilt.renames.is_empty()).then_some(rebuilt)),
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) => {
                if error.is_damage() {
                    suspects.on_damaged(base_offset);
                } else if error.is_passing() {
                    suspects.add(base_offset);
                }
                Err(error)
            }
        }
    }

    fn read(&self, suffix: &str) -> Result<Option<Vec<u8>>, LogError> {
        read_derived(self.files.fs(), &self.files.path(self.offsets.start, suffix))
    }

    fn are_indexes_right(&self) -> Result<bool, LogError> {
        let Some(indexes) = self.indexes else { return Ok(false) };
        for (suffix, checksum) in [INDEX, TIME_INDEX].into_iter().zip(indexes) {
            let content = self.read(suffix)?;
            let is_right = if self.is_closed {
                content.is_some_and(|content| Checksum::of(&content) == checksum)
            } else {
                checksum.prefix(&content.unwrap_or_default()).is_some()
            };
            if !is_right {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl RebuiltIndexes {
    fn rebuild(&mut self) -> Result<(), LogError> {
        let check = &mut self.check;
        if let Some(scan) = &check.abort_scan {
            let found = scan.run()?;
            check.aborted = found.damage.map_or(Ok(found.aborted), Err)?;
        }
        let mut contents = Vec::new();
        if !check.are_indexes_right()? {
            let mut builder = IndexBuilder::new(&check.files, check.offsets.start);
            builder.scan(&check.config, (check.size_bytes, Offset(i64::MAX)), |_| {})?;
            if check.is_closed {
                builder.close();
                check.checksums = Some(builder.checksums());
            }
            contents.extend(builder.contents());
            self.builder = Some(builder);
        }
        if let Some(mut checksums) = check.checksums {
            let aborted = aborted_transactions::encode(&check.aborted);
            checksums.txn_index = Checksum::of(&aborted);
            check.checksums = Some(checksums);
            for (suffix, content) in [(TXN_INDEX, aborted), (CHECKSUMS, checksums.encode())] {
                if check.read(suffix)?.unwrap_or_default() != content {
                    contents.push((suffix, content));
                }
            }
        }
        for (suffix, content) in contents {
            let (files, base_offset) = (&check.files, check.offsets.start);
            // Two checks of one segment may run at the same time. Startup removes files that end in `.tmp`.
            let temporary = files.path(base_offset, &format!("{suffix}.{}.tmp", files.suspects().next_number()));
            self.renames.push((temporary.clone(), files.path(base_offset, suffix)));
            let file = write_in_place(files.fs(), &temporary, &content).during("write", &temporary)?;
            file.sync_data().during("sync", &temporary)?;
        }
        Ok(())
    }
}

impl Drop for RebuiltIndexes {
    fn drop(&mut self) {
        for (temporary, _) in &self.renames {
            // The next startup removes a file that can't be removed now.
            let _ = self.check.files.remove(temporary);
        }
    }
}
