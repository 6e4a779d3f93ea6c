//! Divides a share of the memory among the socket buffers of one direction.
//!
//! A cgroup is charged for its sockets, and the kernel would let each buffer grow to megabytes. Here each has a *quiet* size,
//! and only the rest comes from the share. A buffer limits its connection to one filling for each round trip, so it follows
//! the traffic:
//!
//! - BUFFER-1: a buffer grows at once when its traffic surges, faster than TCP's slow start.
//! - BUFFER-2: once a second, half of the share is divided in proportion to the traffic. Each buffer then holds the same time
//!   of its traffic. While that exceeds the round trip, a connection that its buffer limits gets more in each round.
//! - BUFFER-3: buffers are reduced only while more than that half is taken, because the peer may still use the old window.
//!   The other half stays for BUFFER-1.
//! - BUFFER-4: a reduced buffer counts with the bytes that it still holds.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

/// A buffer grows by this factor, and to at most this many seconds of its traffic.
const GROWTH: usize = 4;

/// The sizes in effect.
#[derive(Debug, Clone, Copy)]
pub(super) struct Sizes {
    pub(super) share: usize,
    pub(super) quiet: usize,
    /// The size of the largest buffer.
    pub(super) most: usize,
}

/// The bytes that buffers have taken from a share. Clones share them.
#[derive(Debug, Default, Clone)]
pub(super) struct Taken(Arc<AtomicUsize>);

impl Taken {
    pub(super) fn bytes(&self) -> usize {
        self.0.load(Relaxed)
    }
}

/// One direction of one connection. Dropping it returns its memory.
#[derive(Debug)]
pub(super) struct Buffer {
    all: Taken,
    sizes: Sizes,
    bytes: usize,
    taken: usize,
    /// The traffic of this round.
    moved: usize,
    /// The traffic of the last round, or what remains of an earlier peak.
    rate: usize,
    /// BUFFER-1 applies above this traffic.
    surge: usize,
}

impl Buffer {
    pub(super) fn new(all: &Taken, sizes: Sizes) -> Self {
        Self {
            all: all.clone(),
            sizes,
            bytes: sizes.quiet,
            taken: 0,
            moved: 0,
            rate: 0,
            surge: sizes.quiet / 2,
        }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts traffic. Returns whether the buffer has grown (BUFFER-1).
    #[inline]
    pub(super) fn on_moved(&mut self, bytes: usize) -> bool {
        self.moved += bytes;
        self.moved > self.surge && self.on_surge()
    }

    fn on_surge(&mut self) -> bool {
        let has_grown = self.grow(self.bytes * GROWTH);
        self.surge = if has_grown { self.bytes / 2 } else { usize::MAX };
        has_grown
    }

    /// Ends a round, and returns the connection's traffic.
    pub(super) fn end_round(&mut self) -> usize {
        self.rate = std::mem::take(&mut self.moved).max(self.rate / 4 * 3);
        self.rate
    }

    /// Begins a round (BUFFER-2, BUFFER-3). `held` asks the kernel for the bytes in the buffer. Returns whether the size has changed.
    pub(super) fn begin_round(&mut self, sizes: Sizes, round: Round, held: impl FnOnce() -> usize) -> bool {
        let before = self.bytes;
        let extra = before.saturating_sub(self.sizes.quiet);
        let fair = (sizes.share as u128 / 2 * self.rate as u128 / round.rate.max(1) as u128) as usize;
        // A small difference isn't worth the system calls.
        let is_reduced = round.is_scarce && fair < extra - extra / 8;
        self.sizes = sizes;
        self.bytes = (sizes.quiet + if is_reduced { fair } else { extra }).min(sizes.most);
        if self.taken > self.bytes - sizes.quiet {
            let taken = held().max(self.bytes).saturating_sub(sizes.quiet).min(self.taken);
            self.all.0.fetch_sub(self.taken - taken, Relaxed);
            self.taken = taken;
        }
        let wanted = (sizes.quiet + fair).min(self.rate * GROWTH);
        if wanted > self.bytes + self.bytes / 8 {
            self.grow(wanted);
        }
        self.surge = (self.bytes / 2).max(self.rate * 2);
        self.bytes != before
    }

    /// Grows towards `wanted`, as far as the share allows.
    fn grow(&mut self, wanted: usize) -> bool {
        let Sizes { share, quiet, most } = self.sizes;
        let wanted = wanted.min(most);
        let missing = wanted.saturating_sub(quiet + self.taken);
        let granted = |all: usize| missing.min(share.saturating_sub(all));
        self.taken += granted(self.all.0.update(Relaxed, Relaxed, |all| all + granted(all)));
        let before = self.bytes;
        self.bytes = wanted.min(quiet + self.taken).max(before);
        self.bytes > before
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.all.0.fetch_sub(self.taken, Relaxed);
    }
}

/// The state of all buffers of a share at the end of a round.
#[derive(Debug, Clone, Copy)]
pub(super) struct Round {
    /// The sum of their traffic.
    pub(super) rate: usize,
    is_scarce: bool,
}

impl Round {
    /// A round without traffic.
    pub(super) fn new(all: &Taken, sizes: Sizes) -> Self {
        Self {
            rate: 0,
            is_scarce: all.bytes() > sizes.share / 2,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZES: Sizes = Sizes {
        share: 32 << 20,
        quiet: 32 << 10,
        most: 16 << 20,
    };

    /// Runs a second with round trips of 20 ms. Each connection offers its bytes in each of them. Returns what the last has moved.
    fn second(all: &Taken, buffers: &mut [Buffer], offers: impl Fn(usize) -> usize, held: usize) -> usize {
        let mut moved = 0;
        for _ in 0..50 {
            for (at, buffer) in buffers.iter_mut().enumerate() {
                moved = offers(at).min(buffer.bytes() / 2);
                buffer.on_moved(moved);
            }
            let extra: usize = buffers.iter().map(|it| it.bytes() - SIZES.quiet).sum();
            assert!(extra <= all.bytes() && all.bytes() <= SIZES.share);
        }
        let mut round = Round::new(all, SIZES);
        round.rate = buffers.iter_mut().map(Buffer::end_round).sum();
        for buffer in buffers {
            buffer.begin_round(SIZES, round, || held);
        }
        moved
    }

    fn connect(all: &Taken, count: usize) -> Vec<Buffer> {
        Vec::from_iter((0..count).map(|_| Buffer::new(all, SIZES)))
    }

    #[test]
    fn a_busy_connection_gets_its_window_beside_many_others() {
        for (others, seconds) in [(0, 1), (2 << 10, 1), (8 << 10, 1), (20 << 10, 6)] {
            let all = Taken::default();
            let mut buffers = connect(&all, 251);
            for _ in 0..3 {
                second(&all, &mut buffers[..250], |_| others, 0);
            }
            let offers = |at| if at < 250 { others } else { 2 << 20 };
            let moved = Vec::from_iter((0..seconds).map(|_| second(&all, &mut buffers, offers, 0)));
            assert_eq!(moved.last(), Some(&(2 << 20)), "beside {others}");
            drop(buffers);
            assert_eq!(all.bytes(), 0);
        }
    }

    #[test]
    fn a_buffer_that_is_reduced_counts_until_it_is_read() {
        let all = Taken::default();
        let mut buffers = connect(&all, 3);
        second(&all, &mut buffers, |_| usize::MAX, 16 << 20);
        assert_eq!(all.bytes(), SIZES.share);
        second(&all, &mut buffers, |_| 0, 0);
        assert!(all.bytes() < SIZES.share * 5 / 8, "{}", all.bytes());
    }
}
