//! Restores the derived files when a log is opened. [`Proofs::gather`] runs before recovery, and
//! [`Log::restore_derived`] after it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use types::Offset;

use crate::file_names::{ACTIVE_CHECKSUMS, CHECKSUMS, SNAPSHOT, TXN_INDEX};
use crate::log::derived::abort_scan::FoundAborts;
use crate::log::derived::epochs::EpochRepair;
use crate::log::derived::segment_proof::{SegmentProof, TrustedSegment};
use crate::log::{Log, LogWriter, OpenInput};
use crate::log_config::LogConfig;
use crate::log_error::{LogError, StorageContext, ignore_passing};
use crate::log_files::LogFiles;
use crate::segment::checksums::{Checksum, SegmentChecksums};
use crate::segment::{AbortedTransaction, aborted_transactions};

/// Maximum number of files that one warning names.
const NAMED: usize = 6;

/// What was found out about a log's derived files before recovery.
#[derive(Debug, Default)]
pub(in crate::log) struct Proofs {
    /// The offset from which recovery checks the log.
    pub(super) trusted: Offset,
    /// The segments that hold records below `trusted`, by base offset.
    pub(super) segments: BTreeMap<Offset, SegmentProof>,
    pub(super) epochs: EpochRepair,
    pub(super) findings: Findings,
}

/// The names of the files that were missing or wrong, for one warning.
#[derive(Debug, Default)]
pub(super) struct Findings {
    rebuilt: BTreeSet<String>,
    /// Klamm's own files. A log of Kafka or an earlier release has none of them, which is no damage.
    lacking: BTreeSet<String>,
    /// Whether the log has any of Klamm's own files.
    pub(super) has_evidence: bool,
}

/// A segment whose `.txnindex` is being restored.
struct Restoring {
    offsets: Range<Offset>,
    proof: SegmentProof,
    /// Whether the batches from `proof.aborted_end` on have to be searched for aborted transactions.
    needs_scan: bool,
}

impl Findings {
    pub(super) fn rebuilt(&mut self, path: &Path) {
        self.rebuilt.insert(name_of(path));
    }

    pub(super) fn lacks_evidence(&mut self, path: &Path) {
        self.lacking.insert(name_of(path));
    }

    /// Logs one warning for all files, if there are any.
    pub(super) fn report(mut self, directory: &Path) {
        if self.has_evidence {
            self.rebuilt.append(&mut self.lacking);
        }
        if !self.rebuilt.is_empty() {
            let named: Vec<&str> = self.rebuilt.iter().take(NAMED).map(String::as_str).collect();
            tracing::warn!(
                directory = %directory.display(), file_count = self.rebuilt.len(), files = named.join(", "),
                "rebuilding derived files that are missing, outdated or damaged"
            );
        }
    }
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

impl Proofs {
    /// Checks the indexes below the recovery point, and rebuilds the offset indexes and time indexes that are wrong.
    pub(in crate::log) fn gather(
        files: &LogFiles,
        config: &LogConfig,
        bases: &[Offset],
        input: &OpenInput,
    ) -> Result<Self, LogError> {
        let trusted = if input.clean_shutdown {
            Offset(i64::MAX)
        } else {
            input.recovery_point
        };
        let mut proofs = Self {
            trusted,
            ..Self::default()
        };
        for (at, base_offset) in bases.iter().enumerate().filter(|(_, base)| **base < trusted) {
            let is_closed = bases.get(at + 1).is_some_and(|next| *next <= trusted);
            let segment = TrustedSegment {
                files,
                config,
                base_offset: *base_offset,
                trusted,
                is_closed,
                is_finished: is_closed || input.clean_shutdown,
            };
            let proof = segment.prove(&mut proofs.findings)?;
            proofs.segments.insert(*base_offset, proof);
        }
        Ok(proofs)
    }

    /// Has a segment searched for aborted transactions from `offset` on. The journal has restored batches there that lie
    /// below the recovery point, and the segment's files know nothing of them.
    pub(in crate::log) fn doubt_aborts(&mut self, base_offset: Offset, offset: Offset) {
        let proof = self.segments.entry(base_offset).or_default();
        proof.has_markers = true;
        proof.aborted_end = proof.aborted_end.min(offset);
    }
}

impl Log {
    /// Restores the producer states and the aborted transactions after recovery, and writes the derived files that
    /// differ. Logs one warning if files were missing or wrong.
    pub(in crate::log) fn restore_derived(&mut self, mut proofs: Proofs, input: &OpenInput) -> Result<(), LogError> {
        // A clean shutdown has written a snapshot at the log end.
        let expects_snapshot = input.clean_shutdown && self.size_bytes() > 0;
        let snapshot = self.files.path(self.log_end_offset, SNAPSHOT);
        let lacks_snapshot = |log: &Self| -> Result<bool, LogError> {
            Ok(expects_snapshot && !log.files.fs().exists(&snapshot).during("stat", &snapshot)?)
        };
        if lacks_snapshot(self)? {
            proofs.findings.rebuilt(&snapshot);
        }
        // Only lost writes or damage can make a snapshot above the recovery point disagree with the batches. Without them,
        // the batches that recovery has just checked needn't be read again.
        let is_intact = input.kept_writes && !input.distrusts_cache && !self.was_incomplete();
        let at_most = if is_intact {
            self.log_end_offset
        } else {
            self.recovery_point()
        };
        let met_markers = self.writer().reload_producers(at_most, input.now)? || self.producers.has_recovered_markers;
        if lacks_snapshot(self)? {
            ignore_passing(self.writer().write_producer_snapshot())?;
        }
        let segments = self.restoring(&mut proofs, met_markers);
        let found = self.scan_for_aborts(&segments)?;
        for segment in segments {
            self.restore_segment(segment, &found, &mut proofs.findings)?;
        }
        self.repair_epochs(&proofs.epochs)?;
        proofs.findings.report(self.directory());
        Ok(())
    }

    /// Pairs each segment with its proof. `met_markers` says whether there may be markers past the recovery point.
    fn restoring(&self, proofs: &mut Proofs, met_markers: bool) -> Vec<Restoring> {
        let recovery_point = self.recovery_point();
        let bases = self.segments().map(|segment| segment.base_offset);
        let ends = self.segments().skip(1).map(|next| next.base_offset);
        let pair = |(base_offset, end): (Offset, Offset)| {
            let mut proof = proofs.segments.remove(&base_offset).unwrap_or_default();
            let proven_end = proof.aborted_end.min(recovery_point).min(end).max(base_offset);
            // Evidence that ends with a damaged marker lists its transaction, but doesn't prove it.
            let is_doubted = |entry: &AbortedTransaction| (proven_end..end).contains(&entry.last_offset);
            proof.has_markers |= proof.aborted.iter().any(is_doubted);
            proof.aborted.retain(|entry| entry.last_offset < proven_end);
            proof.aborted_end = proven_end;
            Restoring {
                offsets: base_offset..end,
                needs_scan: proof.has_markers || (met_markers && end > recovery_point),
                proof,
            }
        };
        bases.zip(ends.chain([self.log_end_offset])).map(pair).collect()
    }

    fn scan_for_aborts(&mut self, segments: &[Restoring]) -> Result<FoundAborts, LogError> {
        let needs_scan = |segment: &&Restoring| segment.needs_scan;
        let (Some(first), Some(last)) = (segments.iter().find(needs_scan), segments.iter().rfind(needs_scan)) else {
            return Ok(FoundAborts::default());
        };
        let found = self.abort_scan(first.proof.aborted_end, last.offsets.start).run()?;
        if let Some(error) = &found.damage {
            self.aborted.doubt_from(found.decided_below());
            tracing::warn!(
                %error, last_stable_offset = %found.decided_below(),
                effect = "read_committed consumers stop at this offset until the batch is repaired",
                "a damaged batch keeps the aborted transactions from being rebuilt"
            );
        }
        Ok(found)
    }

    fn restore_segment(
        &mut self,
        segment: Restoring,
        found: &FoundAborts,
        findings: &mut Findings,
    ) -> Result<(), LogError> {
        let Restoring { offsets, proof, .. } = &segment;
        let (base_offset, mut aborted) = (offsets.start, proof.aborted.clone());
        let is_unknown = segment.needs_scan && found.damage.is_some() && found.end < offsets.end;
        if segment.needs_scan {
            aborted.extend(aborted_transactions::within(
                &found.aborted,
                proof.aborted_end..offsets.end,
            ));
        }
        self.aborted.replace(base_offset..Offset(i64::MAX), &aborted);
        let path = self.files.path(base_offset, TXN_INDEX);
        let synced = aborted_transactions::within(&aborted, Offset::ZERO..self.recovery_point());
        let is_synced_closed = offsets.end <= self.recovery_point() && self.segments.closed_with(base_offset).is_some();
        let expected = aborted_transactions::encode(synced);
        let is_right = proof.txn_index == expected || (!is_synced_closed && proof.txn_index.starts_with(&expected));
        if is_unknown || proof.is_unproven {
            self.segments.set_checksums(base_offset, None);
            self.files.suspects().add(base_offset);
        }
        if is_unknown {
            return Ok(());
        }
        if !is_right {
            findings.rebuilt(&path);
        }
        if base_offset == self.segments.active().base_offset {
            return self.restore_active(aborted, proof.stored);
        }
        if !(is_right && is_synced_closed) {
            aborted_transactions::replace(&self.files, base_offset, &aborted, usize::MAX)?;
        }
        self.restore_checksums(base_offset, proof, &aborted)
    }

    fn restore_checksums(
        &mut self,
        base_offset: Offset,
        proof: &SegmentProof,
        aborted: &[AbortedTransaction],
    ) -> Result<(), LogError> {
        // Recovery has computed the checksums of the segments that it scanned.
        let scanned = self
            .segments
            .closed_with(base_offset)
            .and_then(|(closed, _)| closed.checksums);
        let Some(mut checksums) = scanned.or(proof.indexes) else {
            return Ok(());
        };
        checksums.txn_index = Checksum::of(&aborted_transactions::encode(aborted));
        self.segments.set_checksums(base_offset, Some(checksums));
        if scanned.is_none() && proof.stored == Some(checksums) {
            return Ok(());
        }
        ignore_passing(checksums.write(self.files.fs(), &self.files.path(base_offset, CHECKSUMS)))
    }

    fn restore_active(
        &mut self,
        aborted: Vec<AbortedTransaction>,
        stored: Option<SegmentChecksums>,
    ) -> Result<(), LogError> {
        let recovery_point = self.recovery_point();
        // In other logs, the evidence also reveals a lost last segment, a moved batch or a lost abort.
        let is_plain = self.segments.closed().is_empty() && !self.damage.has_gaps && aborted.is_empty();
        let active = self.segments.active_mut();
        active.set_aborted(&self.files, aborted, recovery_point)?;
        if active.size_bytes == 0 {
            return Ok(());
        }
        // A roll may have written the evidence of a closed segment, and then failed.
        let closed = self.files.path(active.base_offset, CHECKSUMS);
        let was_closed = self.files.fs().exists(&closed).during("stat", &closed)?;
        let evidence = self.files.directory().join(ACTIVE_CHECKSUMS);
        if was_closed {
            self.files.remove(&closed)?;
        } else if active.checksums() == stored {
            active.checksummed_bytes = active.size_bytes;
            return Ok(());
        } else if is_plain
            && active.offset_index.size_bytes() == 0
            && !self.files.fs().exists(&evidence).during("stat", &evidence)?
        {
            // Without an index entry, each startup reads the whole segment anyway. Creating three files for each of
            // many small logs would only slow this one.
            return Ok(());
        }
        ignore_passing(self.writer().write_active_checksums())
    }
}

impl LogWriter<'_> {
    /// Writes the active segment's index entries and their evidence, without a sync.
    pub(in crate::log) fn write_active_checksums(&mut self) -> Result<(), LogError> {
        let Some(checksums) = self.segments.active().checksums() else {
            return Ok(());
        };
        self.with_active(|active, files| {
            active.write_entries(files.fs())?;
            checksums.write(files.fs(), &files.directory().join(ACTIVE_CHECKSUMS))
        })?;
        self.segments.active_mut().checksummed_bytes = checksums.size_bytes;
        Ok(())
    }
}
