//! Gives each measurement free memory that is cheap to use, as on a physical machine.
//!
//! Some hypervisors reclaim a virtual machine's free memory blocks of 2 MiB and more (free page reporting). The next
//! access to a reclaimed block costs 2.4 s/GB on the benchmark machine, and three times as much with three replicas.
//! That is more than all other costs of a record together. Whether a measurement pays this cost depends on which file
//! was deleted last.
//!
//! So the benchmark writes to some memory just before each measurement, then frees all but one page in every 2 MiB. The
//! remaining pages keep the free blocks too small for the hypervisor to reclaim. The measurement gets these blocks,
//! because the kernel hands out small free blocks before it splits large ones.

use std::fs::{self, File};

use anyhow::Context as _;

/// One page stays allocated in each piece of this size. With smaller pieces, too few free blocks would be large enough
/// for the page cache, which uses blocks of up to 1 MiB.
const PIECE: u64 = 2 << 20;

/// Keeps recently freed memory split into blocks that are too small for the hypervisor to reclaim. Dropping this value
/// lets the blocks merge again.
#[derive(Debug)]
#[must_use]
pub(super) struct WarmMemory {
    _pages: Option<File>,
}

impl WarmMemory {
    /// Prepares `bytes`, but at most two thirds of the available memory.
    /// It does nothing if the system doesn't report its memory.
    pub(super) fn prepare(bytes: u64) -> anyhow::Result<Self> {
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        let limits = [
            "/sys/fs/cgroup/memory.max",
            "/sys/fs/cgroup/memory/memory.limit_in_bytes",
        ]
        .map(read);
        let pages = bytes_to_prepare(&read("/proc/meminfo"), &limits).map(|most| scatter_pages(most.min(bytes)));
        Ok(Self {
            _pages: pages.transpose().context("can't prepare the memory")?,
        })
    }
}

/// Writes an in-memory file of size `bytes`, then frees all its pages except the first page of each `PIECE`.
#[cfg(target_os = "linux")]
fn scatter_pages(bytes: u64) -> std::io::Result<File> {
    use std::io::Write as _;

    use rustix::fs::{FallocateFlags, MemfdFlags, fallocate, memfd_create};

    const PAGE: u64 = 4096;
    let mut file = File::from(memfd_create("bench", MemfdFlags::CLOEXEC)?);
    let piece = vec![0; PIECE as usize];
    for _ in 0..bytes / PIECE {
        file.write_all(&piece)?;
    }
    let punch = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
    for index in 0..bytes / PIECE {
        fallocate(&file, punch, index * PIECE + PAGE, PIECE - PAGE)?;
    }
    Ok(file)
}

#[cfg(not(target_os = "linux"))]
fn scatter_pages(_bytes: u64) -> std::io::Result<File> {
    Err(std::io::ErrorKind::Unsupported.into())
}

/// Computes the most bytes to prepare. `limits` holds the contents of the cgroup files with a container's memory
/// limits. A value that isn't a number means no limit.
fn bytes_to_prepare(meminfo: &str, limits: &[String]) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemAvailable:"))?;
    let available = line
        .trim()
        .strip_suffix(" kB")?
        .parse::<u64>()
        .ok()?
        .checked_mul(1024)?;
    let limits = limits.iter().filter_map(|limit| limit.trim().parse().ok());
    Some(limits.fold(available, u64::min) / 3 * 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prepared_memory_fits_the_machine_and_the_container() {
        let meminfo = "MemFree: 7 kB\nMemAvailable:        3072 kB\n";
        assert_eq!(bytes_to_prepare(meminfo, &["max\n".to_owned()]), Some(2 << 20));
        assert_eq!(bytes_to_prepare(meminfo, &["300\n".to_owned()]), Some(200));
        assert_eq!(bytes_to_prepare("", &[]), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn only_a_page_of_each_piece_stays_in_use() {
        use std::os::unix::fs::MetadataExt as _;

        let used = scatter_pages(4 * PIECE).unwrap().metadata().unwrap().blocks() * 512;
        assert!((4 * 4096..PIECE).contains(&used), "{used}");
    }
}
