//! Large buffers that connections borrow while data flows. An idle connection holds no such buffer.

use std::cell::RefCell;

use super::record::MAX_RECORD;

/// The maximum number of bytes that one system call reads or writes. It is the size of 16 TLS records, which fit into a
/// CPU core's cache.
pub(super) const CAPACITY: usize = 16 * MAX_RECORD;
const SPARES_PER_THREAD: usize = 4;

thread_local! {
    static SPARES: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

/// A queue of the bytes that a TLS connection has received, or has yet to send.
#[derive(Default)]
pub(super) struct Buffer {
    bytes: Vec<u8>,
    start: usize,
}

impl Buffer {
    pub(super) fn new(bytes: &[u8]) -> Self {
        Self {
            bytes: bytes.to_vec(),
            start: 0,
        }
    }

    pub(super) fn bytes(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..]
    }

    pub(super) fn consume(&mut self, count: usize) {
        self.start += count;
    }

    /// Returns the queued bytes as a vector to append to. The vector has a capacity of at least [`CAPACITY`] bytes.
    pub(super) fn grow(&mut self) -> &mut Vec<u8> {
        if self.bytes.capacity() < CAPACITY {
            let mut large = SPARES
                .with_borrow_mut(Vec::pop)
                .unwrap_or_else(|| Vec::with_capacity(CAPACITY));
            large.extend_from_slice(self.bytes());
            self.bytes = large;
        } else {
            self.bytes.drain(..self.start);
        }
        self.start = 0;
        &mut self.bytes
    }

    /// Moves the queued bytes to a small vector, and gives the large one back to this thread's pool. Does nothing if
    /// more than one TLS record is queued.
    pub(super) fn shrink(&mut self) {
        let queued = self.bytes().len();
        if self.bytes.capacity() >= CAPACITY && queued <= MAX_RECORD {
            let small = Self::new(self.bytes());
            let mut large = std::mem::replace(self, small).bytes;
            large.clear();
            SPARES.with_borrow_mut(|spares| {
                if spares.len() < SPARES_PER_THREAD {
                    spares.push(large);
                }
            });
        } else if queued == 0 {
            *self = Self::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiting_connection_keeps_only_its_queued_bytes() {
        let mut buffer = Buffer::new(b"ab");
        buffer.grow().push(b'c');
        let large = buffer.bytes.as_ptr();
        buffer.consume(1);
        buffer.shrink();
        assert_eq!((buffer.bytes.capacity(), &*buffer.bytes()), (2, &b"bc"[..]));
        buffer.consume(2);
        buffer.shrink();
        assert_eq!(buffer.bytes.capacity(), 0);
        assert_eq!(Buffer::default().grow().as_ptr(), large);
    }
}
