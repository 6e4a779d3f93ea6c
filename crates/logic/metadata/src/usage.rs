//! How brokers and tools add and compare the usage of clients.

use std::ops::AddAssign;

use crate::proto::Usage;

/// A longer user name or client id is cut, and ends with `…`. It is then still longer than this.
pub const NAME_BYTES_MAX: usize = 256;
/// The bytes that one request counts as. So a flood of small requests ranks beside a stream of large ones.
pub const REQUEST_BYTES: f64 = 4_096.0;

impl Usage {
    /// The bytes in both directions.
    #[must_use]
    pub fn bytes(&self) -> f64 {
        self.bytes_in + self.bytes_out
    }

    /// One figure for bytes and requests, by which clients are ranked.
    #[must_use]
    pub fn load(&self) -> f64 {
        self.bytes() + self.requests * REQUEST_BYTES
    }

    /// Whether all figures are zero.
    #[must_use]
    pub fn is_none(&self) -> bool {
        *self == Self::default()
    }

    /// The rates, if these amounts were used in `seconds`.
    #[must_use]
    pub fn per_second(self, seconds: f64) -> Self {
        Self {
            bytes_in: self.bytes_in / seconds,
            bytes_out: self.bytes_out / seconds,
            requests: self.requests / seconds,
            connections: self.connections / seconds,
            throttle_ms: self.throttle_ms / seconds,
        }
    }
}

impl AddAssign for Usage {
    #[inline]
    fn add_assign(&mut self, more: Self) {
        self.bytes_in += more.bytes_in;
        self.bytes_out += more.bytes_out;
        self.requests += more.requests;
        self.connections += more.connections;
        self.throttle_ms += more.throttle_ms;
    }
}
