//! Reads a replica's files from a copy of its host's disk, with a parser that goes on after damaged bytes.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use records::Batch;
use storage::testing::MemoryFileSystem;
use storage::{Checkpoint, FileSystem, OpenMode};
use types::{Offset, TopicId};

/// `log.dirs`. The first one also holds the metadata log.
pub(super) const LOG_DIRS: [&str; 2] = ["/data", "/more"];

/// The content of a disk at one moment. Reading it triggers no injected fault.
#[derive(Debug)]
pub(super) struct Snapshot(MemoryFileSystem);

/// A part of a segment file.
#[derive(Debug)]
pub(super) struct Piece {
    pub(super) file: PathBuf,
    pub(super) position: usize,
    /// A batch with a right CRC, or `None` for the damaged bytes up to the next such batch.
    pub(super) batch: Option<Batch>,
}

/// The segments of one replica.
#[derive(Debug)]
pub(super) struct StoredLog {
    pub(super) directory: PathBuf,
    pub(super) pieces: Vec<Piece>,
}

/// The paths and contents of all files in a disk's data directories.
pub(crate) fn all_files(disk: &MemoryFileSystem) -> Vec<(PathBuf, Bytes)> {
    let snapshot = Snapshot::of(disk);
    let paths = LOG_DIRS.iter().flat_map(|path| snapshot.files_below(Path::new(path)));
    paths.map(|path| (path.clone(), snapshot.read(&path))).collect()
}

impl Snapshot {
    pub(super) fn of(disk: &MemoryFileSystem) -> Self {
        Self(disk.copy())
    }

    /// The files and directories in a directory, by name.
    pub(super) fn list(&self, directory: &Path) -> Vec<PathBuf> {
        let names = self.0.read_dir(directory).unwrap_or_default();
        names.iter().map(|name| directory.join(name)).collect()
    }

    pub(super) fn is_directory(&self, path: &Path) -> bool {
        self.0.is_dir(path).unwrap_or(false)
    }

    /// All files in a directory and below it.
    pub(super) fn files_below(&self, directory: &Path) -> Vec<PathBuf> {
        let entries = self.list(directory).into_iter();
        let (directories, mut files): (Vec<_>, Vec<_>) = entries.partition(|path| self.is_directory(path));
        files.extend(directories.iter().flat_map(|directory| self.files_below(directory)));
        files
    }

    /// A file's content. A missing file is empty.
    pub(super) fn read(&self, path: &Path) -> Bytes {
        let read = self.0.open(path, OpenMode::READ).and_then(|file| {
            let mut content = vec![0; usize::try_from(file.len()?).unwrap_or(0)];
            let length = file.read_at(&mut content, 0)?;
            content.truncate(length);
            Ok(content)
        });
        read.unwrap_or_default().into()
    }

    /// The topic id in a directory's `partition.metadata`.
    pub(super) fn topic_id(&self, directory: &Path) -> Option<TopicId> {
        let content = self.read(&directory.join("partition.metadata"));
        let id = str::from_utf8(&content).ok()?.strip_prefix("version: 0\ntopic_id:")?;
        TopicId::parse(id.trim())
    }

    /// The log in the partition directory of this name. A directory that a move has left doesn't count. Of two
    /// directories, a power cut has left one without its topic id.
    pub(super) fn log(&self, name: &str) -> Option<StoredLog> {
        let directories = LOG_DIRS.iter().map(|root| Path::new(root).join(name));
        let has_left = |directory: &Path| self.0.exists(&directory.join("klamm.left")).unwrap_or(false);
        let has_id = |directory: &PathBuf| self.topic_id(directory).is_some();
        let directory = directories
            .filter(|it| self.is_directory(it) && !has_left(it))
            .max_by_key(has_id)?;
        let segments = self
            .list(&directory)
            .into_iter()
            .filter(|file| has_suffix(file, ".log"));
        let pieces = segments.flat_map(|file| self.pieces(&file)).collect();
        Some(StoredLog { directory, pieces })
    }

    /// The offset that a checkpoint file has for the log of this name.
    pub(super) fn checkpointed(&self, checkpoint: Checkpoint, log: &StoredLog, name: &str) -> Option<Offset> {
        let content = self.read(&log.directory.with_file_name(checkpoint.file_name()));
        let (topic, partition) = name.rsplit_once('-')?;
        let (prefix, mut lines) = (format!("{topic} {partition} "), str::from_utf8(&content).ok()?.lines());
        lines.find_map(|line| line.strip_prefix(&prefix)?.parse().ok().map(Offset))
    }

    /// Splits a segment file into batches and damaged bytes.
    pub(super) fn pieces(&self, file: &Path) -> Vec<Piece> {
        let (content, mut position) = (self.read(file), 0);
        let mut pieces: Vec<Piece> = Vec::new();
        while position < content.len() {
            let batch = Batch::parse(&content.slice(position..)).ok();
            let batch = batch.filter(|batch| batch.check_crc().is_ok());
            let length = batch.as_ref().map_or(1, |batch| batch.bytes.len());
            if batch.is_some() || pieces.last().is_none_or(|last| last.batch.is_some()) {
                let file = file.to_owned();
                pieces.push(Piece { file, position, batch });
            }
            position += length;
        }
        pieces
    }
}

/// The whole batches in the segments of the log with this name.
pub(crate) fn stored_batches(disk: &MemoryFileSystem, name: &str) -> Vec<Batch> {
    let log = Snapshot::of(disk).log(name);
    log.iter().flat_map(StoredLog::batches).cloned().collect()
}

impl StoredLog {
    /// The pieces from the log start offset on. Damage in deleted records needs no repair.
    pub(super) fn pieces_from(&self, start: Offset) -> &[Piece] {
        let begins_before = |piece: &Piece| piece.batch.as_ref().is_some_and(|it| it.header.base_offset <= start);
        let Some(first) = self.pieces.iter().rposition(begins_before) else {
            return &self.pieces;
        };
        let is_deleted = |batch: &Batch| batch.header.next_offset() <= start;
        &self.pieces[first + usize::from(self.pieces[first].batch.as_ref().is_some_and(is_deleted))..]
    }

    pub(super) fn batches(&self) -> impl Iterator<Item = &Batch> {
        self.pieces.iter().filter_map(|piece| piece.batch.as_ref())
    }
}

pub(super) fn has_suffix(path: &Path, suffix: &str) -> bool {
    path.to_string_lossy().ends_with(suffix)
}
