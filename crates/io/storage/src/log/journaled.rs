//! A log and its directory's journal: what the journal gets from appends, and what a start gets back from it.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use journal::Tail;
use partition::erasure::position_of;
use records::BatchHeader;
use types::{Offset, TopicId};

use crate::file_age::set_age;
use crate::file_names::{LOG, PARTITION_METADATA, parse_segment_file, segment_file};
use crate::file_system::{FileSystem, OpenMode};
use crate::journal::{JournalLink, LogTail};
use crate::log::{Log, OpenInput, partition_metadata};
use crate::log_error::{LogError, StorageContext};

impl Log {
    /// The offset below which records survive a power cut, in the segments or in the journal. It is at least the recovery point.
    #[must_use]
    pub fn durable_end(&self) -> Offset {
        self.log_tail().durable_end()
    }

    /// What a commit of the journal needs of this log.
    #[must_use]
    pub fn log_tail(&self) -> &Arc<LogTail> {
        &self.durability.flushes().tail
    }

    /// Lets the journal take this log's appends. The journal must have no entries of the log beyond its end.
    pub fn join_journal(&mut self, link: JournalLink) {
        let _ = self.log_tail().link.set(link);
        self.log_tail().on_synced(self.recovery_point());
    }

    /// Makes the journal drop its copies of removed records, if it could otherwise hold them beyond `deadline_ms` after their write.
    pub fn erase_journal_within(&self, deadline_ms: i64) {
        if let Some(link) = self.log_tail().link.get().filter(|_| deadline_ms < journal::HOLDS_MS) {
            link.journal.erase();
        }
    }

    /// Starts the tail anew, after the log was opened, truncated or moved. The log is durable below `durable_end`.
    pub(super) fn restart_tail(&self, durable_end: Offset) {
        let durable_end = durable_end.min(self.log_end_offset).max(self.recovery_point());
        self.log_tail().change(|tail| {
            tail.restart(durable_end, self.log_end_offset);
            // A replay recreates a directory only for entries from offset 0 on.
            if self.log_end_offset > Offset::ZERO && !self.durability.is_directory_synced() {
                tail.bypass_next();
            }
        });
    }

    /// Makes the next append bypass the journal, so that it is durable only with all earlier changes of the log's files.
    pub(super) fn bypass_next(&self) {
        self.log_tail().change(Tail::bypass_next);
    }

    /// Whether the journal would take these batches now.
    pub(super) fn journal_takes(&self, headers: &[BatchHeader]) -> bool {
        let (bytes, most_bytes) = (
            headers.iter().map(BatchHeader::size_bytes).sum(),
            self.log_tail().most_waiting(),
        );
        let takes = |first: &BatchHeader| {
            self.log_tail()
                .change(|it| it.takes(first.base_offset, bytes, most_bytes))
        };
        headers.first().is_some_and(takes)
    }

    /// Gives the journal a batch that the segment has got.
    pub(super) fn journal_batch(&self, header: &BatchHeader, bytes: &[u8]) {
        let (tail, offsets) = (self.log_tail(), header.base_offset..header.next_offset());
        let is_promised = self.config.flush_messages.is_some() || self.config.flush_ms.is_some();
        tail.is_promised.store(is_promised, Ordering::Relaxed);
        let most_bytes = tail.most_waiting();
        tail.change(|tail| tail.on_append(offsets, bytes, most_bytes));
    }

    /// Appends the journal's batches that recovery hasn't found in the segment (JOURNAL-5). The derived state follows later.
    pub(super) fn replay(&mut self, link: &JournalLink, input: &OpenInput) -> Result<(), LogError> {
        let found_end = self.log_end_offset;
        if input.clean_shutdown {
            return Ok(());
        }
        for batches in link.journal.batches_from(link.id, found_end) {
            if !self.replay_entry(&batches?)? {
                break;
            }
        }
        if self.log_end_offset > found_end {
            tracing::debug!(directory = %self.directory().display(), from = %found_end, to = %self.log_end_offset,
                "restored records from the journal");
            // The power cut has also taken the file's time of these appends (RET-4).
            let active = self.segments.active_mut();
            active.last_append = active.last_append.max(input.now);
            set_age(self.files.fs(), active.path(), active.last_append);
            if input.kept_writes || found_end < input.recovery_point {
                // Something has shortened the log, and may have taken more than the journal had.
                self.note_incomplete(None)?;
            }
            if found_end < input.recovery_point {
                // These records will count as synced.
                self.make_cut_durable()?;
            }
        }
        if self.log_end_offset < input.recovery_point && link.journal.holds_beyond(link.id, self.log_end_offset) {
            link.journal.keep_entries(link.id);
        }
        Ok(())
    }

    /// Returns false if the batches don't continue the log.
    fn replay_entry(&mut self, batches: &bytes::Bytes) -> Result<bool, LogError> {
        for batch in records::batches(batches, records::Tail::Whole) {
            let Some(batch) = batch.ok().filter(|batch| batch.check_crc().is_ok()) else {
                return Ok(false);
            };
            let (header, active) = (&batch.header, self.segments.active());
            if header.next_offset() <= self.log_end_offset {
                continue;
            }
            let continues = header.base_offset == self.log_end_offset
                && self.latest_epoch().is_none_or(|latest| latest <= header.leader_epoch)
                && active.reaches(header.last_offset());
            if !continues {
                return Ok(false);
            }
            // The journal keeps erased records for up to a minute (ERASED-2).
            self.writer().doubt_erasure_from(position_of(header))?;
            let active = self.segments.active();
            let file = active.file(self.files.fs())?;
            let written = file.write_all_at(&batch.bytes, active.size_bytes);
            written.during("write", active.path())?;
            self.add_scanned(header)?;
        }
        Ok(true)
    }

    /// Gives a new log the directory, the topic id and the empty segment that a power cut has taken, so that a start replays it.
    /// A directory of another topic stays as it is.
    ///
    /// # Errors
    /// `Storage` if the disk fails or is full.
    pub fn recreate(file_system: &dyn FileSystem, directory: &Path, topic_id: TopicId) -> Result<(), LogError> {
        file_system.create_dir_all(directory).during("create", directory)?;
        let found = partition_metadata::read_topic_id(file_system, directory);
        match found.during("read", &directory.join(PARTITION_METADATA))? {
            Some(other) if other != topic_id => return Ok(()),
            Some(_) => {}
            None => partition_metadata::write(file_system, directory, topic_id)?,
        }
        let names = file_system.read_dir(directory).during("list", directory)?;
        if !names.iter().any(|name| parse_segment_file(name, LOG).is_some()) {
            let path = segment_file(directory, Offset::ZERO, LOG);
            file_system.open(&path, OpenMode::CREATE).during("create", &path)?;
        }
        Ok(())
    }
}
