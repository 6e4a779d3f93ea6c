//! The resources that this process uses. Values from `/proc` are `None` on a system without it.

use platform::process_figure;
use rustix::process::{Resource, getrlimit};

pub(super) fn max_files() -> Option<u64> {
    getrlimit(Resource::Nofile).current
}

pub(super) fn resident_bytes() -> Option<f64> {
    Some(process_figure("status", "VmRSS")? as f64 * 1024.0)
}

pub(super) fn threads() -> Option<f64> {
    Some(process_figure("status", "Threads")? as f64)
}
