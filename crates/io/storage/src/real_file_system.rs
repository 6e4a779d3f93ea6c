//! The operating system's file system. I/O is positional, so that many readers share a handle.

use std::fs;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rustix::fs::FlockOperation;
use rustix::io::Errno;
use types::TimestampMs;

use crate::file_system::{File, FileLock, FileStat, FileSystem, OpenMode};
use crate::room::lost_by_sync;

/// `IOV_MAX` of Linux and macOS: the most slices in one call.
const MAX_SLICES: usize = 1024;

/// The operating system's file system, as opposed to a simulated one.
#[derive(Debug, Clone, Copy, Default)]
pub struct RealFileSystem;

static SKIPS_SYNCS: AtomicBool = AtomicBool::new(false);

impl RealFileSystem {
    /// From now on, nothing that this process writes is safe from a power cut. Only for data that is never read after one.
    pub fn skip_syncs_in_this_process() {
        SKIPS_SYNCS.store(true, Ordering::Relaxed);
    }
}

fn unless_skipped(sync: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    if SKIPS_SYNCS.load(Ordering::Relaxed) {
        Ok(())
    } else {
        sync()
    }
}

#[derive(Debug)]
struct RealFile {
    file: fs::File,
    cached: platform::CachedRange,
}

#[derive(Debug)]
struct RealLock {
    _file: fs::File,
}

impl FileLock for RealLock {}

impl File for RealFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let mut done = 0;
        while let Some(rest) = buffer.get_mut(done..).filter(|rest| !rest.is_empty()) {
            match self.file.read_at(rest, position + done as u64) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn read_cached_at(&self, length: usize, position: u64) -> io::Result<Vec<u8>> {
        platform::read_cached_at(&self.file, &self.cached, length, position)
    }

    fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, position)
    }

    fn write_all_vectored_at(&self, slices: &[IoSlice<'_>], mut position: u64) -> io::Result<()> {
        if let [slice] = slices {
            return self.write_all_at(slice, position);
        }
        for group in slices.chunks(MAX_SLICES) {
            position += write_group(&self.file, group, position)?;
        }
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        unless_skipped(|| self.file.sync_data().map_err(lost_by_sync))
    }

    fn write_out(&self, range: Range<u64>, wait: bool) -> io::Result<()> {
        unless_skipped(|| platform::write_out(&self.file, range, wait))
    }

    fn drop_cached(&self, range: Range<u64>) -> io::Result<()> {
        platform::drop_cached(&self.file, range)
    }

    fn set_len(&self, length: u64) -> io::Result<()> {
        self.file.set_len(length)
    }

    fn allocate(&self, length: u64) -> io::Result<()> {
        reserve(&self.file, length, platform::allocate)
    }

    fn changed(&self) -> Option<TimestampMs> {
        let since_epoch = self
            .file
            .metadata()
            .ok()?
            .modified()
            .ok()?
            .duration_since(UNIX_EPOCH)
            .ok()?;
        i64::try_from(since_epoch.as_millis()).ok().map(TimestampMs)
    }

    fn set_changed(&self, at: TimestampMs) -> io::Result<()> {
        let since_epoch = Duration::from_millis(u64::try_from(at.0).unwrap_or(0));
        self.file.set_modified(UNIX_EPOCH + since_epoch)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }
}

/// Reserves disk space with `allocate`, or else by writing. On ZFS, `fallocate` succeeds and only leaves a hole.
fn reserve(file: &fs::File, length: u64, allocate: fn(&fs::File, u64) -> Result<(), Errno>) -> io::Result<()> {
    /// The unit of `st_blocks`.
    const BLOCK_BYTES: u64 = 512;
    let length_before = file.metadata()?.len();
    match allocate(file, length) {
        Ok(()) if file.metadata()?.blocks() * BLOCK_BYTES >= length => return Ok(()),
        Ok(()) => file.set_len(length_before)?,
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => {}
        Err(error) => return Err(error.into()),
    }
    fill(file, length)
}

/// Reserves disk space by writing bytes. They are random, because zeroes take no space on a file system that compresses.
fn fill(file: &fs::File, length: u64) -> io::Result<()> {
    let mut position = file.metadata()?.len();
    let mut start = [0; 64];
    if position > 0 && file.read_at(&mut start, 0)? > 0 && start == [0; 64] {
        // An earlier release has left zeroes or a hole, which may take no disk space. Overwrite them.
        position = 0;
    }
    let mut noise = vec![0; 64 << 10];
    while position < length {
        make_noise(&mut noise, position);
        let piece = usize::try_from(length - position).unwrap_or(usize::MAX);
        let piece = noise.get(..piece).unwrap_or(&noise);
        file.write_all_at(piece, position)?;
        position += piece.len() as u64;
    }
    Ok(())
}

/// Fills `bytes` with pseudo-random data (SplitMix64), which a file system can't compress.
fn make_noise(bytes: &mut [u8], seed: u64) {
    let mut state = seed;
    for word in bytes.as_chunks_mut::<8>().0 {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        word.copy_from_slice(&(mixed ^ (mixed >> 31)).to_le_bytes());
    }
}

/// Writes a group of slices with one `pwritev`. The rest of a short write is written slice by slice.
fn write_group(file: &fs::File, group: &[IoSlice<'_>], position: u64) -> io::Result<u64> {
    let total: u64 = group.iter().map(|slice| slice.len() as u64).sum();
    if total == 0 {
        return Ok(0);
    }
    let written = loop {
        match rustix::io::pwritev(file, group, position) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => break written,
            Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
    };
    let mut skip = written;
    let mut at = position + written as u64;
    for slice in group {
        if skip >= slice.len() {
            skip -= slice.len();
            continue;
        }
        let rest = slice.get(skip..).unwrap_or_default();
        file.write_all_at(rest, at)?;
        at += rest.len() as u64;
        skip = 0;
    }
    Ok(total)
}

fn open_file(path: &Path, mode: OpenMode) -> io::Result<fs::File> {
    fs::OpenOptions::new()
        .read(true)
        .write(mode.write)
        .create(mode.create)
        .truncate(false)
        .open(path)
}

impl FileSystem for RealFileSystem {
    fn journal_limits(&self) -> Option<journal::Limits> {
        (!SKIPS_SYNCS.load(Ordering::Relaxed)).then_some(journal::Limits::DISK)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        Ok(Arc::new(RealFile {
            file: open_file(path, mode)?,
            cached: platform::CachedRange::default(),
        }))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn make_private(&self, path: &Path) -> io::Result<()> {
        // Remove only the permission bits of "others". The group's bits stay, because backups and Kubernetes' fsGroup
        // rely on them.
        const OTHERS: u32 = 0o007;
        let mode = fs::metadata(path)?.permissions().mode();
        if mode & OTHERS == 0 {
            return Ok(());
        }
        fs::set_permissions(path, fs::Permissions::from_mode(mode & !OTHERS))
    }

    fn read_dir(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(path)? {
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        unless_skipped(|| fs::File::open(path)?.sync_all().map_err(lost_by_sync))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        path.try_exists()
    }

    fn is_dir(&self, path: &Path) -> io::Result<bool> {
        match fs::metadata(path) {
            Ok(metadata) => Ok(metadata.is_dir()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn file_stat(&self, path: &Path) -> io::Result<FileStat> {
        let found = fs::metadata(path)?;
        let since_epoch = |at: io::Result<SystemTime>| at.ok()?.duration_since(UNIX_EPOCH).ok();
        Ok(FileStat {
            size_bytes: found.len(),
            changed: since_epoch(found.modified())
                .and_then(|since| i64::try_from(since.as_millis()).ok())
                .map(TimestampMs),
            created_ns: since_epoch(found.created())
                .and_then(|since| u64::try_from(since.as_nanos()).ok())
                .filter(|since| *since > 0),
            version: since_epoch(found.modified()).map_or(0, |since| since.as_nanos() as u64),
        })
    }

    fn prefetch(&self, path: &Path, position: u64) {
        platform::prefetch_page(path, position);
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn FileLock>> {
        let file = open_file(path, OpenMode::CREATE)?;
        match rustix::fs::flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Box::new(RealLock { _file: file })),
            Err(Errno::WOULDBLOCK) => Err(io::ErrorKind::WouldBlock.into()),
            Err(error) => Err(error.into()),
        }
    }

    fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let volume = rustix::fs::statvfs(path)?;
        Ok(volume.f_bavail.saturating_mul(volume.f_frsize))
    }

    fn device(&self, path: &Path) -> io::Result<u64> {
        Ok(fs::metadata(path)?.dev())
    }

    fn volume_id(&self, path: &Path) -> Option<String> {
        platform::volume_id(path)
    }

    fn syncs_whole_files(&self, path: &Path) -> bool {
        platform::syncs_whole_files(path)
    }

    fn mount_id(&self, path: &Path) -> Option<String> {
        platform::mount_id(path)
    }

    fn file_room(&self, path: &Path) -> io::Result<crate::FileRoom> {
        let volume = rustix::fs::statvfs(path)?;
        Ok(crate::FileRoom {
            block_bytes: volume.f_frsize,
            inodes: volume.f_files,
            free_inodes: volume.f_favail,
        })
    }

    fn total_bytes(&self, path: &Path) -> io::Result<u64> {
        let volume = rustix::fs::statvfs(path)?;
        Ok(volume.f_blocks.saturating_mul(volume.f_frsize))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::file_system_conformance;
    use records::{Compression, compress};

    #[test]
    fn the_real_disk_conforms() {
        let root = tempfile::tempdir().unwrap();
        file_system_conformance(&RealFileSystem, root.path());
    }

    #[test]
    fn bytes_that_reserve_room_do_not_compress() {
        const LENGTH: usize = 300_000;
        let folder = tempfile::tempdir().unwrap();
        for zeroes in [0, LENGTH / 2, LENGTH] {
            let path = folder.path().join(zeroes.to_string());
            fs::write(&path, vec![0; zeroes]).unwrap();
            let file = fs::OpenOptions::new().read(true).write(true).open(&path).unwrap();
            fill(&file, LENGTH as u64).unwrap();
            let content = fs::read(&path).unwrap();
            assert_eq!(content.len(), LENGTH);
            let compressed = compress(Compression::Zstd, content).unwrap();
            assert!(compressed.len() >= LENGTH, "{} bytes", compressed.len());
        }
    }

    #[test]
    fn room_is_reserved_although_fallocate_leaves_a_hole() {
        let as_on_zfs = |file: &fs::File, length| rustix::fs::ftruncate(file, length);
        let file = tempfile::NamedTempFile::new().unwrap();
        // The reserve of an earlier release, the same reserve again, and a probe for more.
        file.as_file().set_len(200_000).unwrap();
        for length in [200_000, 200_000, 900_000] {
            reserve(file.as_file(), length, as_on_zfs).unwrap();
            let compressed = compress(Compression::Zstd, fs::read(file.path()).unwrap()).unwrap();
            assert!(compressed.len() as u64 >= length, "{} of {length}", compressed.len());
        }
    }
}
