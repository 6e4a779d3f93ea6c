//! The end of a run that has lost committed metadata. Topics may be gone, and nodes may refuse to serve. But the absence
//! of metadata is no proof, so every record must stay on a disk (KEEP).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use storage::FileSystem;
use storage::testing::MemoryFileSystem;
use types::Offset;

use super::damage::metadata_directory;
use super::ledger::Number;
use super::stored_log::Snapshot;
use crate::clock::wall_time;
use crate::fabric::NodeId;
use crate::faults::Fault;
use crate::invariants::Violation;
use crate::world::World;

/// The time that the nodes get to delete what they shouldn't.
const AFTERMATH_MS: u64 = 3_000;
/// The texts with which a node may end when it notices the loss.
const SIGNS: [&str; 3] = ["Lost metadata", "committed records", "openraft"];

/// The file by which a voter recognises a copy.
fn origin() -> PathBuf {
    metadata_directory().join("origin")
}

pub(super) fn has_origin(disk: &MemoryFileSystem) -> bool {
    disk.exists(&origin()).unwrap_or(false)
}

/// A volume that the operator rolls back in place, against the guide. No program can tell that from a power cut.
pub(super) fn rolled_back(disk: &MemoryFileSystem) -> MemoryFileSystem {
    let copy = disk.copy();
    let _ = copy.remove_file(&origin());
    copy
}

impl World {
    /// Whether a violation shows a loss of metadata that the faults allow.
    pub(super) fn is_loss_of_metadata(&self, violation: &Violation) -> bool {
        self.keeping.may_lose_metadata
            && (violation.id == "META" || SIGNS.iter().any(|sign| violation.why.contains(sign)))
    }

    /// Empties all metadata logs in the midst of other faults. The error ends the phase of faults.
    pub(super) fn lose_all_metadata(&mut self) -> Result<(), Violation> {
        self.empty_all_metadata()?;
        self.keeping.may_lose_metadata = true;
        Err(Violation::new("META", "all metadata logs were emptied".to_owned()))
    }

    /// Empties all metadata logs of a cluster at rest, and follows "Lost metadata" in docs/guide/lost-metadata.md.
    pub(super) fn lose_metadata_at_rest(&mut self) -> Result<(), Violation> {
        let paths_on = |node: &NodeId| Vec::from_iter(self.findings(*node).into_iter().map(|it| (*node, it.path)));
        self.keeping.aside_before = self.hosts.keys().flat_map(paths_on).collect();
        self.empty_all_metadata()?;
        self.keeping.has_lost_metadata = true;
        self.keeping.accepts_loss = true;
        self.rescue_and_read()
    }

    pub(crate) fn empty_all_metadata(&mut self) -> Result<(), Violation> {
        self.kill_all()?;
        (1..=self.scenario.nodes).for_each(|node| self.empty_metadata(node));
        Ok(())
    }

    fn kill_all(&mut self) -> Result<(), Violation> {
        self.inflict(Fault::Kill(self.hosts.keys().map(|node| (*node, 20)).collect()))
    }

    /// Runs all nodes for a while, first as they are, and then with the operator's consent to the loss.
    pub(super) fn outlive_metadata(&mut self, cause: &Violation) -> Result<(), Violation> {
        self.note(format_args!("metadata is lost: {}", cause.why));
        *self.faults.entry("lost metadata").or_default() += 1;
        self.keeping.has_lost_metadata = true;
        self.clients.stop.store(true, Ordering::Relaxed);
        self.end_chaos();
        self.run_for(AFTERMATH_MS)?;
        self.keeping.accepts_loss = true;
        self.kill_all()?;
        self.run_for(AFTERMATH_MS)?;
        self.check_records_on_disks()
    }

    fn check_records_on_disks(&self) -> Result<(), Violation> {
        let stored = self.stored_records();
        let mut ledger = self.keeping.ledger.lock();
        ledger.proofs.now = wall_time(self.now_ms);
        ledger.proofs.on_lost_metadata();
        for (id, log) in &ledger.logs {
            // A coordinator with old state may abort a committed transaction, whose records compaction then removes.
            let may_be_aborted =
                |number: Number| ledger.sent[number].transaction.is_some() && ledger.proofs.was_compacted(id.topic_id);
            let is_there = |_, number| stored.contains(&number) || may_be_aborted(number);
            let mut lost = ledger.lacking(*id, Offset::ZERO..log.end(), is_there);
            if let Some((offset, number)) = lost.next().filter(|_| !ledger.proofs.may_be_gone(id.topic_id)) {
                let why = format!(
                    "{}: no disk has the record at {offset}: {:?}",
                    ledger.name(*id),
                    ledger.sent[number]
                );
                return Err(Violation::new("KEEP", why));
            }
        }
        Ok(())
    }

    /// The records in all segment files that aren't about to be deleted.
    pub(super) fn stored_records(&self) -> BTreeSet<Number> {
        let (ledger, mut stored) = (self.keeping.ledger.lock(), BTreeSet::new());
        for disk in self.hosts.values().map(|host| Snapshot::of(&host.disk)) {
            let mut files = disk.files_below(Path::new("/"));
            files.retain(|file| {
                let path = file.to_string_lossy();
                path.contains(".log") && !path.contains("delete") && !path.contains("-future")
            });
            let batches = files
                .iter()
                .flat_map(|file| disk.pieces(file))
                .filter_map(|it| it.batch);
            let records = batches.filter_map(|batch| batch.records().ok()).flatten().flatten();
            stored.extend(records.filter_map(|record| ledger.identify(&record)));
        }
        stored
    }
}
