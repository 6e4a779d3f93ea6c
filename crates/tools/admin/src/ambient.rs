//! The wall clock and the random numbers of procedures. Both come from the connection, so that a simulation can supply them.
//!
//! Pauses and deadlines use tokio's clock. Secrets, such as salts, never come from the seed.

use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use types::{Clock, Uuid};

use crate::connection::Connection;
use crate::transactions::now_ms;

/// What replaces the machine's clock and randomness. All copies of a connection share it.
#[derive(Debug)]
pub(crate) struct Ambient {
    clock: Arc<dyn Clock>,
    random: Mutex<StdRng>,
}

impl Connection {
    /// Makes procedures read the time from `clock`, and draw their ids from `seed`.
    pub fn with_clock_and_seed(mut self, clock: Arc<dyn Clock>, seed: u64) -> Self {
        let random = Mutex::new(StdRng::seed_from_u64(seed));
        self.ambient = Some(Arc::new(Ambient { clock, random }));
        self
    }

    /// The time in ms since 1970.
    pub(crate) fn now_ms(&self) -> Result<i64> {
        self.ambient.as_ref().map_or_else(now_ms, |it| Ok(it.clock.now().0))
    }

    pub(crate) fn new_id(&self) -> Uuid {
        let ambient = self.ambient.as_ref();
        Uuid::from_u128(ambient.map_or_else(rand::random, |it| it.random.lock().random()))
    }
}
