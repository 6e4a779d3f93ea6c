//! Recognises a pipe whose reader has ended, without writing to it.

use std::os::fd::{AsRawFd as _, BorrowedFd};

/// Whether nothing reads this output any more.
#[expect(unsafe_code, reason = "the standard library has no poll")]
pub fn is_reader_gone(output: BorrowedFd<'_>) -> bool {
    let mut asked = libc::pollfd {
        fd: output.as_raw_fd(),
        events: libc::POLLOUT,
        revents: 0,
    };
    // SAFETY: the pointer is valid for one entry, and the call returns at once.
    let ready = unsafe { libc::poll(&raw mut asked, 1, 0) };
    // Linux reports an error, and macOS a hangup.
    ready > 0 && asked.revents & (libc::POLLERR | libc::POLLHUP) != 0
}
