//! Checks `leader-epoch-checkpoint` at startup.
//!
//! The file is right if it equals its checked copy. Otherwise the batches decide between the two. The epochs are derived
//! from the batches only if both are wrong, because compaction may have removed the first batches of an epoch.

use records::BatchHeader;
use types::{LeaderEpoch, Offset};

use crate::atomic_file::read_text_leniently;
use crate::checked_copy::{StoredCopy, copy_path, write_copy, write_with_copy};
use crate::file_names::{LEADER_EPOCH_CHECKPOINT, LOG};
use crate::log::derived::Proofs;
use crate::log::epoch_cache::{EpochCache, EpochEntry};
use crate::log::{Log, LogWriter};
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::scan::SegmentScan;

/// The first offset and the end offset of each run of batches with the same leader epoch.
#[derive(Debug, Default)]
pub(super) struct EpochRuns(Vec<(LeaderEpoch, Offset, Offset)>);

/// What has to be written once the log is open.
#[derive(Debug, Default)]
pub(super) enum EpochRepair {
    #[default]
    Nothing,
    /// The file has this text, which is right, but it has no copy.
    Copy(String),
    Both,
}

impl EpochRuns {
    pub(super) fn note(&mut self, header: &BatchHeader) {
        self.add((header.leader_epoch, header.base_offset, header.next_offset()));
    }

    fn add(&mut self, run: (LeaderEpoch, Offset, Offset)) {
        match self.0.last_mut() {
            _ if run.0.0 < 0 => {}
            Some(last) if last.0 == run.0 => last.2 = run.2,
            _ => self.0.push(run),
        }
    }

    /// Adds the batches of a segment that end at or below `end`, up to the first damaged one.
    fn read(&mut self, files: &LogFiles, base_offset: Offset, end: Offset) -> Result<(), LogError> {
        let path = files.path(base_offset, LOG);
        let mut scan = SegmentScan::open(files, base_offset, files.fs().file_len(&path).during("stat", &path)?)?;
        loop {
            match scan.next_header() {
                Ok(Some(located)) if located.header.next_offset() <= end => self.note(&located.header),
                Err(error) if !error.is_damage() => return Err(error),
                _ => return Ok(()),
            }
        }
    }

    /// The entries of `epochs` that start before the last batch ends.
    fn cover<'a>(&self, epochs: &'a EpochCache) -> &'a [EpochEntry] {
        let (entries, end) = (epochs.entries(), self.0.last().map_or(Offset::ZERO, |(_, _, end)| *end));
        let count = entries.partition_point(|entry| entry.start_offset < end);
        entries.get(..count).unwrap_or_default()
    }

    /// Whether `epochs` gives each batch from `log_start` on its epoch.
    fn agree_with(&self, epochs: &EpochCache, log_start: Offset) -> bool {
        // A batch's CRC doesn't cover its epoch. If the epochs don't rise, a batch is damaged and proves nothing.
        let rise = self.0.is_sorted_by_key(|(epoch, ..)| *epoch);
        let mut readable = self.0.iter().filter(|(_, _, end)| *end > log_start);
        !rise
            || readable.all(|(epoch, first, end)| {
                [log_start.max(*first), end.plus(-1)].map(|offset| epochs.epoch_at(offset)) == [Some(*epoch); 2]
            })
    }
}

impl Proofs {
    /// Whether `leader-epoch-checkpoint` or its copy has to be written.
    pub(in crate::log) fn epochs_need_repair(&self) -> bool {
        !matches!(self.epochs, EpochRepair::Nothing)
    }

    /// Reads the leader epochs. `None` means that recovery has to derive them from the batches.
    pub(in crate::log) fn read_epochs(
        &mut self,
        files: &LogFiles,
        log_start: Offset,
    ) -> Result<Option<EpochCache>, LogError> {
        let path = files.directory().join(LEADER_EPOCH_CHECKPOINT);
        let text = read_text_leniently(files.fs(), &path).during("read", &path)?;
        let copy = StoredCopy::read(files.fs(), &path).during("read", &copy_path(&path))?;
        self.findings.has_evidence |= copy != StoredCopy::Missing;
        if let Some(epochs) = copy.text().filter(|copy| text.as_deref() == Some(copy)) {
            return Ok(EpochCache::decode(epochs));
        }
        let mut runs = EpochRuns::default();
        for (base_offset, proof) in &mut self.segments {
            match proof.epochs.take() {
                Some(known) => known.0.into_iter().for_each(|run| runs.add(run)),
                None => runs.read(files, *base_offset, self.trusted)?,
            }
        }
        let right = |text: Option<&str>| EpochCache::decode(text?).filter(|epochs| runs.agree_with(epochs, log_start));
        let (from_copy, from_file) = (right(copy.text()), right(text.as_deref()));
        match (&from_copy, from_file) {
            (None, Some(epochs)) => {
                self.findings.lacks_evidence(&copy_path(&path));
                self.epochs = EpochRepair::Copy(text.unwrap_or_default());
                return Ok(Some(epochs));
            }
            // An earlier release has only added an epoch without records, as it does at each start.
            (Some(copied), Some(found)) if runs.cover(copied) == runs.cover(&found) => {
                self.epochs = EpochRepair::Both;
                return Ok(from_copy);
            }
            _ => {}
        }
        // The first flush creates the file, so a log without synced batches may lack it.
        if text.is_some() || copy != StoredCopy::Missing || !runs.0.is_empty() {
            self.findings.rebuilt(&path);
            self.epochs = EpochRepair::Both;
        }
        Ok(from_copy)
    }
}

impl Log {
    pub(super) fn repair_epochs(&self, repair: &EpochRepair) -> Result<(), LogError> {
        let (fs, path) = (self.files.fs(), self.directory().join(LEADER_EPOCH_CHECKPOINT));
        let written = match repair {
            EpochRepair::Nothing => Ok(()),
            EpochRepair::Copy(text) => write_copy(fs, &path, text),
            EpochRepair::Both => write_with_copy(fs, &path, &self.epochs.encode()),
        };
        // After a temporary error, the next startup finds the same difference.
        ignore_passing(written.during("write", &path))
    }
}

impl LogWriter<'_> {
    /// Whether the checked copy has the epochs of all records. Startup drops an epoch without records anyway.
    pub(in crate::log) fn are_epochs_stored(&mut self) -> Result<bool, LogError> {
        let path = self.directory().join(LEADER_EPOCH_CHECKPOINT);
        let copy = self
            .unlocked(|files| StoredCopy::read(files.fs(), &path))
            .during("read", &copy_path(&path))?;
        let offsets = Offset::ZERO..self.log_end_offset;
        let stored = copy.text().and_then(EpochCache::decode);
        Ok(stored.is_some_and(|stored| stored.within(offsets.clone()) == self.epochs.within(offsets)))
    }
}
