//! The side for Linux.

use std::cell::Cell;
use std::fs::{self, File};
use std::io;
use std::net::TcpStream;
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::fd::{AsRawFd as _, BorrowedFd, OwnedFd};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::SocketAddr;
use std::path::Path;

use rustix::fs::{Advice, AtFlags, FallocateFlags, StatxFlags};
use rustix::io::{DupFlags, Errno};

pub use crate::portable::{MemoryNow, SocketQueues};

/// Fails on other systems, with a message that begins with the feature's name.
pub fn require_linux(_feature: &str) -> io::Result<()> {
    Ok(())
}

/// A text that changes with each boot of the machine, and only then.
pub fn boot_id() -> Option<String> {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()
}

/// A text that stays the same only while the file system of `path` stays mounted. It is unique within one boot.
///
/// ext4 and XFS create a folder in sysfs at each mount, and its inode number isn't reused. Containers see the same folder.
/// Other file systems get the id of the mount, which Linux 6.8 has made unique, and which each container has anew.
pub fn mount_id(path: &Path) -> Option<String> {
    const UNIQUE_MOUNT_ID: StatxFlags = StatxFlags::from_bits_retain(0x4000);
    let stat = rustix::fs::statx(rustix::fs::CWD, path, AtFlags::empty(), UNIQUE_MOUNT_ID).ok()?;
    let device = fs::read_link(format!("/sys/dev/block/{}:{}", stat.stx_dev_major, stat.stx_dev_minor)).ok();
    let superblock = ["ext4", "xfs"].into_iter().find_map(|kind| {
        let folder = Path::new("/sys/fs").join(kind).join(device.as_ref()?.file_name()?);
        Some(format!("{kind}-{}", rustix::fs::stat(folder).ok()?.st_ino))
    });
    superblock.or_else(|| (stat.stx_mask & UNIQUE_MOUNT_ID.bits() != 0).then(|| stat.stx_mnt_id.to_string()))
}

/// The memory that this process may use: the limit of its cgroup, or else the machine's memory.
pub fn memory_limit() -> Option<u64> {
    crate::memory_limit::measure(&|path| read_text(path).ok()).map(|now| now.limit_bytes)
}

/// Like [`memory_limit`], for repeated calls. `None` if a read fails for the moment, which could hide a limit.
pub fn memory_now() -> Option<MemoryNow> {
    let has_failed = Cell::new(false);
    let note = |error: &io::Error| {
        if matches!(
            Errno::from_io_error(error),
            Some(Errno::MFILE | Errno::NFILE | Errno::NOMEM)
        ) {
            has_failed.set(true);
        }
    };
    crate::memory_limit::measure(&|path| read_text(path).inspect_err(note).ok()).filter(|_| !has_failed.get())
}

fn read_text(path: &Path) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(path)?).into_owned())
}

/// Limits the bytes that wait in a TCP socket. Bytes on their way don't count, so a distant peer isn't slowed.
pub fn limit_unsent(socket: BorrowedFd<'_>, bytes: usize) {
    set_option(socket, libc::IPPROTO_TCP, libc::TCP_NOTSENT_LOWAT, bytes);
}

/// The bytes that the kernel holds for a socket, with its own overhead.
#[expect(unsafe_code, reason = "rustix lacks this socket option")]
pub fn socket_queues(socket: BorrowedFd<'_>) -> SocketQueues {
    const SO_MEMINFO: libc::c_int = 55;
    let mut figures = [0_u32; 6];
    let (value, mut length) = (figures.as_mut_ptr().cast(), size_of_val(&figures) as libc::socklen_t);
    // SAFETY: the descriptor is open, and the kernel writes at most `length` bytes to `value`.
    unsafe { libc::getsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, SO_MEMINFO, value, &raw mut length) };
    let [received, .., written] = figures.map(|bytes| bytes as usize);
    SocketQueues { received, written }
}

/// Returns whether the kernel has accepted the option.
#[expect(unsafe_code, reason = "rustix lacks some socket options")]
pub(crate) fn set_option(socket: BorrowedFd<'_>, level: libc::c_int, name: libc::c_int, value: usize) -> bool {
    let value = libc::c_int::try_from(value).unwrap_or(libc::c_int::MAX);
    let (value, length) = ((&raw const value).cast(), size_of_val(&value) as libc::socklen_t);
    // SAFETY: the descriptor is open, and `value` points to `length` bytes that outlive the call.
    unsafe { libc::setsockopt(socket.as_raw_fd(), level, name, value, length) == 0 }
}

/// Reads up to `length` bytes from the page cache. Fails with `WouldBlock` if the read might wait for the disk.
pub fn read_cached_at(file: &File, known: &crate::CachedRange, length: usize, position: u64) -> io::Result<Vec<u8>> {
    if crate::page_cache::would_start_disk_read(file, known, length, position) == Some(true) {
        return Err(io::ErrorKind::WouldBlock.into());
    }
    let mut bytes = Vec::with_capacity(length);
    while bytes.len() < length {
        let (rest, at) = (length - bytes.len(), position + bytes.len() as u64);
        match append_cached(file, &mut bytes, rest, at) {
            Ok(0) => break,
            Ok(_) | Err(Errno::INTR) => {}
            // `OPNOTSUPP` and `NOSYS` mean that the system doesn't support non-blocking reads.
            Err(Errno::AGAIN | Errno::OPNOTSUPP | Errno::NOSYS) => return Err(io::ErrorKind::WouldBlock.into()),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(bytes)
}

/// Appends up to `length` bytes from the page cache to `bytes`, and returns their number. The kernel writes into the
/// vector's spare capacity. Zeroing that memory first would cost an eighth of the CPU time for serving a consumer.
#[expect(unsafe_code, reason = "rustix's preadv2 accepts only initialized memory")]
fn append_cached(file: &File, bytes: &mut Vec<u8>, length: usize, position: u64) -> Result<usize, Errno> {
    // preadv2 treats the position -1 as the file's current position, so `position` must not wrap around.
    let position = libc::off_t::try_from(position).map_err(|_| Errno::INVAL)?;
    let spare = bytes.spare_capacity_mut();
    let target = libc::iovec {
        iov_len: length.min(spare.len()),
        iov_base: spare.as_mut_ptr().cast(),
    };
    // SAFETY: `target` lies within the vector's spare capacity, which nothing else uses during the call.
    let read = unsafe { libc::preadv2(file.as_raw_fd(), &raw const target, 1, position, libc::RWF_NOWAIT) };
    let read =
        usize::try_from(read).map_err(|_| Errno::from_io_error(&io::Error::last_os_error()).unwrap_or(Errno::IO))?;
    // SAFETY: the kernel has initialized the first `read` bytes of `target`, and `read` is at most `iov_len`.
    unsafe { bytes.set_len(bytes.len() + read) };
    Ok(read)
}

/// Reserves disk space for the first `length` bytes of a file. `OPNOTSUPP` and `NOSYS` mean that its file system can't.
pub fn allocate(file: &File, length: u64) -> Result<(), Errno> {
    rustix::fs::fallocate(file, FallocateFlags::empty(), 0, length)
}

/// Sends the changed pages in `range` to the disk, and waits for them if `wait` is set. This makes nothing durable.
///
/// The kernel reports a failed write only once. So treat an error like that of a sync: a later sync may succeed.
#[expect(unsafe_code, reason = "rustix has no sync_file_range")]
pub fn write_out(file: &File, range: Range<u64>, wait: bool) -> io::Result<()> {
    if !has_own_pages(file) {
        return if wait { sync_range(file, range) } else { Ok(()) };
    }
    let waits = libc::SYNC_FILE_RANGE_WAIT_BEFORE | libc::SYNC_FILE_RANGE_WAIT_AFTER;
    let flags = libc::SYNC_FILE_RANGE_WRITE | if wait { waits } else { 0 };
    let (start, length) = (range.start.cast_signed(), (range.end - range.start).cast_signed());
    // SAFETY: the call takes no pointer, and the descriptor is open.
    if unsafe { libc::sync_file_range(file.as_raw_fd(), start, length, flags) } == 0 {
        return Ok(());
    }
    let error = io::Error::last_os_error();
    match Errno::from_io_error(&error) {
        // A sandbox may lack the call.
        Some(Errno::NOSYS | Errno::OPNOTSUPP) => crate::portable::write_out(file, range, wait),
        _ => Err(error),
    }
}

/// Whether `sync_file_range` is known to reach the disk. It writes only the file's own pages in the page cache. On
/// overlayfs the pages belong to another file, and ZFS has its own cache. The call then succeeds without writing.
pub(crate) fn has_own_pages(file: &File) -> bool {
    const EXT4: u32 = 0xef53;
    const XFS: u32 = 0x5846_5342;
    const BTRFS: u32 = 0x9123_683e;
    const F2FS: u32 = 0xf2f5_2010;
    rustix::fs::fstatfs(file).is_ok_and(|found| [EXT4, XFS, BTRFS, F2FS].contains(&(found.f_type as u32)))
}

/// Whether `path` is, or would be, on a file system whose sync ignores the range that it is given.
pub fn syncs_whole_files(path: &Path) -> bool {
    const ZFS: u32 = 0x2fc1_2fc1;
    let found = path.ancestors().find_map(|folder| rustix::fs::statfs(folder).ok());
    found.is_some_and(|found| found.f_type as u32 == ZFS)
}

/// Syncs a part of a file that is open for writing. Only `msync` passes a range to the file system's own sync.
#[expect(unsafe_code, reason = "the standard library can't map a file")]
pub(crate) fn sync_range(file: &File, range: Range<u64>) -> io::Result<()> {
    /// A multiple of every page size.
    const ALIGNMENT: u64 = 64 << 10;
    let start = range.start / ALIGNMENT * ALIGNMENT;
    let (length, descriptor) = ((range.end - start) as usize, file.as_raw_fd());
    let (anywhere, position) = (std::ptr::null_mut(), start.cast_signed());
    // SAFETY: the kernel chooses unused addresses, and nothing reads or writes them.
    let mapping = unsafe {
        libc::mmap(
            anywhere,
            length,
            libc::PROT_NONE,
            libc::MAP_SHARED,
            descriptor,
            position,
        )
    };
    if mapping == libc::MAP_FAILED {
        return file.sync_data();
    }
    // SAFETY: the addresses are those of the mapping above.
    let synced = match unsafe { libc::msync(mapping, length, libc::MS_SYNC) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    };
    // SAFETY: the same, and they aren't used afterwards.
    unsafe { libc::munmap(mapping, length) };
    synced
}

/// Frees the cached pages of a synced file. A failure only leaves them there. Blocks on the disk.
pub fn release_page_cache(path: &Path) {
    if let Ok(file) = File::open(path) {
        let _ = rustix::fs::fadvise(file, 0, None, Advice::DontNeed);
    }
}

/// Drops the unchanged pages that lie wholly in `range` from the page cache, so that the next read asks the disk.
pub fn drop_cached(file: &File, range: Range<u64>) -> io::Result<()> {
    let length = NonZeroU64::new(range.end.saturating_sub(range.start));
    length.map_or(Ok(()), |length| {
        Ok(rustix::fs::fadvise(file, range.start, Some(length), Advice::DontNeed)?)
    })
}

/// Starts to read the page at `position`, unless it is cached. Blocks only while the disk's queue is full.
pub fn prefetch_page(path: &Path, position: u64) {
    if let Ok(file) = File::open(path) {
        let _ = rustix::fs::fadvise(file, position, Some(NonZeroU64::MIN), Advice::WillNeed);
    }
}

/// Syncs the whole file system that contains `path`.
pub fn sync_file_system(path: &Path) -> io::Result<()> {
    Ok(rustix::fs::syncfs(File::open(path)?)?)
}

/// Sends a file from its start, and closes the socket.
pub fn send_file(file: &File, socket: TcpStream) -> io::Result<()> {
    let mut position = 0;
    while rustix::io::retry_on_intr(|| rustix::fs::sendfile(&socket, file, Some(&mut position), 1 << 20))? > 0 {}
    Ok(())
}

/// Makes `target` a copy of `source` that keeps its number. Child processes don't inherit it.
pub fn replace_descriptor(target: &mut OwnedFd, source: BorrowedFd<'_>) -> io::Result<()> {
    Ok(rustix::io::dup3(source, target, DupFlags::CLOEXEC)?)
}

/// The address of a Unix socket that has a name, but no file.
pub fn abstract_socket(name: &[u8]) -> io::Result<SocketAddr> {
    SocketAddr::from_abstract_name(name)
}

/// Moves this thread into a network namespace.
#[expect(unsafe_code, reason = "the standard library can't change a thread's namespace")]
pub fn enter_network_namespace(namespace: &File) -> io::Result<()> {
    // SAFETY: the call takes no pointer, and the descriptor is open.
    match unsafe { libc::setns(namespace.as_raw_fd(), libc::CLONE_NEWNET) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// The bytes that the network interfaces have received and sent, without loopback.
pub fn link_bytes() -> Option<u64> {
    let text = fs::read_to_string("/proc/self/net/dev").ok()?;
    let interfaces = text.lines().filter_map(|line| line.split_once(':'));
    let outer = interfaces.filter(|(name, _)| name.trim() != "lo");
    // Each direction has eight columns, and the first counts bytes.
    let counts = outer.flat_map(|(_, columns)| columns.split_whitespace().step_by(8));
    Some(counts.filter_map(|count| count.parse().ok()).fold(0, u64::wrapping_add))
}

/// Asks the kernel to wake the main thread within 1 µs of the planned time. The default is up to 50 µs late.
pub fn sharpen_timers() {
    let _ = fs::write("/proc/self/timerslack_ns", "1000");
}

/// The number of this process's open files.
pub fn open_files() -> Option<u64> {
    // Since Linux 6.2, the size of `/proc/self/fd` is the number of open files. Older kernels report 0, so the
    // directory has to be listed, which is slow with many partitions.
    match fs::metadata("/proc/self/fd").ok()?.len() {
        0 => Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64),
        count => Some(count),
    }
}

/// The number in the line `key: number` of a file in `/proc/self`.
pub fn process_figure(file: &str, key: &str) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/self/{file}")).ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(key)?.strip_prefix(':'))?;
    value.split_whitespace().next()?.parse().ok()
}
