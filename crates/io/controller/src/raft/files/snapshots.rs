//! Snapshots of the metadata image. Each is written to a temporary file, synced and renamed, and then the directory is
//! synced.
//!
//! ```text
//! magic 8 | version u32 | meta length u32 | meta (protobuf) | records, each prefixed by its length | crc32c u32
//! ```
//!
//! Two snapshots are kept, and the log is purged only up to the older snapshot. So if the newer snapshot is damaged,
//! the older snapshot and the log still contain all metadata.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use metadata::MetadataImage;
use parking_lot::Mutex;
use prost::Message;
use storage::{File, FileSystem, OpenMode};
use types::MetadataOffset;

use crate::raft::applied::decode_image;
use crate::raft::codec::{snapshot_meta_from, snapshot_meta_to};
use crate::raft::files::reading::{invalid_data, read_bytes};
use crate::raft::files::slot_file::about;
use crate::raft::proto;
use crate::raft::type_config::{Snapshot, SnapshotMeta};

const MAGIC: &[u8; 8] = b"klammSna";
const VERSION: u32 = 1;
const HEADER_BYTES: usize = 16;
const CRC_BYTES: usize = 4;
/// Number of snapshots that are kept.
const KEPT: usize = 2;
/// Bytes per disk write while a snapshot is built or copied.
const PIECE_BYTES: usize = 1 << 20;

/// A finished snapshot on disk.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn File>,
    pub(crate) length: u64,
    /// Checksum of the whole file.
    pub(crate) crc32c: u32,
    pub(crate) meta: proto::SnapshotMeta,
}

/// The snapshots in the metadata log directory.
#[derive(Debug)]
pub(crate) struct Snapshots {
    file_system: Arc<dyn FileSystem>,
    directory: PathBuf,
    /// The stored snapshots, oldest first. There are at most [`KEPT`].
    kept: Mutex<Vec<SnapshotFile>>,
}

impl Snapshots {
    /// Opens and checks the stored snapshots. A damaged one is renamed to `*.damaged`.
    pub(crate) fn open(file_system: Arc<dyn FileSystem>, directory: &Path) -> io::Result<Self> {
        let mut kept = Vec::new();
        for name in file_system.read_dir(directory)? {
            let path = directory.join(&name);
            if name.ends_with(".snapshot.tmp") {
                file_system.remove_file(&path)?;
            } else if name.ends_with(".snapshot") {
                match open_file(file_system.as_ref(), &path) {
                    Ok(snapshot) => kept.push(snapshot),
                    Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                        tracing::error!(
                            file = %path.display(),
                            %error,
                            effect = "the file is renamed to *.damaged",
                            "a metadata snapshot is damaged"
                        );
                        file_system.rename(&path, &directory.join(format!("{name}.damaged")))?;
                        file_system.sync_dir(directory)?;
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        kept.sort_by_key(|snapshot| last_index(&snapshot.meta));
        Ok(Self {
            file_system,
            directory: directory.to_owned(),
            kept: Mutex::new(kept),
        })
    }

    /// The newest snapshot.
    pub(crate) fn newest(&self) -> Option<SnapshotFile> {
        self.kept.lock().last().cloned()
    }

    /// Index up to which the log can be purged. It is the last index in the older of the two kept snapshots.
    pub(crate) fn purgeable(&self) -> Option<u64> {
        let kept = self.kept.lock();
        let older = kept.first().filter(|_| kept.len() >= KEPT)?;
        Some(last_index(&older.meta))
    }

    /// Writes an image as a snapshot. This can take long, so it must not run on a task that other tasks wait for.
    pub(crate) fn build(&self, meta: &SnapshotMeta, image: &MetadataImage) -> io::Result<SnapshotFile> {
        let temporary = self.directory.join("building.snapshot.tmp");
        self.write(&temporary, meta, image).inspect_err(|_| {
            // Delete the incomplete snapshot to free its disk space.
            let _ = self.file_system.remove_file(&temporary);
        })?;
        self.adopt(&temporary)
    }

    fn write(&self, temporary: &Path, meta: &SnapshotMeta, image: &MetadataImage) -> io::Result<()> {
        let meta = snapshot_meta_to(meta, image.offset());
        let mut writer = PieceWriter::create(self.file_system.as_ref(), temporary)?;
        let encoded = meta.encode_to_vec();
        writer.write(MAGIC)?;
        writer.write(&VERSION.to_le_bytes())?;
        writer.write(&u32::try_from(encoded.len()).map_err(io::Error::other)?.to_le_bytes())?;
        writer.write(&encoded)?;
        for record in image.to_records() {
            writer.write(&record.encode_length_delimited_to_vec())?;
        }
        writer.finish()
    }

    /// Makes a complete temporary file the newest snapshot, and removes the oldest snapshot if there are more than
    /// [`KEPT`].
    pub(crate) fn adopt(&self, temporary: &Path) -> io::Result<SnapshotFile> {
        let checked = open_file(self.file_system.as_ref(), temporary)?;
        let id = checked.meta.last_log_id.unwrap_or_default();
        let path = self
            .directory
            .join(format!("{:020}-{:010}.snapshot", id.index, id.term));
        self.file_system.rename(temporary, &path)?;
        self.file_system.sync_dir(&self.directory)?;
        let snapshot = SnapshotFile { path, ..checked };
        let mut kept = self.kept.lock();
        kept.retain(|other| other.path != snapshot.path);
        kept.push(snapshot.clone());
        kept.sort_by_key(|snapshot| last_index(&snapshot.meta));
        while kept.len() > KEPT {
            let oldest = kept.remove(0);
            self.file_system.remove_file(&oldest.path)?;
        }
        Ok(snapshot)
    }

    /// Stores a snapshot in this directory: renames a received snapshot, or copies one from another directory.
    pub(crate) fn own(&self, snapshot: &SnapshotFile) -> io::Result<SnapshotFile> {
        if let Some(own) = self.kept.lock().iter().find(|own| own.path == snapshot.path) {
            return Ok(own.clone());
        }
        if snapshot.path.parent() == Some(self.directory.as_path()) {
            return self.adopt(&snapshot.path);
        }
        let temporary = self.directory.join("copying.snapshot.tmp");
        let mut writer = PieceWriter::create(self.file_system.as_ref(), &temporary)?;
        let mut position = 0;
        while position < snapshot.length {
            let piece = snapshot.read(position, PIECE_BYTES)?;
            if piece.is_empty() {
                return Err(damaged(&snapshot.path, "ends early"));
            }
            writer.write(&piece)?;
            position += piece.len() as u64;
        }
        writer.finish_as_is()?;
        self.adopt(&temporary)
    }

    /// Creates the temporary file for a snapshot that is being received.
    pub(crate) fn receiving(&self) -> io::Result<(PathBuf, Arc<dyn File>)> {
        let path = self.directory.join("receiving.snapshot.tmp");
        let file = self.file_system.open(&path, OpenMode::CREATE)?;
        file.set_len(0)?;
        Ok((path, file))
    }
}

impl SnapshotFile {
    /// Reads at most `limit` bytes at `position`. Returns no bytes at the end.
    pub(crate) fn read(&self, position: u64, limit: usize) -> io::Result<Bytes> {
        let left = self.length.saturating_sub(position);
        read_bytes(self.file.as_ref(), position, left.min(limit as u64))
    }

    /// Converts to openraft's type.
    pub(crate) fn to_raft(&self) -> io::Result<Snapshot> {
        Ok(Snapshot {
            meta: snapshot_meta_from(self.meta.clone())?,
            snapshot: self.clone(),
        })
    }

    /// Reads the image, and checks the whole file again.
    pub(crate) fn load(&self) -> io::Result<(SnapshotMeta, MetadataImage)> {
        let bytes = self.read(0, usize::MAX)?;
        let (meta, records) = split(&self.path, &bytes)?;
        let image = decode_image(MetadataOffset(meta.offset), records)
            .map_err(|error| damaged(&self.path, &error.to_string()))?;
        Ok((snapshot_meta_from(meta)?, image))
    }
}

pub(crate) fn last_index(meta: &proto::SnapshotMeta) -> u64 {
    meta.last_log_id.map_or(0, |id| id.index)
}

fn damaged(path: &Path, what: &str) -> io::Error {
    invalid_data(format!("{}: {what}", path.display()))
}

/// Opens and checks a finished snapshot.
fn open_file(files: &dyn FileSystem, path: &Path) -> io::Result<SnapshotFile> {
    check(path, files.open(path, OpenMode::READ).map_err(about(path))?)
}

/// Checks an open, finished snapshot.
pub(crate) fn check(path: &Path, file: Arc<dyn File>) -> io::Result<SnapshotFile> {
    let length = file.len()?;
    let bytes = read_bytes(file.as_ref(), 0, length)?;
    let (meta, _) = split(path, &bytes)?;
    Ok(SnapshotFile {
        path: path.to_owned(),
        file,
        length,
        crc32c: types::crc32c(&bytes),
        meta,
    })
}

/// Checks a snapshot's bytes, and splits them into the snapshot's metadata and its records.
fn split(path: &Path, bytes: &Bytes) -> io::Result<(proto::SnapshotMeta, Bytes)> {
    let end = bytes
        .len()
        .checked_sub(CRC_BYTES)
        .ok_or_else(|| damaged(path, "too short"))?;
    let (body, mut crc) = (bytes.slice(..end), bytes.slice(end..));
    if crc.get_u32_le() != types::crc32c(&body) {
        return Err(damaged(path, "checksum mismatch"));
    }
    let mut header = body.get(..HEADER_BYTES).ok_or_else(|| damaged(path, "too short"))?;
    if !header.starts_with(MAGIC) {
        return Err(damaged(path, "not a snapshot of metadata"));
    }
    header.advance(MAGIC.len());
    let version = header.get_u32_le();
    if version != VERSION {
        let what = format!(
            "{}: format version {version}, this release reads {VERSION}",
            path.display()
        );
        return Err(io::Error::new(io::ErrorKind::Unsupported, what));
    }
    let meta_length = usize::try_from(header.get_u32_le()).unwrap_or(usize::MAX);
    let meta_end = HEADER_BYTES.checked_add(meta_length).filter(|&end| end <= body.len());
    let meta_end = meta_end.ok_or_else(|| damaged(path, "the header data is incomplete"))?;
    let meta = proto::SnapshotMeta::decode(body.slice(HEADER_BYTES..meta_end))
        .map_err(|error| damaged(path, &error.to_string()))?;
    Ok((meta, body.slice(meta_end..)))
}

/// Writes a file sequentially in large pieces, and computes its checksum.
struct PieceWriter {
    file: Arc<dyn File>,
    position: u64,
    piece: Vec<u8>,
    crc: u32,
}

impl PieceWriter {
    fn create(files: &dyn FileSystem, path: &Path) -> io::Result<Self> {
        let file = files.open(path, OpenMode::CREATE)?;
        file.set_len(0)?;
        Ok(Self {
            file,
            position: 0,
            piece: Vec::with_capacity(PIECE_BYTES),
            crc: 0,
        })
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.crc = types::crc32c_append(self.crc, bytes);
        self.piece.extend_from_slice(bytes);
        if self.piece.len() >= PIECE_BYTES {
            self.flush()
        } else {
            Ok(())
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.write_all_at(&self.piece, self.position)?;
        self.position += self.piece.len() as u64;
        self.piece.clear();
        Ok(())
    }

    /// Appends the checksum and syncs the file.
    fn finish(mut self) -> io::Result<()> {
        let crc = self.crc.to_le_bytes();
        self.piece.extend_from_slice(&crc);
        self.finish_as_is()
    }

    /// Syncs a file whose data already includes the checksum.
    fn finish_as_is(mut self) -> io::Result<()> {
        self.flush()?;
        self.file.sync_data()
    }
}
