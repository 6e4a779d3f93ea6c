//! A thread that collects the usage of clients each second, and finds out whether the node is short of CPU.
//!
//! It is no task of the runtime, because it must be on time when the runtime is overloaded.

use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use metadata::proto::{Finding, FindingKind};
use platform::{CoreTicks, CpuLimits, Throttling, run_queue_time};

use crate::data_threads::cpu_time;
use crate::http::NodeHealth;

const INTERVAL: Duration = Duration::from_secs(1);
/// A short second counts up to this level, and a calm one counts down. The finding lasts from the top to zero.
const LEVEL_MAX: u32 = 3;
/// A process that uses less than this part of a core is idle, whatever else runs on its machine.
const IDLE_CORES: f64 = 0.02;
/// The part of the time for which a limit may stop the node. Bursts reach a limit now and then.
const THROTTLED_MAX: f64 = 0.2;
/// The part of its cores that a node may use, alone or together with other programs.
const USED_MAX: f64 = 0.9;
/// How many threads may wait for a core on average, for each core that the node uses, and at least for one.
const WAITING_MAX: f64 = 0.5;

/// The kernel's totals at one time.
#[derive(Debug, Clone, Copy, Default)]
struct Totals {
    used: Duration,
    waited: Duration,
    throttling: Throttling,
    ticks: CoreTicks,
}

impl Totals {
    /// Why CPU was short since `before`, if it was.
    fn shortage(&self, before: &Self, elapsed: Duration, cores: usize) -> Option<String> {
        let rate = |now: Duration, before| now.saturating_sub(before).div_duration_f64(elapsed);
        let used = rate(self.used, before.used);
        // Under a limit, `cores` is that limit, rounded down.
        let is_limited = self.throttling.periods > before.throttling.periods;
        // Dozens of threads that wake together add up to a long wait, even on cores that are idle most of the time.
        let idle = self.ticks.idle.saturating_sub(before.ticks.idle) as f64;
        let are_cores_full = idle <= (1.0 - USED_MAX) * self.ticks.total.saturating_sub(before.ticks.total) as f64;
        if rate(self.throttling.time, before.throttling.time) > THROTTLED_MAX {
            Some(format!("its cgroup's limit throttles it at {used:.2} cores"))
        } else if !is_limited && used > USED_MAX * cores as f64 {
            Some(format!("it uses {used:.1} of {cores} cores"))
        } else if are_cores_full && rate(self.waited, before.waited) > WAITING_MAX * used.max(1.0) {
            Some(format!("it gets {used:.2} cores, and its threads wait for more"))
        } else {
            None
        }
    }
}

/// Tells a lasting shortage from a peak.
#[derive(Debug, Default)]
struct Shortage {
    level: u32,
    reason: Option<String>,
}

impl Shortage {
    fn on_interval(&mut self, found: Option<String>) {
        self.level = match found {
            Some(_) => LEVEL_MAX.min(self.level + 1),
            None => self.level.saturating_sub(1),
        };
        if matches!(self.level, 0 | LEVEL_MAX) {
            self.reason = found;
        }
    }
}

/// Starts the thread. It runs until the process exits.
pub(crate) fn start(health: Arc<NodeHealth>) -> std::io::Result<()> {
    let thread = thread::Builder::new().name("load-watch".to_owned());
    thread.spawn(move || watch(&health)).map(drop)
}

fn watch(health: &NodeHealth) {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    let (mut measured_at, mut used_before, mut before) = (Instant::now(), cpu_time(), None);
    let mut shortage = Shortage::default();
    loop {
        thread::park_timeout(INTERVAL);
        let (elapsed, used) = (measured_at.elapsed(), cpu_time());
        let is_busy = used.saturating_sub(used_before) > elapsed.mul_f64(IDLE_CORES);
        let totals = is_busy.then(|| Totals {
            used,
            waited: run_queue_time(),
            throttling: CpuLimits::of_process().throttling(),
            ticks: CoreTicks::now(),
        });
        shortage.on_interval(totals.and_then(|totals| totals.shortage(&before?, elapsed, cores)));
        (measured_at, used_before, before) = (measured_at + elapsed, used, totals);
        health.set_cpu_scarce(shortage.reason.is_some());
        if let Some(broker) = health.broker() {
            broker.usage.collect(elapsed);
            let found = shortage.reason.iter().map(|reason| Finding {
                path: "cpu".to_owned(),
                reason: reason.clone(),
                ..Finding::default()
            });
            broker
                .shared
                .findings
                .set(FindingKind::ResourceScarce, "cpu", found.collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_full_cores_and_a_busy_machine_are_told_apart_from_mere_work() {
        for (used, waited, periods, throttled, expected) in [
            (100, 900, 10, 900, Some("its cgroup's limit throttles it at 0.10 cores")),
            (1_900, 0, 0, 0, Some("it uses 1.9 of 2 cores")),
            (
                300,
                700,
                0,
                0,
                Some("it gets 0.30 cores, and its threads wait for more"),
            ),
            (1_500, 600, 0, 0, None),
            (2_100, 0, 10, 50, None),
        ] {
            let [used, waited, time] = [used, waited, throttled].map(Duration::from_millis);
            let throttling = Throttling { periods, time };
            let totals = Totals {
                used,
                waited,
                throttling,
                ticks: CoreTicks { idle: 4, total: 200 },
            };
            assert_eq!(totals.shortage(&Totals::default(), INTERVAL, 2).as_deref(), expected);
        }
    }

    #[test]
    fn the_waits_of_many_threads_are_no_shortage_while_the_cores_have_room() {
        let totals = Totals {
            used: Duration::from_millis(220),
            waited: Duration::from_millis(1_260),
            throttling: Throttling::default(),
            ticks: CoreTicks { idle: 104, total: 200 },
        };
        assert_eq!(totals.shortage(&Totals::default(), INTERVAL, 2), None);
    }

    #[test]
    fn a_peak_is_no_shortage_and_a_calm_second_ends_none() {
        let mut shortage = Shortage::default();
        let shown = "xx..xxx.x...x".chars().map(|second| {
            shortage.on_interval((second == 'x').then(String::new));
            if shortage.reason.is_some() { 'x' } else { '.' }
        });
        assert_eq!(String::from_iter(shown), "......xxxxx..");
    }
}
