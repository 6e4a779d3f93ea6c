//! Asks Linux which pages of a file are in memory.
//!
//! A read with `RWF_NOWAIT` never waits for its own pages. But newer kernels start to fetch the missing ones, and that waits
//! for a place in the disk's queue: milliseconds on a busy disk, and for ever on a stalled one. `cachestat` starts nothing.

use std::fs::File;
use std::os::fd::AsRawFd as _;
use std::sync::LazyLock;
use std::time::Instant;

use crate::CachedRange;

/// The same on all 64-bit targets. `libc` lacks the constant.
const SYS_CACHESTAT: libc::c_long = 451;
/// A read of cached pages may make the kernel read ahead, so the pages after them must be cached, too. This covers
/// the usual values of a disk's `read_ahead_kb`.
const READ_AHEAD_BYTES: u64 = 4 << 20;

/// systemd's `SystemCallFilter` ends a process for a call that isn't on its list. Container runtimes return an error.
static MAY_ASK: LazyLock<bool> = LazyLock::new(|| {
    std::env::var_os("INVOCATION_ID").is_none() || crate::linux::process_figure("status", "Seccomp") == Some(0)
});

#[repr(C)]
struct Span {
    start: u64,
    length: u64,
}

#[repr(C)]
#[derive(Default)]
struct Counts {
    cached_pages: u64,
    dirty_pages: u64,
    others: [u64; 3],
}

/// Whether a read of these bytes would send a request to the disk. `None` if the kernel doesn't tell (before Linux 6.5).
pub(crate) fn would_start_disk_read(file: &File, known: &CachedRange, length: usize, position: u64) -> Option<bool> {
    let reach = position.saturating_add(length as u64).saturating_add(READ_AHEAD_BYTES);
    let end = reach.min(file.metadata().ok()?.len());
    if end <= position {
        return Some(false);
    }
    let is_cached = known.has(position..end, Instant::now(), |bytes| {
        let page_bytes = page_bytes()?;
        let span = Span {
            start: bytes.start,
            length: bytes.end - bytes.start,
        };
        Some(counts(file, &span)?.cached_pages >= bytes.end.div_ceil(page_bytes) - bytes.start / page_bytes)
    });
    Some(!is_cached?)
}

#[expect(unsafe_code, reason = "the standard library doesn't tell the page size")]
fn page_bytes() -> Option<u64> {
    // SAFETY: the call takes no pointer.
    u64::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).ok()
}

#[expect(unsafe_code, reason = "rustix has no cachestat")]
fn counts(file: &File, span: &Span) -> Option<Counts> {
    if !*MAY_ASK {
        return None;
    }
    let mut counts = Counts::default();
    // SAFETY: the descriptor is open, and both structs have the kernel's layout and outlive the call.
    let result = unsafe { libc::syscall(SYS_CACHESTAT, file.as_raw_fd(), &raw const *span, &raw mut counts, 0) };
    (result == 0).then_some(counts)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::FileExt as _;
    use std::process::Command;

    use super::*;

    /// It needs root, a temporary folder on a disk, and Linux 6.5. Otherwise it checks nothing.
    #[test]
    fn on_overlayfs_a_step_reaches_the_disk() {
        const HALF: u64 = 8 << 20;
        let folder = tempfile::tempdir().unwrap();
        let mount = "mkdir lower upper work merged && \
            mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay merged";
        let run = |line| {
            Command::new("sh")
                .args(["-c", line])
                .current_dir(&folder)
                .output()
                .unwrap()
        };
        if !crate::linux::has_own_pages(&File::open(&folder).unwrap()) || !run(mount).status.success() {
            return;
        }
        let file = File::create_new(folder.path().join("merged/log"));
        // The open file keeps the file system until the test ends.
        run("umount --lazy merged");
        let (file, upper) = (file.unwrap(), File::open(folder.path().join("upper/log")).unwrap());
        file.write_all_at(&vec![1; 2 * HALF as usize], 0).unwrap();
        crate::write_out(&file, 1..HALF, true).unwrap();
        if let Some(first) = counts(&upper, &Span { start: 0, length: HALF }) {
            assert_eq!(first.dirty_pages, 0);
        }
    }
}
