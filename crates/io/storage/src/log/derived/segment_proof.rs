//! Checks the indexes of one segment at startup, before recovery relies on them.

use types::Offset;

use crate::atomic_file::write_in_place;
use crate::file_names::{ACTIVE_CHECKSUMS, CHECKSUMS, INDEX, LOG, TIME_INDEX, TXN_INDEX};
use crate::log::derived::epochs::EpochRuns;
use crate::log::derived::restore::Findings;
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext};
use crate::log_files::LogFiles;
use crate::segment::checksums::{Checksum, SegmentChecksums, read_derived};
use crate::segment::rebuild::IndexBuilder;
use crate::segment::{AbortedTransaction, aborted_transactions};

/// What is known about the part of a segment below the recovery point.
#[derive(Debug, Default)]
pub(super) struct SegmentProof {
    /// The evidence that was found on the disk, and that describes the segment.
    pub(super) stored: Option<SegmentChecksums>,
    /// The evidence for a closed segment's offset index and time index.
    pub(super) indexes: Option<SegmentChecksums>,
    /// Whether a damaged batch has kept the offset index and the time index from being proven.
    pub(super) is_unproven: bool,
    /// The content of `.txnindex`, right or wrong.
    pub(super) txn_index: Vec<u8>,
    /// The proven entries of `.txnindex`. They are all whose markers are below `aborted_end`.
    pub(super) aborted: Vec<AbortedTransaction>,
    pub(super) aborted_end: Offset,
    /// Whether there may be markers between `aborted_end` and the recovery point.
    pub(super) has_markers: bool,
    /// The leader epochs of the batches, if all of them were read.
    pub(super) epochs: Option<EpochRuns>,
}

/// A segment that holds records below the recovery point.
#[derive(Debug)]
pub(super) struct TrustedSegment<'a> {
    pub(super) files: &'a LogFiles,
    pub(super) config: &'a LogConfig,
    pub(super) base_offset: Offset,
    /// The offset from which recovery checks the log.
    pub(super) trusted: Offset,
    /// Whether recovery loads the segment as it is. Otherwise it reopens the segment and scans its end.
    pub(super) is_closed: bool,
    /// Whether the files were written for all batches, by a roll or a clean shutdown.
    pub(super) is_finished: bool,
}

impl TrustedSegment<'_> {
    /// Checks the segment's indexes, and rebuilds the offset index and the time index if necessary.
    pub(super) fn prove(&self, findings: &mut Findings) -> Result<SegmentProof, LogError> {
        let (fs, path) = (self.files.fs(), self.files.path(self.base_offset, LOG));
        let length = fs.file_len(&path).during("stat", &path)?;
        let mut proof = SegmentProof {
            aborted_end: self.base_offset,
            ..SegmentProof::default()
        };
        if length == 0 && !self.is_closed {
            return Ok(proof);
        }
        proof.stored = self.read_evidence(length, findings)?;
        let is_listed = self.prove_aborted(&mut proof)?;
        let is_covered = proof.stored.is_some_and(|stored| {
            stored.size_bytes == length || (!self.is_closed && stored.last_batch.next_offset >= self.trusted)
        });
        let mut builder = None;
        if let Some(stored) = &proof.stored {
            if self.is_closed {
                proof.indexes = Some(*stored);
                if self.has_length(INDEX, stored.index)? & self.has_length(TIME_INDEX, stored.time_index)? {
                    proof.has_markers = !is_listed;
                    return Ok(proof);
                }
            } else if let [Some(index), Some(time_index)] = self.read_indexes(stored, findings)? {
                if is_covered {
                    self.replace(INDEX, &index)?;
                    self.replace(TIME_INDEX, &time_index)?;
                    proof.has_markers = !is_listed;
                    return Ok(proof);
                }
                builder = Some(IndexBuilder::resume(self.files, stored, &index, &time_index));
            }
        }
        // A resumed scan doesn't see the markers of the batches that it skips.
        proof.has_markers = builder.is_some() && !is_listed;
        match self.rebuild(builder, length, &mut proof, findings) {
            Err(error) if error.is_damage() => {
                proof.is_unproven = proof.indexes.is_none();
                proof.has_markers = !(is_listed && is_covered);
                self.files.suspects().add(self.base_offset);
            }
            rebuilt => rebuilt?,
        }
        Ok(proof)
    }

    /// Reads the evidence that describes the most of the segment.
    fn read_evidence(&self, length: u64, findings: &mut Findings) -> Result<Option<SegmentChecksums>, LogError> {
        let mut paths = vec![self.files.path(self.base_offset, CHECKSUMS)];
        paths.extend((!self.is_closed).then(|| self.files.directory().join(ACTIVE_CHECKSUMS)));
        let mut best: Option<SegmentChecksums> = None;
        for path in &paths {
            let Some(content) = read_derived(self.files.fs(), path)? else {
                continue;
            };
            findings.has_evidence = true;
            if let Some(found) = SegmentChecksums::decode(&content)
                && found.base_offset == self.base_offset
                && (!self.is_closed || found.size_bytes == length)
                && best.is_none_or(|best| best.size_bytes <= found.size_bytes)
                && found.describes(self.files, length)?
            {
                best = Some(found);
            }
        }
        if let Some(path) = paths.last().filter(|_| best.is_none() && self.is_finished) {
            findings.lacks_evidence(path);
        }
        Ok(best)
    }

    /// Reads `.txnindex`. Returns whether it matches the evidence.
    fn prove_aborted(&self, proof: &mut SegmentProof) -> Result<bool, LogError> {
        let content = read_derived(self.files.fs(), &self.files.path(self.base_offset, TXN_INDEX))?;
        if content.is_none() && bugs::is_planted(bugs::Bug::TrustMissingIndexes) {
            proof.aborted_end = self.trusted;
            return Ok(true);
        }
        proof.txn_index = content.unwrap_or_default();
        let Some(stored) = proof.stored else { return Ok(false) };
        let Some(prefix) = stored.txn_index.prefix(&proof.txn_index) else {
            return Ok(false);
        };
        let end = stored.last_batch.next_offset;
        let later = aborted_transactions::decode(proof.txn_index.get(prefix.len()..).unwrap_or_default());
        if later.first().is_some_and(|entry| entry.last_offset < end) {
            return Ok(false);
        }
        (proof.aborted, proof.aborted_end) = (aborted_transactions::decode(prefix), end);
        Ok(true)
    }

    fn has_length(&self, suffix: &str, checksum: Checksum) -> Result<bool, LogError> {
        let path = self.files.path(self.base_offset, suffix);
        match self.files.fs().file_len(&path).during("stat", &path) {
            Err(error) if error.is_not_found() => Ok(false),
            length => Ok(length? == checksum.bytes),
        }
    }

    /// The parts of the offset index and the time index that `stored` covers. A part that differs is `None`.
    fn read_indexes(
        &self,
        stored: &SegmentChecksums,
        findings: &mut Findings,
    ) -> Result<[Option<Vec<u8>>; 2], LogError> {
        let mut read = |suffix, checksum: Checksum| -> Result<_, LogError> {
            let path = self.files.path(self.base_offset, suffix);
            let content = checksum.read(self.files.fs(), &path)?;
            if content.is_none() {
                findings.rebuilt(&path);
            }
            Ok(content)
        };
        Ok([read(INDEX, stored.index)?, read(TIME_INDEX, stored.time_index)?])
    }

    fn rebuild(
        &self,
        resumed: Option<IndexBuilder>,
        length: u64,
        proof: &mut SegmentProof,
        findings: &mut Findings,
    ) -> Result<(), LogError> {
        let is_whole = resumed.is_none();
        let mut builder = resumed.unwrap_or_else(|| IndexBuilder::new(self.files, self.base_offset));
        let end = if self.is_closed { Offset(i64::MAX) } else { self.trusted };
        let mut epochs = EpochRuns::default();
        builder.scan(self.config, (length, end), |header| {
            proof.has_markers |= header.is_control() && header.base_offset >= proof.aborted_end;
            epochs.note(header);
        })?;
        proof.epochs = is_whole.then_some(epochs);
        if self.is_closed {
            builder.close();
            proof.indexes = Some(builder.checksums());
        }
        for (suffix, content) in builder.contents() {
            // An unfinished segment's files may lack their newest entries, so a difference proves no damage.
            if self.replace(suffix, &content)? && self.is_finished && is_whole {
                findings.rebuilt(&self.files.path(self.base_offset, suffix));
            }
        }
        Ok(())
    }

    /// Makes an index file hold `content`. Returns whether the file lacked some of it.
    fn replace(&self, suffix: &str, content: &[u8]) -> Result<bool, LogError> {
        let (fs, path) = (self.files.fs(), self.files.path(self.base_offset, suffix));
        let found = read_derived(fs, &path)?;
        // A closed segment has both files, even if they are empty.
        let found = found.or_else(|| (!self.is_closed).then(Vec::new));
        if found.as_deref() == Some(content) {
            return Ok(false);
        }
        match write_in_place(fs, &path, content).during("write", &path) {
            // The log must open on a full disk. Without its file, an index only makes reads slower.
            Err(error) if error.is_passing() => {
                self.files.suspects().add(self.base_offset);
                if !self.is_closed {
                    // Recovery then indexes the whole segment again.
                    self.files.remove(&self.files.path(self.base_offset, INDEX))?;
                }
            }
            written => drop(written?),
        }
        Ok(!found.is_some_and(|found| found.starts_with(content)))
    }
}
