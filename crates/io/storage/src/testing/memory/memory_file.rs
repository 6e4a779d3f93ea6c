//! An open file on the simulated in-memory disk.

use std::io::{self, IoSlice};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use types::TimestampMs;

use super::conditions::{CachedReads, DeviceWrite};
use super::inodes::FileNode;
use super::memory_file_system::{MemoryFileSystem, State};
use super::operations::Operation;
use crate::file_system::{File, OpenMode};

/// An open file on the simulated disk. Its calls fail once the simulated process that opened it has ended.
#[derive(Debug)]
pub(super) struct MemoryFile {
    pub(super) disk: MemoryFileSystem,
    pub(super) path: PathBuf,
    pub(super) node: Arc<Mutex<FileNode>>,
    pub(super) mode: OpenMode,
    pub(super) life: u64,
}

impl MemoryFile {
    fn begin(&self, operation: Operation) -> io::Result<MutexGuard<'_, State>> {
        let mut state = self.disk.state.lock();
        if state.life != self.life {
            return Err(io::Error::other("the process of this handle has ended"));
        }
        state.check(operation, &self.path)?;
        Ok(state)
    }

    fn write_to_device(&self, most_bytes: u64, is_sync: bool) -> io::Result<()> {
        match self.begin(Operation::SyncData) {
            Ok(mut state) => {
                let mut node = self.node.lock();
                let bytes = node.dirty_bytes.min(most_bytes);
                node.dirty_bytes -= bytes;
                if is_sync {
                    node.sync();
                }
                if let Some(writes) = &mut state.device_writes {
                    writes.push(DeviceWrite { bytes, is_sync });
                }
                Ok(())
            }
            Err(error) => {
                let state = self.disk.state.lock();
                if state.life == self.life && state.calls_left != Some(0) {
                    self.node.lock().fail_sync();
                }
                Err(error)
            }
        }
    }
}

impl File for MemoryFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.disk.wait_for_disk(&self.path);
        let mut state = self.begin(Operation::Read)?;
        let node = self.node.lock();
        let from = usize::try_from(position).unwrap_or(usize::MAX);
        let rest = node.current.get(from..).unwrap_or_default();
        let count = rest.len().min(buffer.len());
        state.bytes_read += count as u64;
        buffer[..count].copy_from_slice(&rest[..count]);
        Ok(count)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        let cached = {
            let state = self.disk.state.lock();
            if state.is_stalled(&self.path) {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            state.cached_reads
        };
        let length = match cached {
            CachedReads::Whole => length,
            CachedReads::Half => length / 2,
            CachedReads::Nothing => 0,
        };
        let mut bytes = vec![0; length];
        let read = self.read_at(&mut bytes, position)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        if !self.mode.write {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let position = usize::try_from(position).map_err(|_| io::ErrorKind::FileTooLarge)?;
        let was_running = self.disk.state.lock().calls_left != Some(0);
        match self.begin(Operation::Write) {
            Ok(state) => {
                let length = usize::try_from(self.node.lock().len()).unwrap_or(usize::MAX);
                let growth = (position + bytes.len()).saturating_sub(length);
                let lacking = state.lacking_room(growth as u64);
                // As on a real disk, the bytes that fit are written.
                let fits = bytes.len() - usize::try_from(lacking).unwrap_or(usize::MAX).min(bytes.len());
                let mut node = self.node.lock();
                node.write(position, &bytes[..fits]);
                node.changed = state.clock;
                if lacking > 0 {
                    return Err(io::ErrorKind::StorageFull.into());
                }
                Ok(())
            }
            Err(error) => {
                let state = self.disk.state.lock();
                if was_running && state.life == self.life && state.calls_left == Some(0) {
                    self.node.lock().write(position, &bytes[..bytes.len() / 2]);
                }
                Err(error)
            }
        }
    }

    fn write_all_vectored_at(&self, slices: &[IoSlice<'_>], position: u64) -> io::Result<()> {
        let whole: Vec<u8> = slices.iter().flat_map(|slice| slice.iter().copied()).collect();
        self.write_all_at(&whole, position)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.write_to_device(u64::MAX, true)
    }

    fn write_out(&self, range: Range<u64>, wait: bool) -> io::Result<()> {
        if wait {
            self.write_to_device(range.end - range.start, false)
        } else {
            Ok(())
        }
    }

    fn drop_cached(&self, range: Range<u64>) -> io::Result<()> {
        let _state = self.begin(Operation::Read)?;
        let index = |position| usize::try_from(position).unwrap_or(usize::MAX);
        self.node.lock().drop_cached(index(range.start)..index(range.end));
        Ok(())
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        if !self.mode.write {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let _state = self.begin(Operation::SetLen)?;
        self.node
            .lock()
            .set_len(usize::try_from(length).map_err(|_| io::ErrorKind::FileTooLarge)?);
        Ok(())
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        if !self.mode.write {
            return Err(io::ErrorKind::PermissionDenied.into());
        }
        let state = self.begin(Operation::SetLen)?;
        let growth = length.saturating_sub(self.node.lock().len());
        if state.lacking_room(growth) > 0 {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.node.lock().allocate(length);
        Ok(())
    }

    fn changed(&self) -> Option<TimestampMs> {
        self.node.lock().changed
    }

    fn set_changed(&self, at: TimestampMs) -> io::Result<()> {
        let _state = self.begin(Operation::SetLen)?;
        self.node.lock().changed = Some(at);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        let _state = self.begin(Operation::Read)?;
        Ok(self.node.lock().len())
    }
}
