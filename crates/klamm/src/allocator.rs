//! Configures glibc's memory allocator for a node.
//!
//! A node uses buffers of 100 KiB to 1 MiB for a very short time. By default, glibc returns such memory to the kernel
//! and requests it again. Each time, the kernel has to clear every page. glibc also creates eight heaps (arenas) per
//! core, each with unused memory. This module limits the number of heaps and lets them keep their free memory. At full
//! load, this saves a sixth of the CPU time and a third of the memory.
//!
//! The free memory between used blocks would then never return to the kernel after a peak. So a thread returns it
//! whenever the node is idle, or holds much of its memory limit, which the page cache has to share.

#[cfg(target_env = "gnu")]
use std::env::var_os;
use std::io;
#[cfg(target_env = "gnu")]
use std::thread::available_parallelism;
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::memory_watch::MemoryWatch;

/// The heaps together keep one in this many bytes of the memory limit free, instead of returning it to the kernel.
#[cfg(target_env = "gnu")]
const KEPT_SHARE: u64 = 32;
/// Each heap keeps enough for a few requests, and at most enough for two Fetch responses of the largest default size.
/// A response that needs new pages costs nearly twice the CPU time.
#[cfg(target_env = "gnu")]
const KEPT_BYTES: std::ops::Range<u64> = (16 << 20)..(128 << 20);
/// glibc gives a block its own `mmap` mapping only above this size. A node's normal buffers are smaller, so they come
/// from a heap and are reused.
#[cfg(target_env = "gnu")]
const OWN_MAPPING_BYTES: i32 = 32 << 20;
/// A heap grows by this much more than is needed. `calloc` clears that part, so glibc's 128 KiB would make a quarter of
/// sled's unused histograms resident.
#[cfg(target_env = "gnu")]
const PADDING_BYTES: i32 = 16 << 10;
/// The node uses one heap for this many cores. That is enough, because threads have their own caches for small blocks.
#[cfg(target_env = "gnu")]
const CORES_PER_HEAP: usize = 2;
/// The maximum number of heaps. It is limited because each heap may keep [`KEPT_BYTES`] of free memory.
#[cfg(target_env = "gnu")]
const HEAPS_MAX: usize = 8;
/// A node has at most one heap for this much of its memory limit. No heap can use the free memory of another.
#[cfg(target_env = "gnu")]
const BYTES_PER_HEAP: u64 = 512 << 20;
/// The period over which the node's load is measured.
const PERIOD: Duration = Duration::from_secs(5);
/// How often the memory limit is read in a period.
const MEASUREMENTS: u32 = 5;
/// A node is idle if it has used less CPU time in a period: 5 % of a core. Returning memory locks each heap for up to a
/// few milliseconds, so a busy node does it only if it holds much memory.
const IDLE_BELOW: Duration = Duration::from_millis(250);
/// A node that stays idle returns memory once in this many periods, because expiry frees memory without much load.
const REPEAT_PERIODS: u32 = 12;
/// So does a busy node that holds more than one part in this many of its limit. With many clients, a node is never idle.
const NOTABLE_SHARE: u64 = 8;

/// Applies the allocator settings. Call it before any thread starts. It does nothing unless the C library is glibc.
#[cfg(target_env = "gnu")]
#[expect(
    unsafe_code,
    reason = "the allocator of the C library is set up through a C function"
)]
pub(crate) fn set_up(limit_bytes: u64) {
    let cores = available_parallelism().map_or(1, usize::from);
    let affordable = usize::try_from(limit_bytes / BYTES_PER_HEAP).unwrap_or(HEAPS_MAX);
    let heaps = cores.div_ceil(CORES_PER_HEAP).min(affordable).clamp(1, HEAPS_MAX);
    let kept = (limit_bytes / KEPT_SHARE / heaps as u64).clamp(KEPT_BYTES.start, KEPT_BYTES.end);
    let kept = i32::try_from(kept).unwrap_or(i32::MAX);
    let settings = [
        ("MALLOC_ARENA_MAX", libc::M_ARENA_MAX, i32::try_from(heaps).unwrap_or(1)),
        ("MALLOC_TRIM_THRESHOLD_", libc::M_TRIM_THRESHOLD, kept),
        ("MALLOC_MMAP_THRESHOLD_", libc::M_MMAP_THRESHOLD, OWN_MAPPING_BYTES),
        ("MALLOC_TOP_PAD_", libc::M_TOP_PAD, PADDING_BYTES),
    ];
    for (variable, parameter, value) in settings {
        // Don't override an allocator setting that the operator has made through an environment variable.
        if var_os(variable).is_some() || var_os("GLIBC_TUNABLES").is_some() {
            continue;
        }
        // SAFETY: mallopt takes two integers and only changes the allocator's own settings; no other thread runs yet.
        unsafe { libc::mallopt(parameter, value) };
    }
}

/// Does nothing, because only glibc's allocator needs settings.
#[cfg(not(target_env = "gnu"))]
pub(crate) fn set_up(_limit_bytes: u64) {}

/// Starts the thread that reads the memory limit, and returns free memory to the kernel. Call it before the node starts.
pub(crate) fn watch_memory(mut memory: MemoryWatch) -> io::Result<()> {
    // The parser of the command line has freed its pages. Buffers that stay mostly unused would take and keep them.
    return_free_memory();
    let cpu_time = || Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default();
    let watch = move || {
        let mut schedule = Schedule::new(memory.measure());
        loop {
            let before = cpu_time();
            for _ in 0..MEASUREMENTS {
                std::thread::park_timeout(PERIOD / MEASUREMENTS);
                schedule.limit_bytes = memory.measure();
            }
            let held_bytes = platform::process_figure("status", "RssAnon").unwrap_or(0) << 10;
            if schedule.is_due(cpu_time().saturating_sub(before), held_bytes) {
                return_free_memory();
            }
        }
    };
    std::thread::Builder::new().name("memory".into()).spawn(watch).map(drop)
}

/// Decides after which periods memory is returned.
#[derive(Debug)]
struct Schedule {
    limit_bytes: u64,
    was_idle: bool,
    periods_since_return: u32,
}

impl Schedule {
    fn new(limit_bytes: u64) -> Self {
        Self {
            limit_bytes,
            was_idle: false,
            periods_since_return: 0,
        }
    }

    /// Whether to return memory after a period in which the node has used this much CPU time.
    fn is_due(&mut self, used: Duration, held_bytes: u64) -> bool {
        let is_idle = used < IDLE_BELOW;
        let periods = self.periods_since_return.saturating_add(1);
        let repeats = periods >= REPEAT_PERIODS && (is_idle || held_bytes > self.limit_bytes / NOTABLE_SHARE);
        let is_due = (is_idle && !self.was_idle) || repeats || held_bytes > self.limit_bytes / 2;
        self.was_idle = is_idle;
        self.periods_since_return = if is_due { 0 } else { periods };
        is_due
    }
}

#[cfg(target_env = "gnu")]
#[expect(unsafe_code, reason = "only a C function makes glibc return free memory")]
fn return_free_memory() {
    // SAFETY: malloc_trim takes an integer, locks each heap, and releases only pages that hold no allocated block.
    unsafe { libc::malloc_trim(0) };
}

/// Does nothing, because other allocators return free memory by themselves.
#[cfg(not(target_env = "gnu"))]
fn return_free_memory() {}

#[cfg(test)]
mod tests {
    use super::*;

    /// The periods after which memory is returned.
    fn due(schedule: &mut Schedule, used: Duration, held_bytes: u64, periods: u32) -> Vec<u32> {
        (0..periods).filter(|_| schedule.is_due(used, held_bytes)).collect()
    }

    #[test]
    fn a_small_node_returns_memory_right_after_a_load_then_once_a_minute_and_never_under_load() {
        let mut schedule = Schedule::new(800);
        assert_eq!(due(&mut schedule, Duration::ZERO, 100, 30), [0, 12, 24]);
        assert_eq!(due(&mut schedule, IDLE_BELOW, 100, 30), [0_u32; 0]);
        assert_eq!(due(&mut schedule, Duration::ZERO, 100, 2), [0]);
    }

    #[test]
    fn a_busy_node_returns_memory_once_a_minute_above_an_eighth_of_its_limit_and_always_above_half() {
        let mut schedule = Schedule::new(800);
        assert_eq!(due(&mut schedule, IDLE_BELOW, 101, 30), [11, 23]);
        assert_eq!(due(&mut schedule, IDLE_BELOW, 401, 3), [0, 1, 2]);
    }
}
