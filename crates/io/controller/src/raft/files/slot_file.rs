//! Stores a small value twice in one file. Each copy (slot) has a checksum and a sequence number.
//!
//! A durable write syncs the first slot before it writes the second. So at least one slot is intact at any moment.
//! After the write, both slots contain the value, so a single damaged slot can't lose an acknowledged vote (RAFT-1).
//! Opening a file with `durable` set rewrites the value, because the previous process's last sync may have failed.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, Bytes};
use storage::{File, FileSystem, OpenMode, drop_small_file, is_full};

use super::reading::{invalid_data, read_bytes};

/// Each slot has a sector of its own, so a torn write can't damage the other slot.
///
/// With memory pages above 4 KiB, the kernel may write both slots at once. The other slot then gets the bytes that it
/// already has, so each mix of old and new sectors leaves it intact. If a disk garbles both, [`SlotFile::open`] fails.
const SLOT_BYTES: usize = 4096;
const HEADER_BYTES: usize = 16;

/// The open file and the sequence number of its newest slot.
#[derive(Debug)]
pub(crate) struct SlotFile {
    path: PathBuf,
    file: Arc<dyn File>,
    sequence: u64,
}

impl SlotFile {
    /// Opens or creates the file, and reads its newest value.
    ///
    /// If both copies of the value are damaged, this fails when `durable` is true. Otherwise the file is treated as
    /// empty.
    pub(crate) fn open(files: &dyn FileSystem, path: &Path, durable: bool) -> io::Result<(Self, Option<Bytes>)> {
        let created = !files.exists(path)?;
        let file = files.open(path, OpenMode::CREATE).map_err(about(path))?;
        if created {
            file.sync_data()?;
            if let Some(parent) = path.parent() {
                files.sync_dir(parent)?;
            }
        }
        let length = file.len()?;
        let newest = newest_slot(file.as_ref())?;
        // If the last sync has failed, no write of the cached bytes would reach the disk.
        drop_small_file(file.as_ref())?;
        // The second slot is written only after the first is synced. So if the file extends into the second slot and
        // neither slot is valid, a durable value was lost.
        if newest.is_none() && durable && length > SLOT_BYTES as u64 {
            return Err(invalid_data(format!(
                "{}: both copies are damaged (offsets 0 and {SLOT_BYTES}), so this disk lost acknowledged \
                 metadata: empty the metadata log directory `__cluster_metadata-0`, so that the node joins again as a \
                 new voter",
                path.display()
            )));
        }
        let sequence = newest.as_ref().map_or(0, |(sequence, _)| *sequence);
        let value = newest.map(|(_, value)| value);
        let mut opened = Self {
            path: path.to_owned(),
            file,
            sequence,
        };
        if let Some(value) = value.as_ref().filter(|_| durable) {
            write_again(|| opened.write_durably(value))?;
            drop_small_file(opened.file.as_ref())?;
            if newest_slot(opened.file.as_ref())?.is_none_or(|(_, stored)| stored != *value) {
                return Err(not_stored(path));
            }
        }
        Ok((opened, value))
    }

    /// Writes and syncs both slots.
    pub(crate) fn write_durably(&mut self, value: &[u8]) -> io::Result<()> {
        self.sequence += 1;
        let bytes = self.encode(value)?;
        for slot in 0..2 {
            self.file.write_all_at(&bytes, slot * SLOT_BYTES as u64)?;
            self.file.sync_data()?;
        }
        Ok(())
    }

    /// Writes and syncs only the second slot, which outlives a torn [`write_durably`](Self::write_durably). Damage to
    /// that slot brings back the value before, so that must be harmless.
    pub(crate) fn amend(&mut self, value: &[u8]) -> io::Result<()> {
        self.sequence += 1;
        self.file.write_all_at(&self.encode(value)?, SLOT_BYTES as u64)?;
        self.file.sync_data()
    }

    /// Overwrites the older slot without a sync. Use it only for values that may safely revert in a power cut.
    pub(crate) fn write_soon(&mut self, value: &[u8]) -> io::Result<()> {
        self.sequence += 1;
        let bytes = self.encode(value)?;
        self.file.write_all_at(&bytes, (self.sequence % 2) * SLOT_BYTES as u64)
    }

    /// Syncs the value of the last [`write_soon`](Self::write_soon).
    pub(crate) fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn encode(&self, value: &[u8]) -> io::Result<Vec<u8>> {
        if value.len() + HEADER_BYTES > SLOT_BYTES {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!(
                    "{} bytes do not fit into a slot of {}",
                    value.len(),
                    self.path.display()
                ),
            ));
        }
        let mut checked = self.sequence.to_le_bytes().to_vec();
        checked.extend_from_slice(value);
        let mut bytes = u32::try_from(value.len()).unwrap_or(u32::MAX).to_le_bytes().to_vec();
        bytes.extend_from_slice(&types::crc32c(&checked).to_le_bytes());
        bytes.extend_from_slice(&checked);
        Ok(bytes)
    }
}

/// Adds the file's path to an error of the operating system.
pub(crate) fn about(path: &Path) -> impl FnOnce(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}

/// Runs `write`, which writes data back to the position from which it was just read. Ignores a disk-full error, which a
/// copy-on-write file system may report even for a rewrite. The node must be able to start on a full disk, so the
/// caller reads the data back.
pub(crate) fn write_again(write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    match write() {
        Err(error) if is_full(&error) => Ok(()),
        written => written,
    }
}

/// The error for bytes that the page cache had, and that the disk doesn't return. The next start reads only the disk.
pub(crate) fn not_stored(path: &Path) -> io::Error {
    io::Error::other(format!(
        "{}: the disk hasn't stored the last write, whose sync had failed. Check the disk, and start the node again",
        path.display()
    ))
}

/// The highest sequence number of the intact slots, with its value.
fn newest_slot(file: &dyn File) -> io::Result<Option<(u64, Bytes)>> {
    let read = |slot: u64| read_bytes(file, slot * SLOT_BYTES as u64, SLOT_BYTES as u64);
    let slots = [read(0)?, read(1)?];
    Ok(slots.iter().filter_map(decode).max_by_key(|(sequence, _)| *sequence))
}

fn decode(bytes: &Bytes) -> Option<(u64, Bytes)> {
    let mut header = bytes.get(..HEADER_BYTES)?;
    let length = usize::try_from(header.get_u32_le()).ok()?;
    let crc = header.get_u32_le();
    let sequence = header.get_u64_le();
    let end = HEADER_BYTES.checked_add(length)?;
    let checked = bytes.get(8..end)?;
    (types::crc32c(checked) == crc).then(|| (sequence, bytes.slice(HEADER_BYTES..end)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_cant_be_opened_is_named() {
        let folder = tempfile::tempdir().unwrap();
        let error = SlotFile::open(&storage::RealFileSystem, folder.path(), true).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::IsADirectory);
        assert!(
            error.to_string().starts_with(&folder.path().display().to_string()),
            "{error}"
        );
    }
}
