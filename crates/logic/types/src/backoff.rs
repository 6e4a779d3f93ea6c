//! The pauses between the attempts of a retry loop.

use std::time::Duration;

/// A pause that doubles up to a limit. It has no jitter and reads no clock, so a simulated run stays repeatable.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    first: Duration,
    longest: Duration,
    next: Duration,
}

impl Backoff {
    /// Pauses that begin with `first`, and never exceed `longest`.
    #[must_use]
    pub const fn new(first: Duration, longest: Duration) -> Self {
        Self {
            first,
            longest,
            next: first,
        }
    }

    /// Returns the pause, and doubles the following one.
    pub fn next_pause(&mut self) -> Duration {
        let pause = self.next.min(self.longest);
        self.next = pause.saturating_mul(2);
        pause
    }

    /// Begins with the first pause again.
    pub fn reset(&mut self) {
        self.next = self.first;
    }

    /// The limit of the pauses.
    #[must_use]
    pub const fn longest(&self) -> Duration {
        self.longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pauses_double_up_to_the_limit_until_a_reset() {
        let mut backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(9));
        assert_eq!([(); 5].map(|()| backoff.next_pause().as_secs()), [2, 4, 8, 9, 9]);
        backoff.reset();
        assert_eq!(backoff.next_pause().as_secs(), 2);
    }
}
