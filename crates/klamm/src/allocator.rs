//! Configures glibc's memory allocator for a node.
//!
//! A node uses buffers of 100 KiB to 1 MiB for a very short time. By default, glibc returns such memory to the kernel
//! and requests it again. Each time, the kernel has to clear every page. glibc also creates eight heaps (arenas) per
//! core, each with unused memory. This module limits the number of heaps and lets them keep their free memory. At full
//! load, this saves a sixth of the CPU time and a third of the memory.

#[cfg(target_env = "gnu")]
use std::env::var_os;
#[cfg(target_env = "gnu")]
use std::thread::available_parallelism;

/// The free memory that each heap keeps instead of returning it to the kernel. It is enough for a few requests.
const KEPT_BYTES: i32 = 16 << 20;
/// glibc gives a block its own `mmap` mapping only above this size. A node's normal buffers are smaller, so they come
/// from a heap and are reused.
const OWN_MAPPING_BYTES: i32 = 32 << 20;
/// The node uses one heap for this many cores. That is enough, because threads have their own caches for small blocks.
const CORES_PER_HEAP: usize = 2;
/// The maximum number of heaps. It is limited because each heap may keep [`KEPT_BYTES`] of free memory.
const HEAPS_MAX: usize = 8;

/// Applies the allocator settings. Call it before any thread starts. It does nothing unless the C library is glibc.
#[cfg(target_env = "gnu")]
#[expect(
    unsafe_code,
    reason = "the allocator of the C library is set up through a C function"
)]
pub(crate) fn set_up() {
    let cores = available_parallelism().map_or(1, usize::from);
    let heaps = cores.div_ceil(CORES_PER_HEAP).min(HEAPS_MAX);
    let settings = [
        ("MALLOC_ARENA_MAX", libc::M_ARENA_MAX, i32::try_from(heaps).unwrap_or(1)),
        ("MALLOC_TRIM_THRESHOLD_", libc::M_TRIM_THRESHOLD, KEPT_BYTES),
        ("MALLOC_MMAP_THRESHOLD_", libc::M_MMAP_THRESHOLD, OWN_MAPPING_BYTES),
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
pub(crate) fn set_up() {}
