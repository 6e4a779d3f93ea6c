//! The memory for decompression. Threads block for it in the order of their arrival, which RECORD-5 makes safe.

use std::sync::Arc;

use config::MemoryShare;
use parking_lot::{Condvar, Mutex};
use records::DecoderMemory;

use super::MemoryLimit;

/// A stored batch may need this multiple of the share. It is then the only one that is being decompressed.
const STORED_RATIO: usize = 4;

#[derive(Debug)]
pub(super) struct DecoderPool {
    limit: MemoryLimit,
    /// Held by the first thread that waits, so that small reservations can't starve a large one.
    turn: Mutex<()>,
    used_bytes: Mutex<usize>,
    freed: Condvar,
}

impl DecoderPool {
    pub(super) fn new(limit: MemoryLimit) -> Self {
        Self {
            limit,
            turn: Mutex::default(),
            used_bytes: Mutex::default(),
            freed: Condvar::new(),
        }
    }
}

impl DecoderMemory for DecoderPool {
    fn share_bytes(&self) -> usize {
        self.limit.bytes_for(MemoryShare::Decoders)
    }

    fn most_bytes(&self) -> usize {
        self.share_bytes().saturating_mul(STORED_RATIO)
    }

    fn reserve(self: Arc<Self>, bytes: usize) -> Box<dyn Send> {
        let _turn = self.turn.lock();
        let mut used = self.used_bytes.lock();
        self.freed
            .wait_while(&mut used, |used| *used > 0 && *used + bytes > self.share_bytes());
        *used += bytes;
        let pool = Arc::clone(&self);
        Box::new(Reserved { pool, bytes })
    }
}

struct Reserved {
    pool: Arc<DecoderPool>,
    bytes: usize,
}

impl Drop for Reserved {
    fn drop(&mut self) {
        *self.pool.used_bytes.lock() -= self.bytes;
        self.pool.freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_stay_within_the_share_and_a_larger_batch_is_alone() {
        let pool = Arc::new(DecoderPool::new(MemoryLimit::new(config::MemoryConfig {
            configured_bytes: Some(64 << 20),
            detected_bytes: None,
        })));
        std::thread::scope(|scope| {
            for bytes in [1 << 20, 2 << 20, 3 << 20, 9 << 20] {
                let pool = &pool;
                scope.spawn(move || {
                    for _ in 0..200 {
                        let _room = Arc::clone(pool).reserve(bytes);
                        std::thread::yield_now();
                        assert!(*pool.used_bytes.lock() <= pool.share_bytes().max(bytes));
                    }
                });
            }
        });
    }
}
