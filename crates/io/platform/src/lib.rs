//! The calls that differ between Linux and macOS.
//!
//! `linux` and `portable` have the same functions. Both compile on Linux, so the tests run both there. A feature that
//! can't work without Linux calls [`require_linux`] first.

mod cached_range;
mod closed_pipe;
mod cpu_waits;
mod hangup;
#[cfg(target_os = "linux")]
mod linux;
mod loopback;
#[cfg(target_os = "linux")]
mod memory_limit;
#[cfg(target_os = "linux")]
mod page_cache;
mod parent;
pub mod portable;
#[cfg(target_os = "linux")]
mod receive_buffer;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
#[cfg(target_os = "linux")]
mod volume_id;

pub use cached_range::CachedRange;
pub use closed_pipe::{is_reader_gone, wait_until_read, watch_pipe};
pub use cpu_waits::{CoreTicks, CpuLimits, Throttling, run_queue_time};
pub use hangup::is_hangup_ignored;
#[cfg(target_os = "linux")]
pub use linux::*;
pub use loopback::bind_loopback;
pub use parent::end_with_parent;
#[cfg(not(target_os = "linux"))]
pub use portable::*;
#[cfg(target_os = "linux")]
pub use receive_buffer::ReceiveBuffer;
#[cfg(target_os = "linux")]
pub use volume_id::volume_id;
