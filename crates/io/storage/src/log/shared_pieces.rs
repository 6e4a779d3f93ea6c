//! The memory for checked pieces of segments, which all logs of a node share.
//!
//! A log's `read_cache` decides which pieces are worth keeping, and holds a [`Ticket`] for each. This store only keeps
//! their total within the limit. It drops the oldest pieces first, so a reader that stalls holds nothing for long.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

/// Checked pieces within a memory limit. Clones share the content. The default keeps nothing.
#[derive(Debug, Clone, Default)]
pub struct SharedPieces(Arc<Mutex<Content>>);

#[derive(Debug, Default)]
struct Content {
    max_bytes: usize,
    used_bytes: usize,
    next_number: u64,
    slots: BTreeMap<u64, Slot>,
}

#[derive(Debug)]
struct Slot {
    size_bytes: usize,
    /// `None` while the piece is being read.
    bytes: Option<Bytes>,
}

/// The claim to one piece. Dropping it frees the piece.
#[derive(Debug)]
pub(super) struct Ticket {
    store: SharedPieces,
    number: u64,
}

impl SharedPieces {
    /// Changes the limit, and drops what exceeds it.
    pub fn resize(&self, max_bytes: usize) {
        let mut content = self.0.lock();
        content.max_bytes = max_bytes;
        content.make_room(0);
    }

    /// The size of all pieces.
    #[must_use]
    pub fn used_bytes(&self) -> usize {
        self.0.lock().used_bytes
    }

    /// Keeps a piece, at the cost of older ones. `None` if it alone exceeds the limit.
    pub(super) fn keep(&self, bytes: &Bytes) -> Option<Ticket> {
        let mut content = self.0.lock();
        (bytes.len() <= content.max_bytes).then(|| {
            content.make_room(bytes.len());
            self.add(&mut content, bytes.len(), Some(bytes.clone()))
        })
    }

    /// Reserves unused memory for a piece that [`Ticket::fill`] brings later.
    pub(super) fn reserve(&self, size_bytes: usize) -> Option<Ticket> {
        let mut content = self.0.lock();
        (content.used_bytes + size_bytes <= content.max_bytes).then(|| self.add(&mut content, size_bytes, None))
    }

    fn add(&self, content: &mut Content, size_bytes: usize, bytes: Option<Bytes>) -> Ticket {
        let number = content.next_number;
        content.next_number += 1;
        content.used_bytes += size_bytes;
        content.slots.insert(number, Slot { size_bytes, bytes });
        Ticket {
            store: self.clone(),
            number,
        }
    }
}

impl Content {
    fn make_room(&mut self, size_bytes: usize) {
        while self.used_bytes + size_bytes > self.max_bytes
            && let Some((_, oldest)) = self.slots.pop_first()
        {
            self.used_bytes -= oldest.size_bytes;
        }
    }
}

impl Ticket {
    /// The piece, unless newer ones have taken its memory.
    pub(super) fn bytes(&self) -> Option<Bytes> {
        self.store.0.lock().slots.get(&self.number)?.bytes.clone()
    }

    pub(super) fn fill(&self, bytes: Bytes) {
        if let Some(slot) = self.store.0.lock().slots.get_mut(&self.number) {
            slot.bytes = Some(bytes);
        }
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut content = self.store.0.lock();
        let slot = content.slots.remove(&self.number);
        content.used_bytes -= slot.as_ref().map_or(0, |slot| slot.size_bytes);
        // Freeing a large buffer takes a while.
        drop(content);
    }
}
