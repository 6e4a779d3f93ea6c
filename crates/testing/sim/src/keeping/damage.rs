//! Damages and deletes stored files, while their node runs or while it is down.

use std::ops::Range;
use std::path::{Path, PathBuf};

use rand::RngExt;
use rand::seq::IndexedRandom;
use storage::{Checkpoint, FileSystem, OpenMode};
use types::{BrokerId, TopicIdPartition};

use super::stored_log::{LOG_DIRS, Piece, Snapshot, has_suffix};
use crate::fabric::NodeId;
use crate::world::World;

/// The header fields that the CRC of a batch doesn't cover, and the CRC itself.
const FIELDS: [(&str, Range<usize>); 5] = [
    ("damaged base offset", 0..8),
    ("damaged batch length", 8..12),
    ("damaged leader epoch", 12..16),
    ("damaged magic byte", 16..17),
    ("damaged CRC", 17..21),
];
/// The files of a partition that can be rebuilt from its batches, by the end of their names. The last entry matches all.
const DERIVED: [(&str, &str); 6] = [
    (".index", "harmed offset index"),
    (".timeindex", "harmed time index"),
    (".txnindex", "harmed transaction index"),
    (".snapshot", "harmed producer snapshot"),
    ("leader-epoch-checkpoint", "harmed epoch checkpoint"),
    ("", "harmed other file of a partition"),
];
const LAST_BYTE_OF_OFFSET: usize = 7;
const LAST_BYTE_OF_EPOCH: usize = 15;
/// A process may write to a deleted file for this long before an audit notices the missing records.
const UNLINKED_MS: u64 = 3_000;

/// A change to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    /// Flips the bits of the mask in the byte at this position.
    Flip(usize, u8),
    /// Overwrites this many bytes from this position on with zeroes.
    Zeroes(usize, usize),
    /// Cuts the file to this length.
    Cut(usize),
    /// Deletes the file or directory.
    Remove,
}

impl World {
    /// Changes a file behind its node's back. `kind` is the fault's name in the run's statistics.
    pub(super) fn harm(&mut self, node: NodeId, path: &Path, harm: Harm, kind: &'static str) {
        let Some(host) = self.hosts.get_mut(&node) else { return };
        let disk = &host.disk;
        let open = || disk.open(path, OpenMode::READ_WRITE);
        let done = match harm {
            Harm::Flip(position, mask) => open().and_then(|file| {
                let mut byte = [0];
                file.read_at(&mut byte, position as u64)?;
                file.write_all_at(&[byte[0] ^ mask], position as u64)
            }),
            Harm::Zeroes(position, count) => open().and_then(|it| it.write_all_at(&vec![0; count], position as u64)),
            Harm::Cut(length) => open().and_then(|file| file.set_len(length as u64)),
            Harm::Remove => disk.remove_file(path).or_else(|_| disk.remove_dir_all(path)),
        };
        if done.is_err() {
            return;
        }
        let state = if host.running.is_some() { "runs" } else { "is down" };
        // A directory may go offline when a file vanishes under a running broker.
        host.ailing |= harm == Harm::Remove && (has_suffix(path, ".log") || kind == "deleted partition directory");
        self.keeping.damaged_hosts.insert(node);
        if has_suffix(path, ".index") {
            self.keeping.harmed_indexes.insert((node, path.to_owned()));
        }
        *self.faults.entry(kind).or_default() += 1;
        self.note(format_args!(
            "{kind}: {harm:?} in {} while node {node} {state}",
            path.display()
        ));
    }

    /// Harms a random file of a node, if a good copy stays.
    pub(super) fn harm_any(&mut self, node: NodeId) {
        if self.is_failing(node) {
            return;
        }
        let disk = Snapshot::of(&self.hosts[&node].disk);
        self.note_repairs();
        let image = self.invariants.newest();
        let mut hosted: Vec<_> = image.iter().flat_map(|it| it.partitions_of(BrokerId(node))).collect();
        hosted.sort_unstable();
        let Some(id) = hosted.choose(&mut self.dice).copied() else {
            return;
        };
        // A node that has missed a deletion has the deleted topic's log under this name.
        let log = disk.log(&self.keeping.ledger.lock().name(id));
        if let Some(deleted) = log
            .and_then(|it| disk.topic_id(&it.directory))
            .filter(|it| *it != id.topic_id)
        {
            self.keeping.ledger.lock().undo.harmed.insert((node, deleted));
        }
        let _ = match self.dice.random_range(0..20) {
            0 => self.harm_all_replicas(id),
            1..8 => self.harm_batch(node, &disk, id),
            8..12 => self.harm_derived_file(node, &disk, id),
            12 => self.remove_indexes(node, &disk, id),
            13 if self.dice.random_ratio(1, 3) => self.harm_identity(node, &disk),
            13..15 => self.harm_checkpoint(node, &disk),
            15..18 => self.harm_log(node, &disk, id),
            _ => self.harm_metadata(node, &disk),
        };
    }

    /// Damages a batch that a keeper has, too.
    fn harm_batch(&mut self, node: NodeId, disk: &Snapshot, id: TopicIdPartition) -> Option<()> {
        let name = self.keeping.ledger.lock().name(id);
        let keeper = self.keepers(id).into_iter().find(|keeper| *keeper != node)?;
        let kept = Snapshot::of(&self.hosts[&keeper].disk).log(&name)?;
        let last = kept.batches().last()?.header;
        let log = disk.log(&name)?;
        let batches = log.pieces.iter().filter_map(|it| Some((it, it.batch.as_ref()?)));
        let shared: Vec<_> = batches
            .filter(|(_, it)| it.header.base_offset <= last.base_offset && it.header.leader_epoch <= last.leader_epoch)
            .collect();
        // Recovery treats the last batches differently, so they are hit more often.
        let newest = shared.len().saturating_sub(3) * usize::from(self.dice.random_ratio(1, 4));
        let (piece, _) = *shared[newest..].choose(&mut self.dice)?;
        self.damage(node, id, piece)
    }

    /// Damages another batch on each replica, so that no replica is whole and each record has good copies.
    fn harm_all_replicas(&mut self, id: TopicIdPartition) -> Option<()> {
        let (name, keepers) = (self.keeping.ledger.lock().name(id), self.keepers(id));
        let replicas = self.invariants.newest()?.partition(id)?.replicas.len();
        if keepers.len() < replicas || keepers.iter().any(|node| self.is_failing(*node)) {
            return None;
        }
        let logs = keepers
            .iter()
            .map(|node| Snapshot::of(&self.hosts[node].disk).log(&name));
        let logs: Vec<_> = logs.collect::<Option<_>>()?;
        let mut common: Vec<_> = logs.first()?.batches().collect();
        common.retain(|batch| logs.iter().all(|log| log.batches().any(|other| other == *batch)));
        let victims: Vec<_> = common.sample(&mut self.dice, replicas).collect();
        for ((node, log), victim) in keepers.into_iter().zip(&logs).zip(victims) {
            let piece = log.pieces.iter().find(|piece| piece.batch.as_ref() == Some(victim))?;
            self.damage(node, id, piece);
        }
        *self.faults.entry("damage on all replicas").or_default() += 1;
        Some(())
    }

    /// Whether the host has an injected fault, which would hit the calls that harm a file.
    fn is_failing(&self, node: NodeId) -> bool {
        self.hosts[&node].heals_at.is_some() || self.hosts[&node].crash.is_some()
    }

    /// Damages a random part of a batch.
    fn damage(&mut self, node: NodeId, id: TopicIdPartition, piece: &Piece) -> Option<()> {
        let batch = piece.batch.as_ref()?;
        let (kind, field) = match FIELDS.get(self.dice.random_range(0..FIELDS.len() + 2)) {
            Some(field) => field.clone(),
            None => ("damaged records", 21..batch.bytes.len()),
        };
        // A change in a field's last byte gives a plausible value, which is harder to notice.
        let at = if self.dice.random_bool(0.5) {
            field.end - 1
        } else {
            self.dice.random_range(field)
        };
        if self.dice.random_ratio(1, 8) {
            self.harm(
                node,
                &piece.file,
                Harm::Zeroes(piece.position, batch.bytes.len()),
                "zeroed batch",
            );
        } else {
            let mask = 1 << self.dice.random_range(0..8);
            if at == LAST_BYTE_OF_EPOCH && self.would_pass_recovery(node, id, piece, mask) == Some(true) {
                return None;
            }
            if at == LAST_BYTE_OF_OFFSET && self.would_move_unseen(node, id, piece, mask) == Some(true) {
                return None;
            }
            self.harm(node, &piece.file, Harm::Flip(piece.position + at, mask), kind);
        }
        self.note_harm(node, id, 0);
        Some(())
    }

    /// Whether this change of a batch's leader epoch leaves the epochs ascending, before an epoch that isn't stored yet. A crash
    /// before that epoch's first sync then leaves a log that could be intact (docs/reference/promises.md).
    fn would_pass_recovery(&self, node: NodeId, id: TopicIdPartition, piece: &Piece, mask: u8) -> Option<bool> {
        let (disk, name) = (
            Snapshot::of(&self.hosts[&node].disk),
            self.keeping.ledger.lock().name(id),
        );
        let (log, header) = (disk.log(&name)?, piece.batch.as_ref()?.header);
        let headers: Vec<_> = log.batches().map(|batch| batch.header).collect();
        let around = headers.windows(3).find(|three| three[1] == header)?;
        let changed = header.leader_epoch.0 ^ i32::from(mask);
        let ascends = (around[0].leader_epoch.0..=around[2].leader_epoch.0).contains(&changed);
        let stored = disk.read(&log.directory.join("leader-epoch-checkpoint"));
        let entry = format!("\n{} ", around[2].leader_epoch);
        Some(ascends && !String::from_utf8_lossy(&stored).contains(&entry))
    }

    /// Whether this change of a base offset moves the batch within a gap, in a segment whose index is harmed too. Only that
    /// index could show it (docs/reference/promises.md, HEAL).
    fn would_move_unseen(&self, node: NodeId, id: TopicIdPartition, piece: &Piece, mask: u8) -> Option<bool> {
        let (index, header) = (piece.file.with_extension("index"), piece.batch.as_ref()?.header);
        self.keeping.harmed_indexes.get(&(node, index))?;
        let log = Snapshot::of(&self.hosts[&node].disk).log(&self.keeping.ledger.lock().name(id))?;
        let first = header.base_offset.0 ^ i64::from(mask);
        let last = first + i64::from(header.last_offset_delta);
        let headers: Vec<_> = log.batches().map(|batch| batch.header).collect();
        let around = headers.windows(3).find(|three| three[1] == header)?;
        Some(around[0].last_offset().0 < first && last < around[2].base_offset.0)
    }

    /// Shortens or deletes a segment, deletes a partition's directory, or harms its `partition.metadata`.
    fn harm_log(&mut self, node: NodeId, disk: &Snapshot, id: TopicIdPartition) -> Option<()> {
        let (name, has_single_copies) = {
            let ledger = self.keeping.ledger.lock();
            (ledger.name(id), ledger.proofs.had_single_copies(id.topic_id))
        };
        let runs = self.hosts[&node].running.is_some();
        // A running broker goes on writing to the harmed log, which must not get the only copy of a record.
        let may_be_alone = has_single_copies
            || self.keeping.lowered_min_isr.contains(&name)
            || self
                .hosts
                .keys()
                .any(|other| *other != node && self.is_harmed(*other, id));
        if !self.may_harm(node, id) || (runs && may_be_alone) {
            return None;
        }
        let directory = disk.log(&name)?.directory;
        match self.dice.random_range(0..4) {
            3 => {
                let log = disk.log(&name)?;
                let piece = log.pieces.choose(&mut self.dice)?;
                let is_newest = log.pieces.last().is_some_and(|last| last.file == piece.file);
                // A log that is cut at or above its checkpointed high watermark equals one that never got those batches.
                let committed = disk.checkpointed(Checkpoint::HighWatermark, &log, &name);
                let is_shown = piece
                    .batch
                    .as_ref()
                    .is_some_and(|it| Some(it.header.base_offset) < committed);
                let is_torn = (is_newest && !is_shown) || self.dice.random_bool(0.5);
                if is_newest && !is_torn {
                    self.keeping.cut_logs.insert((node, id));
                }
                let length = piece.position + usize::from(is_torn) * self.dice.random_range(1..61);
                self.harm(node, &piece.file, Harm::Cut(length), "shortened segment");
            }
            0 => self.harm(node, &directory, Harm::Remove, "deleted partition directory"),
            1 => {
                let file = self.any_file(disk, &directory, |file| has_suffix(file, ".log"))?;
                self.harm(node, &file, Harm::Remove, "deleted segment");
            }
            _ => self.harm_file(
                node,
                disk,
                &directory.join("partition.metadata"),
                "harmed partition.metadata",
            ),
        }
        self.note_harm(node, id, if runs { UNLINKED_MS } else { 0 });
        Some(())
    }

    /// Harms an index, a snapshot or a checkpoint of a partition. This needs no other copy.
    fn harm_derived_file(&mut self, node: NodeId, disk: &Snapshot, id: TopicIdPartition) -> Option<()> {
        let directory = disk.log(&self.keeping.ledger.lock().name(id))?.directory;
        let kind_of = |file: &Path| DERIVED.iter().find(|(suffix, _)| has_suffix(file, suffix));
        let wanted = DERIVED.choose(&mut self.dice)?;
        let is_derived =
            |file: &Path| !file.to_string_lossy().contains(".log") && !file.ends_with("partition.metadata");
        let file = self.any_file(disk, &directory, |file| {
            is_derived(file) && kind_of(file) == Some(wanted)
        })?;
        self.harm_file(node, disk, &file, wanted.1);
        Some(())
    }

    /// `rm *index`, Kafka's usual cure.
    pub(super) fn remove_indexes(&mut self, node: NodeId, disk: &Snapshot, id: TopicIdPartition) -> Option<()> {
        let directory = disk.log(&self.keeping.ledger.lock().name(id))?.directory;
        for file in disk.list(&directory).iter().filter(|file| has_suffix(file, "index")) {
            self.harm(node, file, Harm::Remove, "deleted index");
        }
        Some(())
    }

    /// Harms a file that describes all logs of a directory.
    fn harm_checkpoint(&mut self, node: NodeId, disk: &Snapshot) -> Option<()> {
        let root = Path::new(LOG_DIRS.choose(&mut self.dice)?);
        let is_wanted = |file: &Path| !file.to_string_lossy().contains("meta.properties") && !has_suffix(file, ".lock");
        let file = self.any_file(disk, root, is_wanted)?;
        let mut cut = self.keeping.cut_logs.iter();
        let is_only_evidence = cut.any(|(at, id)| *at == node && self.is_harmed(node, *id));
        if is_only_evidence && file.ends_with(Checkpoint::HighWatermark.file_name()) {
            return None;
        }
        self.harm_file(node, disk, &file, "harmed directory checkpoint");
        Some(())
    }

    /// Harms the metadata log, one of its snapshots, or the voter's other files.
    fn harm_metadata(&mut self, node: NodeId, disk: &Snapshot) -> Option<()> {
        let files = disk.files_below(&metadata_directory());
        let (suffix, kind) = *[
            (".raft", "harmed metadata log"),
            (".snapshot", "harmed metadata snapshot"),
            ("", "harmed file of a voter"),
        ]
        .choose(&mut self.dice)?;
        let is_wanted = |file: &&PathBuf| has_suffix(file, suffix) && !has_suffix(file, "lock");
        let files: Vec<_> = files.iter().filter(is_wanted).collect();
        let file = files.choose(&mut self.dice).filter(|_| self.may_harm_a_voter())?;
        let harm = self.any_flip(disk.read(file).as_ref())?;
        self.harm(node, file, harm, kind);
        self.keeping.damaged_voters.insert(node);
        self.keeping
            .copies
            .doubtful_voters
            .insert(node, self.hosts[&node].lives);
        Some(())
    }

    fn harm_file(&mut self, node: NodeId, disk: &Snapshot, file: &Path, kind: &'static str) {
        let content = disk.read(file);
        let harm = match (self.any_flip(&content), self.dice.random_range(0..8)) {
            (None, _) | (_, 0..2) => Harm::Remove,
            (_, 2) => Harm::Cut(self.dice.random_range(0..content.len())),
            (_, 3) => Harm::Zeroes(0, content.len()),
            (Some(flip), _) => flip,
        };
        self.harm(node, file, harm, kind);
    }

    /// A flipped bit before the zeroes at a file's end. Low bits are preferred, because they turn a digit into a digit.
    pub(super) fn any_flip(&mut self, content: &[u8]) -> Option<Harm> {
        let last = content.iter().rposition(|byte| *byte != 0)?;
        let bits = if self.dice.random_bool(0.5) { 3 } else { 8 };
        let mask = 1 << self.dice.random_range(0..bits);
        Some(Harm::Flip(self.dice.random_range(0..=last), mask))
    }

    fn any_file(&mut self, disk: &Snapshot, directory: &Path, is_wanted: impl Fn(&Path) -> bool) -> Option<PathBuf> {
        let mut files = disk.list(directory);
        files.retain(|file| is_wanted(file) && !disk.is_directory(file));
        files.choose(&mut self.dice).cloned()
    }
}

/// The directory of a voter's metadata log.
pub(super) fn metadata_directory() -> PathBuf {
    Path::new(LOG_DIRS[0]).join(node::METADATA_LOG)
}
