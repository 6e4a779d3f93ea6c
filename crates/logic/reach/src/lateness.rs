//! Measures how long a node's tasks wait for the CPU, by how late a timer fires.
//!
//! A late timer shows what the figures of the operating system only hint at: a CPU quota, a busy neighbour, swapping and
//! a paused machine all look the same. A dead peer doesn't make this node's timer late, so its failover stays quick.

use std::collections::VecDeque;
use std::time::Duration;

/// The interval of the timer. A shorter one would show in an idle node's CPU use.
pub const TICK: Duration = Duration::from_millis(250);
/// The fixed timeouts allow for this much.
const HARMLESS: Duration = Duration::from_millis(40);
/// A late tick counts towards the delay for this time.
const MEMORY: Duration = Duration::from_secs(10);
/// More late ticks than fit into [`MEMORY`].
const KEPT: usize = 64;
/// A call and its reply wait for the CPU up to this many times on each node.
const WAITS: u32 = 8;
/// Even on the busiest node, a dead peer is noticed after about Kafka's session timeout.
const SLACK_MAX: Duration = Duration::from_secs(10);

/// What is added to a timeout between two nodes whose delays add up to `delay`.
#[must_use]
pub fn slack(delay: Duration) -> Duration {
    delay.saturating_mul(WAITS).min(SLACK_MAX)
}

#[derive(Debug, Clone, Copy)]
struct LateTick {
    due: Duration,
    fired: Duration,
}

/// The recent late ticks of one runtime.
#[derive(Debug, Default)]
pub struct Lateness {
    next_due: Option<Duration>,
    late: VecDeque<LateTick>,
}

impl Lateness {
    /// Notes a tick. The next is due after [`TICK`].
    pub fn on_tick(&mut self, now: Duration) {
        if let Some(tick) = self.overdue(now) {
            self.late.push_front(tick);
            self.late.truncate(KEPT);
        }
        self.next_due = Some(now + TICK);
    }

    /// The time since `since` in which the runtime didn't run.
    #[must_use]
    pub fn lost(&self, since: Duration, now: Duration) -> Duration {
        self.ticks(now)
            .map(|tick| tick.fired.saturating_sub(tick.due.max(since)))
            .sum()
    }

    /// The wait that tasks must expect. It is the second longest, because one pause says nothing about the future.
    #[must_use]
    pub fn delay(&self, now: Duration) -> Duration {
        let (mut longest, mut second) = (Duration::ZERO, Duration::ZERO);
        for tick in self.ticks(now).take_while(|tick| now < tick.fired + MEMORY) {
            let wait = tick.fired - tick.due;
            second = second.max(wait.min(longest));
            longest = longest.max(wait);
        }
        second.saturating_sub(HARMLESS)
    }

    /// The newest first. After a pause another timer may fire before the tick, so an overdue tick counts already.
    fn ticks(&self, now: Duration) -> impl Iterator<Item = LateTick> {
        self.overdue(now).into_iter().chain(self.late.iter().copied())
    }

    fn overdue(&self, now: Duration) -> Option<LateTick> {
        let due = self.next_due.filter(|due| now > *due + HARMLESS)?;
        Some(LateTick { due, fired: now })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ZERO: Duration = Duration::ZERO;

    #[test]
    fn one_pause_is_lost_time_but_no_delay() {
        let (mut lateness, pause) = (Lateness::default(), Duration::from_secs(30));
        lateness.on_tick(ZERO);
        let now = TICK + pause;
        for _before_and_after_the_tick in 0..2 {
            assert_eq!((lateness.lost(ZERO, now), lateness.delay(now)), (pause, ZERO));
            lateness.on_tick(now);
        }
        assert_eq!(lateness.lost(now, now + TICK), ZERO);
    }

    #[test]
    fn repeated_waits_are_a_delay_until_the_load_ends() {
        let (mut lateness, mut now) = (Lateness::default(), ZERO);
        let mut delay_after = |waits_ms: &[u64]| {
            for wait_ms in waits_ms {
                now += TICK + Duration::from_millis(*wait_ms);
                lateness.on_tick(now);
            }
            lateness.delay(now).as_millis()
        };
        assert_eq!(delay_after(&[0, 30, 30, 30]), 0);
        assert_eq!(delay_after(&[340, 0, 900, 100]), 300);
        assert_eq!(delay_after(&[0; 40]), 0);
    }
}
