//! The side for macOS. Other crates call these functions through the crate's root.

use std::fs::{self, File};
use std::io;
use std::net::TcpStream;
use std::ops::Range;
use std::os::fd::{BorrowedFd, OwnedFd};
use std::os::unix::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use rustix::fs::FallocateFlags;
use rustix::io::{Errno, FdFlags};

/// Fails with a message that begins with the feature's name.
pub fn require_linux(feature: &str) -> io::Result<()> {
    Err(refusal(feature))
}

fn refusal(feature: &str) -> io::Error {
    io::Error::new(io::ErrorKind::Unsupported, format!("{feature} needs Linux"))
}

/// A text that changes with each boot of the machine, and only then.
pub fn boot_id() -> Option<String> {
    printed_id(Command::new("/usr/sbin/sysctl").args(["-n", "kern.bootsessionuuid"]))
}

/// An empty output or an error text is no id. It would be the same after a reboot, and so hide a power cut.
pub(crate) fn printed_id(command: &mut Command) -> Option<String> {
    let output = command.output().ok().filter(|output| output.status.success())?;
    String::from_utf8(output.stdout).ok().filter(|id| !id.trim().is_empty())
}

/// False, because only Linux's file systems are known.
pub fn syncs_whole_files(_path: &Path) -> bool {
    false
}

/// `None`, because nothing tells two mounts of a volume apart.
pub fn mount_id(_path: &Path) -> Option<String> {
    None
}

/// `None`, because nothing tells a volume from its snapshot.
pub fn volume_id(_path: &Path) -> Option<String> {
    None
}

/// The machine's memory.
pub fn memory_limit() -> Option<u64> {
    let printed = printed_id(Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]))?;
    printed.trim().parse().ok()
}

/// What a process may use at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryNow {
    /// The limit of its cgroup, or else the machine's memory.
    pub limit_bytes: u64,
    /// The memory that its page cache has or may take. Linux limits the unwritten pages to a part of this.
    pub page_cache_bytes: u64,
}

/// `None`, because the machine's memory doesn't change.
pub fn memory_now() -> Option<MemoryNow> {
    None
}

/// The bytes that the kernel holds for a socket.
#[derive(Debug, Default, Clone, Copy)]
pub struct SocketQueues {
    /// Received, and not read yet.
    pub received: usize,
    /// Written, and not acknowledged yet.
    pub written: usize,
}

/// Nothing, because the kernel doesn't charge the process for its sockets.
pub fn socket_queues(_socket: BorrowedFd<'_>) -> SocketQueues {
    SocketQueues::default()
}

/// The receive buffer of a TCP socket.
#[derive(Debug, Default)]
pub struct ReceiveBuffer {}

impl ReceiveBuffer {
    /// Leaves the buffer to the kernel, which doesn't charge the process for it.
    pub fn resize(&mut self, _socket: BorrowedFd<'_>, _bytes: usize) {}
}

/// Leaves the socket's buffer to the kernel, which doesn't charge the process for it.
pub fn limit_unsent(_socket: BorrowedFd<'_>, _bytes: usize) {}

/// Fails with `WouldBlock`, because any read might wait for the disk.
pub fn read_cached_at(
    _file: &File,
    _known: &crate::CachedRange,
    _length: usize,
    _position: u64,
) -> io::Result<Vec<u8>> {
    Err(io::ErrorKind::WouldBlock.into())
}

/// Syncs the whole file if `wait` is set, because no call writes only a part of it.
pub fn write_out(file: &File, _range: Range<u64>, wait: bool) -> io::Result<()> {
    if wait { file.sync_data() } else { Ok(()) }
}

/// Reserves disk space for a file without holes, up to `length`. `OPNOTSUPP` means that its file system can't.
pub fn allocate(file: &File, length: u64) -> Result<(), Errno> {
    // On macOS, each call reserves `length` further bytes, and cuts a longer file.
    if file.metadata().is_ok_and(|found| found.len() >= length) {
        return Ok(());
    }
    match rustix::fs::fallocate(file, FallocateFlags::empty(), 0, length) {
        // These are two numbers on macOS.
        Err(Errno::NOTSUP) => Err(Errno::OPNOTSUPP),
        other => other,
    }
}

/// Leaves the cached pages to the kernel.
pub fn release_page_cache(_path: &Path) {}

/// Leaves the cached pages to the kernel, which has no call for this.
pub fn drop_cached(_file: &File, _range: Range<u64>) -> io::Result<()> {
    Ok(())
}

/// Leaves the read to the call that needs the page.
pub fn prefetch_page(_path: &Path, _position: u64) {}

/// Fails, because no call waits for one whole file system.
pub fn sync_file_system(_path: &Path) -> io::Result<()> {
    Err(refusal("syncing a file system"))
}

/// Sends a file from its start, and closes the socket.
pub fn send_file(mut file: &File, mut socket: TcpStream) -> io::Result<()> {
    io::Seek::rewind(&mut file)?;
    io::copy(&mut io::BufReader::with_capacity(1 << 20, file), &mut socket).map(drop)
}

/// Makes `target` a copy of `source` that keeps its number. Child processes that start later don't inherit it.
pub fn replace_descriptor(target: &mut OwnedFd, source: BorrowedFd<'_>) -> io::Result<()> {
    rustix::io::dup2(source, target)?;
    Ok(rustix::io::fcntl_setfd(target, FdFlags::CLOEXEC)?)
}

/// Fails, because each named socket has a file.
pub fn abstract_socket(_name: &[u8]) -> io::Result<SocketAddr> {
    Err(refusal("an abstract socket"))
}

/// Fails, because there are no namespaces.
pub fn enter_network_namespace(_namespace: &File) -> io::Result<()> {
    Err(refusal("a network namespace"))
}

/// `None`, because there is no `/proc`.
pub fn link_bytes() -> Option<u64> {
    None
}

/// Leaves the precision of timers to the kernel.
pub fn sharpen_timers() {}

/// The number of this process's open files.
pub fn open_files() -> Option<u64> {
    Some(fs::read_dir("/dev/fd").ok()?.count() as u64)
}

/// `None`, because there is no `/proc`.
pub fn process_figure(_file: &str, _key: &str) -> Option<u64> {
    None
}
