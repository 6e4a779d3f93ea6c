//! Gives a TCP socket a receive buffer of a chosen size, without privileges.
//!
//! `SO_RCVBUF` alone can't do that. `net.core.rmem_max` caps it, often at 208 KiB, and it doesn't widen the window of an open
//! connection. But Linux grows an unlocked buffer and its window until `SO_RCVLOWAT` fits, up to `net.ipv4.tcp_rmem`. So a
//! resize unlocks the buffer, raises that mark for a moment, and locks the buffer against the kernel's own tuning.
//!
//! `SO_BUF_LOCK` needs Linux 5.14. On older kernels, a buffer tunes itself until it is first reduced. From then on it is locked,
//! and `net.core.rmem_max` caps it.

use std::os::fd::BorrowedFd;

use libc::{IPPROTO_TCP, SO_RCVBUF, SO_RCVLOWAT, SOL_SOCKET, TCP_WINDOW_CLAMP};

use crate::linux::set_option;

const SO_BUF_LOCK: libc::c_int = 72;
const RECEIVE_LOCK: usize = 2;
/// The usual size of a new socket's buffer.
const FIRST_BYTES: usize = 128 << 10;

/// The receive buffer of a TCP socket.
#[derive(Debug)]
pub struct ReceiveBuffer {
    bytes: usize,
    was_reduced: bool,
}

impl Default for ReceiveBuffer {
    fn default() -> Self {
        Self {
            bytes: FIRST_BYTES,
            was_reduced: false,
        }
    }
}

impl ReceiveBuffer {
    /// Sets the memory of the buffer. Half of it is for the window, and the rest for the kernel's overhead. A smaller buffer keeps
    /// the bytes that it has. This also unlocks the size of the send buffer.
    pub fn resize(&mut self, socket: BorrowedFd<'_>, bytes: usize) {
        let set = |name, value| set_option(socket, SOL_SOCKET, name, value);
        let window = bytes / 2;
        if bytes < std::mem::replace(&mut self.bytes, bytes) {
            self.was_reduced = true;
            // The kernel doubles the value.
            set(SO_RCVBUF, window);
        }
        if set(SO_BUF_LOCK, 0) || !self.was_reduced {
            set(SO_RCVLOWAT, window);
            set(SO_RCVLOWAT, 1);
            set(SO_BUF_LOCK, RECEIVE_LOCK);
        } else {
            set(SO_RCVBUF, window);
            set_option(socket, IPPROTO_TCP, TCP_WINDOW_CLAMP, window);
        }
    }
}
