//! Tells a link that the node's own traffic fills from a link that has a fault.
//!
//! Both lengthen all round trips of the node. But a link fills because its traffic has risen, and a fault lowers the
//! traffic or leaves it as it was. The link's speed needn't be known, which in a cloud it rarely is.

use std::collections::VecDeque;
use std::time::Duration;

/// Round trips that grow by this much show a queue.
const QUEUE_MIN: Duration = Duration::from_millis(50);
/// Less traffic fills no link.
const BYTES_A_SECOND_MIN: u64 = 1_000_000;
/// The number of rounds without a queue that are kept for the comparison.
const CALM_ROUNDS: usize = 600;
/// The link counts as full until this many rounds say otherwise, because TCP lets a queue run empty now and then.
const HOLD_ROUNDS: usize = 3;

/// A node's link in one round of probes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LinkSample {
    /// The shortest round trip to another node.
    pub round_trip: Duration,
    /// The traffic of both directions.
    pub bytes_a_second: u64,
}

/// The recent rounds of a node's link.
#[derive(Debug, Default)]
pub struct LinkWatch {
    calm: VecDeque<LinkSample>,
    /// For each of the last rounds, the queue that the node's traffic has caused.
    queues: VecDeque<Option<Duration>>,
}

impl LinkWatch {
    /// Ends a round. The node's busy CPU explains up to `cpu_slack` of the round trip.
    pub fn on_round(&mut self, sample: LinkSample, cpu_slack: Duration) {
        let shortest = self.calm.iter().map(|calm| calm.round_trip).min();
        let queue = sample.round_trip.saturating_sub(shortest.unwrap_or(sample.round_trip));
        if queue < QUEUE_MIN {
            self.calm.push_front(sample);
            self.calm.truncate(CALM_ROUNDS);
        }
        let is_full = queue >= QUEUE_MIN + cpu_slack && self.has_risen(sample.bytes_a_second);
        self.queues.push_front(is_full.then_some(queue));
        self.queues.truncate(HOLD_ROUNDS);
    }

    /// Compares with the quietest tenth of the calm rounds, because the others may belong to the same rise.
    fn has_risen(&self, bytes_a_second: u64) -> bool {
        let quieter = self
            .calm
            .iter()
            .filter(|calm| calm.bytes_a_second <= bytes_a_second / 3 * 2);
        bytes_a_second >= BYTES_A_SECOND_MIN && quieter.count() * 10 >= self.calm.len()
    }

    /// How long packets wait in the link's queue, if the node's own traffic fills it.
    #[must_use]
    pub fn queue(&self) -> Option<Duration> {
        self.queues.iter().flatten().max().copied()
    }

    /// Whether the link was full for more than a single burst.
    #[must_use]
    pub fn stays_full(&self) -> bool {
        self.queues.iter().flatten().count() > 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue_ms(watch: &mut LinkWatch, rounds: usize, round_trip_ms: u64, kilobytes: u64) -> Option<u128> {
        let sample = LinkSample {
            round_trip: Duration::from_millis(round_trip_ms),
            bytes_a_second: kilobytes * 1_000,
        };
        (0..rounds).for_each(|_| watch.on_round(sample, Duration::ZERO));
        watch.queue().map(|queue| queue.as_millis())
    }

    #[test]
    fn a_link_is_full_for_as_long_as_risen_traffic_queues() {
        let mut watch = LinkWatch::default();
        assert_eq!(queue_ms(&mut watch, 20, 80, 2_000), None, "a distant node");
        assert_eq!(queue_ms(&mut watch, 20, 90, 9_000), None);
        assert_eq!(queue_ms(&mut watch, 1_000, 380, 10_000), Some(300));
        assert!(watch.stays_full());
        assert_eq!(queue_ms(&mut watch, 3, 80, 2_000), None);
    }

    #[test]
    fn long_round_trips_without_more_traffic_are_a_fault() {
        for (before, after) in [(20_000, 20_000), (20_000, 5_000), (50, 500)] {
            let mut watch = LinkWatch::default();
            queue_ms(&mut watch, 20, 1, before);
            assert_eq!(queue_ms(&mut watch, 5, 300, after), None);
        }
    }
}
