//! Ends a process together with its parent.

use std::os::unix::process::parent_id;
use std::time::Duration;
use std::{io, process, thread};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// Ends this process without a clean shutdown when `parent` has ended, even if that has happened already.
///
/// A paused process can't watch its parent. Linux kills it when the thread that started it ends. Other systems resume it
/// if it has its own process group, because that group is then orphaned.
pub fn end_with_parent(parent: u32) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))?;
    let watch = move || {
        while parent_id() == parent {
            thread::park_timeout(CHECK_INTERVAL);
        }
        process::exit(1);
    };
    thread::Builder::new().name("parent".to_owned()).spawn(watch).map(drop)
}
