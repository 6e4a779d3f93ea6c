//! The resources that this process uses. Values from `/proc` are `None` on a system without it.

use std::fs;

use rustix::process::{Resource, getrlimit};

pub(super) fn open_files() -> Option<u64> {
    // Since Linux 6.2, the size of `/proc/self/fd` is the number of open files. Older kernels report 0, so the
    // directory has to be listed, which is slow with many partitions.
    match fs::metadata("/proc/self/fd").ok()?.len() {
        0 => Some(fs::read_dir("/proc/self/fd").ok()?.count() as u64),
        count => Some(count),
    }
}

pub(super) fn max_files() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

pub(super) fn resident_bytes() -> Option<f64> {
    Some(field("status", "VmRSS")? as f64 * 1024.0)
}

pub(super) fn threads() -> Option<f64> {
    Some(field("status", "Threads")? as f64)
}

/// The number in the line `key: number` of a file in `/proc/self`.
pub(super) fn field(file: &str, key: &str) -> Option<u64> {
    let text = fs::read_to_string(format!("/proc/self/{file}")).ok()?;
    let value = text
        .lines()
        .find_map(|line| line.strip_prefix(key)?.strip_prefix(':'))?;
    value.split_whitespace().next()?.parse().ok()
}
