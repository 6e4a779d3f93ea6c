//! Counts the memory that a handler takes for one listing.
//!
//! A listing's size is known only when it is built, and a half-built one must not wait (POOL-2). So the handler asks for each
//! part as it goes. If the pool can't spare one, the handler drops that part and all later ones, and the room only adds up
//! their sizes. The result is discarded. The request waits for the sum, and is handled again.

use std::sync::Arc;

use parking_lot::Mutex;

use super::Reservation;

/// The memory of one listing. Clones share it. The default has no limit.
#[derive(Debug, Clone, Default)]
pub struct ResponseRoom(Option<Arc<Mutex<State>>>);

#[derive(Debug)]
struct State {
    /// `None` once the pool has been short.
    reserved: Option<Reservation>,
    used_bytes: usize,
    most_bytes: usize,
    has_refused: bool,
}

/// The result of [`ResponseRoom::take`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "drop the part unless it is reserved"]
pub enum Part {
    /// The handler may keep it.
    Reserved,
    /// The handler drops it and goes on. The request will be handled again.
    Postponed,
    /// It can never fit, and isn't counted.
    Refused,
}

impl ResponseRoom {
    /// A room of which `used_bytes` are taken.
    #[must_use]
    pub fn new(reserved: Reservation, used_bytes: usize) -> Self {
        Self(Some(Arc::new(Mutex::new(State {
            most_bytes: reserved.pool().listing_bytes_max(),
            reserved: Some(reserved),
            used_bytes,
            has_refused: false,
        }))))
    }

    /// Asks for the memory of a further part.
    pub fn take(&self, bytes: usize) -> Part {
        let Some(state) = &self.0 else { return Part::Reserved };
        let state = &mut *state.lock();
        let total = state.used_bytes.saturating_add(bytes);
        if total > state.most_bytes {
            state.has_refused = true;
            return Part::Refused;
        }
        state.used_bytes = total;
        state.reserved.take_if(|reserved| !reserved.try_list(total));
        state.reserved.as_ref().map_or(Part::Postponed, |_| Part::Reserved)
    }

    /// Whether three quarters are taken. A handler then refuses the rest of its request, while the refusals still fit.
    #[must_use]
    pub fn refuses_more(&self) -> bool {
        self.0.as_ref().is_some_and(|state| {
            let state = &mut *state.lock();
            state.has_refused |= state.used_bytes > state.most_bytes / 4 * 3;
            state.has_refused
        })
    }

    /// Whether a part didn't fit.
    #[must_use]
    pub fn has_refused(&self) -> bool {
        self.0.as_ref().is_some_and(|state| state.lock().has_refused)
    }

    /// The reservation of a finished response of this size.
    ///
    /// # Errors
    /// The bytes to wait for before the next attempt.
    pub fn finish(&self, response_bytes: usize) -> Result<Reservation, usize> {
        let state = &mut *self.0.as_ref().ok_or(response_bytes)?.lock();
        let needed = state.used_bytes.max(response_bytes);
        let mut reserved = state.reserved.take().ok_or(needed)?;
        reserved.shrink(response_bytes);
        reserved.try_list(response_bytes).then_some(reserved).ok_or(needed)
    }
}
