//! Tells whether the reader of a pipe has taken its bytes or has ended, without writing to it.

use std::io;
use std::os::fd::{AsRawFd as _, BorrowedFd};
use std::time::Duration;

use rustix::fs::{FileType, fstat};

/// How long [`wait_until_read`] blocks at most.
const WAIT_MS: i32 = 100;
/// The pause between two looks at a pipe that has room although it isn't empty.
const PAUSE: Duration = Duration::from_micros(50);
/// Linux reports an error, and macOS a hangup.
const READER_GONE: i16 = libc::POLLERR | libc::POLLHUP;

/// Whether nothing reads this output any more.
pub fn is_reader_gone(output: BorrowedFd<'_>) -> bool {
    poll_for_room(output, 0) & READER_GONE != 0
}

/// Whether the output is a pipe. On Linux it shrinks to one page, so that it has room only when it is empty.
pub fn watch_pipe(output: BorrowedFd<'_>) -> bool {
    let is_pipe = fstat(output).is_ok_and(|status| FileType::from_raw_mode(status.st_mode) == FileType::Fifo);
    #[cfg(target_os = "linux")]
    #[expect(unsafe_code, reason = "the standard library can't resize a pipe")]
    if is_pipe {
        // SAFETY: the call takes only numbers. If it fails, the waits are merely slower.
        unsafe { libc::fcntl(output.as_raw_fd(), libc::F_SETPIPE_SZ, 1) };
    }
    is_pipe
}

/// Waits a short time until a [watched](watch_pipe) pipe is empty, and returns whether it is.
///
/// # Errors
/// `BrokenPipe` if the reader has ended without taking all bytes. On macOS, also if it has taken them just before.
pub fn wait_until_read(pipe: BorrowedFd<'_>) -> io::Result<bool> {
    let events = poll_for_room(pipe, WAIT_MS);
    #[cfg(target_os = "linux")]
    let is_empty = rustix::io::ioctl_fionread(pipe)? == 0;
    #[cfg(not(target_os = "linux"))]
    let is_empty = fstat(pipe)?.st_size == 0 && !is_reader_gone(pipe);
    if !is_empty && events & READER_GONE != 0 {
        return Err(io::ErrorKind::BrokenPipe.into());
    }
    if !is_empty {
        std::thread::park_timeout(PAUSE);
    }
    Ok(is_empty)
}

/// The events that have occurred within the time.
#[expect(unsafe_code, reason = "the standard library has no poll")]
fn poll_for_room(output: BorrowedFd<'_>, timeout_ms: i32) -> i16 {
    let mut asked = libc::pollfd {
        fd: output.as_raw_fd(),
        events: libc::POLLOUT,
        revents: 0,
    };
    // SAFETY: the pointer is valid for one entry.
    let ready = unsafe { libc::poll(&raw mut asked, 1, timeout_ms) };
    if ready > 0 { asked.revents } else { 0 }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::io::{Read as _, Write as _};
    use std::os::fd::AsFd as _;

    use super::*;

    #[test]
    fn bytes_count_as_read_only_when_the_reader_has_taken_all() {
        for (taken, expected) in [(1, Err(io::ErrorKind::BrokenPipe)), (2, Ok(true))] {
            let (mut reader, mut writer) = io::pipe().unwrap();
            assert!(watch_pipe(writer.as_fd()));
            writer.write_all(b"a\n").unwrap();
            assert!(!wait_until_read(writer.as_fd()).unwrap());
            reader.read_exact(&mut vec![0; taken]).unwrap();
            drop(reader);
            // Another test's child process may hold the reader until its exec.
            while !is_reader_gone(writer.as_fd()) {
                std::thread::yield_now();
            }
            assert_eq!(wait_until_read(writer.as_fd()).map_err(|error| error.kind()), expected);
        }
        assert!(!watch_pipe(tempfile::tempfile().unwrap().as_fd()));
    }
}
