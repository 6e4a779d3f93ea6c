//! Notices at startup that whole segments are missing, without reading any batch.
//!
//! An empty segment takes the place of missing ones. Its records count as damaged (CHECK-2), so they are repaired like
//! any others. The missing segments may have held abort markers, so the last stable offset stays below the transactions
//! that were open before them (DERIVED-4).
//!
//! MISSING-1: before a log deletes its first segments, it writes their end to `klamm.start`. The checkpoint of the log
//! start offset follows later, so after a kill only this file tells deleted segments from missing ones.
//!
//! MISSING-2: before the log start offset passes missing segments, `klamm.lost` has their end. A former replica may
//! still have their records, and must not take them for deleted.

use types::{Offset, TimestampMs};

use crate::atomic_file::{read_text_leniently, write_file_atomically, write_in_place};
use crate::file_names::{ACTIVE_CHECKSUMS, DELETED_BELOW, LOG, LOST_BELOW, PARTITION_METADATA};
use crate::file_system::OpenMode;
use crate::log::{Log, LogWriter, OpenInput, partition_metadata, read_topic_id, topic_id_text};
use crate::log_error::{LogError, StorageContext};
use crate::offset_file;
use crate::segment::batch_rules::are_missing;
use crate::segment::checksums::{SegmentChecksums, read_derived};
use crate::segment::{ActiveSegment, ClosedSegment};

impl Log {
    /// The offset below which records were lost, and not deleted (MISSING-2).
    #[must_use]
    pub fn lost_below(&self) -> Offset {
        self.damage.lost_below
    }

    /// Reads `klamm.lost`. If it is damaged, all records below the log start offset may have been lost.
    pub(super) fn load_lost_below(&mut self) -> Result<(), LogError> {
        let path = self.directory().join(LOST_BELOW);
        if let Some(text) = read_text_leniently(self.files.fs(), &path).during("read", &path)? {
            self.damage.lost_below = offset_file::decode(&text).unwrap_or(self.log_start_offset);
        }
        Ok(())
    }

    /// Notes that the log is incomplete if it has no segment, or once had one after the segment at `last`.
    pub(super) fn check_last_segment(&mut self, last: Option<Offset>) -> Result<(), LogError> {
        let evidence = read_derived(self.files.fs(), &self.directory().join(ACTIVE_CHECKSUMS))?;
        let active = evidence.and_then(|content| SegmentChecksums::decode(&content));
        if last.is_none() || active.map(|active| active.base_offset) > last {
            tracing::warn!(directory = %self.directory().display(), effect = "the replica counts as unclean",
                "the last segment of a log is missing");
            self.note_incomplete(None)?;
            self.files.forget_active_evidence()?;
        }
        Ok(())
    }

    /// Finds segments that are missing at the start of the log. After a power cut, both the checkpointed log start
    /// offset and `klamm.start` may only be outdated. The repair then finds that no replica has these records.
    pub(super) fn check_first_segment(&mut self, input: &OpenInput) -> Result<(), LogError> {
        let mut start = input.log_start_offset;
        if are_missing(start..self.segments.first_base_offset()) {
            let path = self.directory().join(DELETED_BELOW);
            let text = read_text_leniently(self.files.fs(), &path).during("read", &path)?;
            start = start.max(text.as_deref().and_then(offset_file::decode).unwrap_or(start));
        }
        // Without any checkpoint, the log start offset is unknown.
        let is_known = input.kept_writes || input.high_watermark > Offset::ZERO;
        if is_known && are_missing(start..self.segments.first_base_offset()) {
            self.writer().insert_empty_segment(start, input.now)?;
            self.aborted.doubt_from(start);
        }
        Ok(())
    }

    /// Finds the segments that end too early.
    pub(super) fn find_missing_segments(&mut self, input: &OpenInput) -> Result<(), LogError> {
        let closed = self.segments.closed().iter().enumerate();
        let ends = closed.map(|(at, segment)| {
            let reached = segment.checksums.map(|known| known.last_batch.next_offset);
            (segment.base_offset, reached, self.segments.end_of_closed(at))
        });
        for (base_offset, reached, end) in ends.collect::<Vec<_>>() {
            match reached {
                Some(reached) if are_missing(reached..end) => {
                    let decided = self.decided_before(reached, base_offset)?;
                    self.aborted.doubt_from(decided);
                    self.writer().insert_empty_segment(reached, input.now)?;
                }
                Some(reached) if reached <= end => {}
                _ => _ = self.suspect(base_offset),
            }
        }
        if !self.segments.active().is_proven {
            self.suspect(self.segments.active().base_offset);
        }
        match self.damage.first_segment() {
            Some(_) => self.note_incomplete(None),
            None => Ok(()),
        }
    }
}

impl LogWriter<'_> {
    /// Durably raises [`Log::lost_below`].
    ///
    /// # Errors
    /// `Storage` if the file can't be written.
    pub fn note_lost_below(&mut self, offset: Offset) -> Result<(), LogError> {
        if offset > self.damage.lost_below {
            let path = self.directory().join(LOST_BELOW);
            self.unlocked(|files| write_file_atomically(files.fs(), &path, offset_file::encode(offset).as_bytes()))
                .during("write", &path)?;
            self.damage.lost_below = offset;
        }
        Ok(())
    }

    /// Creates the directory and the segment of an empty log again, if they were removed while the broker ran. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// `Storage` if a file can't be created. `Poisoned` if an earlier write or sync failed.
    pub fn restore_if_empty(&mut self, now: TimestampMs) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        let active = self.segments.active();
        let (base_offset, path) = (active.base_offset, active.path().to_owned());
        if self.size_bytes() > 0 || self.unlocked(|files| files.fs().exists(&path)).during("stat", &path)? {
            return Ok(());
        }
        self.restore_directory()?;
        let created = self.unlocked(|files| ActiveSegment::create(files, base_offset, now))?;
        self.segments.replace_active(created);
        self.durability.on_names_changed();
        self.bypass_next();
        self.close_spare_files()
    }

    /// Creates the partition's directory again, if it was removed while the broker ran.
    pub(super) fn restore_directory(&mut self) -> Result<(), LogError> {
        let topic_id = self.topic_id;
        let has_restored = self.unlocked(|files| -> Result<bool, LogError> {
            let (fs, directory) = (files.fs(), files.directory());
            if !fs.exists(directory).during("stat", directory)? {
                crate::create_dir_durably(fs, directory).during("create", directory)?;
            }
            let lacks_id = read_topic_id(fs, directory).during("read", directory)? != Some(topic_id);
            if lacks_id {
                partition_metadata::write(fs, directory, topic_id)?;
            }
            Ok(lacks_id)
        })?;
        if has_restored {
            self.durability.on_names_changed();
        }
        Ok(())
    }

    /// Writes `partition.metadata` again if it is damaged, which a start from a summary doesn't notice. Blocks on the disk.
    ///
    /// # Errors
    /// `Storage` if the file can't be read or written.
    pub fn restore_topic_id(&mut self) -> Result<(), LogError> {
        let (topic_id, path) = (self.topic_id, self.directory().join(PARTITION_METADATA));
        if self
            .unlocked(|files| read_topic_id(files.fs(), files.directory()))
            .during("read", &path)?
            != Some(topic_id)
            && self.unlocked(|files| files.fs().exists(&path)).during("stat", &path)?
        {
            tracing::warn!(path = %path.display(), "rewriting a damaged topic id");
            let text = topic_id_text(topic_id);
            self.unlocked(|files| write_file_atomically(files.fs(), &path, text.as_bytes()))
                .during("write", &path)?;
            self.durability.on_names_changed();
        }
        Ok(())
    }

    /// Lets the empty segment at the start of the log begin at `base_offset`. The log start offset lies inside a batch,
    /// which starts there.
    ///
    /// # Errors
    /// `Storage` if a file can't be removed or created. `Poisoned` if an earlier write or sync failed.
    pub fn extend_lost_start(&mut self, base_offset: Offset, now: TimestampMs) -> Result<(), LogError> {
        self.check_not_poisoned()?;
        let first = self.segments.closed().first();
        let empty = first.filter(|first| first.size_bytes == 0 && base_offset < first.base_offset);
        let Some(old) = empty.map(|empty| empty.base_offset) else {
            return Ok(());
        };
        // After a crash between these steps, the next startup finds the same segments missing.
        self.unlocked(|files| files.remove_segment(old))?;
        self.insert_empty_segment(base_offset, now)?;
        self.segments
            .replace_closed(0, 2, ClosedSegment::found(base_offset, 0, None, now));
        Ok(())
    }

    /// Announces that the log is about to lose its segments below `offset` (MISSING-1). A full disk doesn't stop that.
    pub(super) fn note_deletion_below(&mut self, offset: Offset) -> Result<(), LogError> {
        let (path, text) = (self.directory().join(DELETED_BELOW), offset_file::encode(offset));
        self.unlocked(
            |files| match write_in_place(files.fs(), &path, text.as_bytes()).during("write", &path) {
                Err(error) if error.is_passing() || error.is_not_found() => files.remove(&path),
                written => written.map(drop),
            },
        )
    }

    /// Makes an empty, unproven segment stand for the records from `base_offset` on, unless there is one already.
    pub(super) fn insert_empty_segment(&mut self, base_offset: Offset, now: TimestampMs) -> Result<(), LogError> {
        if self.segment_at(base_offset).is_none() {
            let path = self.files.path(base_offset, LOG);
            let created = self.unlocked(|files| files.fs().open(&path, OpenMode::CREATE));
            created.during("create", &path)?;
            self.segments
                .insert_closed(ClosedSegment::found(base_offset, 0, None, now));
            self.durability.on_names_changed();
            self.cleaner.on_installed();
        }
        self.segments.set_checksums(base_offset, None);
        self.suspect(base_offset);
        Ok(())
    }
}
