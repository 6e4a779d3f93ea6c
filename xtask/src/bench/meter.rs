//! Measures resources during a benchmark: the CPU time of the brokers, the client and all other processes, and the
//! brokers' memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::anyhow;

use super::processes::{children_seconds, compiler_seconds, cpu_seconds, machine_seconds, rss_bytes};

/// How often the brokers' memory use is sampled.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// The brokers are idle if all of them together use fewer cores than this.
const REST_CORES: f64 = 0.15;
/// The machine is idle if other processes use fewer cores than this.
const QUIET_CORES: f64 = 0.6;

/// CPU times at a moment.
#[derive(Debug, Clone, Copy)]
struct Times {
    at: Instant,
    brokers: f64,
    /// The part of `brokers` in which a JVM compiled.
    compilers: f64,
    client: f64,
    machine: f64,
}

impl Times {
    fn now(pids: &[u32]) -> anyhow::Result<Self> {
        Ok(Self {
            at: Instant::now(),
            brokers: cpu_seconds(pids)?,
            compilers: compiler_seconds(pids),
            client: children_seconds()?,
            machine: machine_seconds()?,
        })
    }
}

/// The resources that a benchmark has used.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cost {
    pub(super) seconds: f64,
    /// The nodes' CPU time without compiling, which a JVM no longer needs after hours.
    pub(super) broker_cpu: f64,
    /// The share of the nodes' whole CPU time in which a JVM compiled.
    pub(super) compiling: f64,
    pub(super) client_cpu: f64,
    /// The number of cores that other processes used.
    pub(super) others: f64,
    /// The peak resident memory of any single broker, in bytes.
    pub(super) rss: f64,
}

/// A running measurement.
#[derive(Debug)]
pub(super) struct Meter {
    pids: Vec<u32>,
    began: Times,
    watching: Arc<AtomicBool>,
    watcher: JoinHandle<f64>,
}

impl Meter {
    pub(super) fn start(pids: &[u32]) -> anyhow::Result<Self> {
        let watching = Arc::new(AtomicBool::new(true));
        let (flag, watched) = (Arc::clone(&watching), pids.to_vec());
        let watcher = std::thread::Builder::new().name("memory".to_owned()).spawn(move || {
            let mut most = 0.0;
            loop {
                most = watched
                    .iter()
                    .filter_map(|pid| rss_bytes(*pid).ok())
                    .fold(most, f64::max);
                if !flag.load(Ordering::Relaxed) {
                    return most;
                }
                std::thread::park_timeout(CHECK_INTERVAL);
            }
        })?;
        Ok(Self {
            pids: pids.to_vec(),
            began: Times::now(pids)?,
            watching,
            watcher,
        })
    }

    /// Ends the measurement and returns the resources used since `start`.
    pub(super) fn finish(self) -> anyhow::Result<Cost> {
        let ended = Times::now(&self.pids)?;
        self.watching.store(false, Ordering::Relaxed);
        self.watcher.thread().unpark();
        let rss = self
            .watcher
            .join()
            .map_err(|_| anyhow!("the thread that measures the memory panicked"))?;
        Ok(cost(&self.began, &ended, rss))
    }
}

fn cost(began: &Times, ended: &Times, rss: f64) -> Cost {
    let seconds = (ended.at - began.at).as_secs_f64();
    let (broker_cpu, client_cpu) = (ended.brokers - began.brokers, ended.client - began.client);
    let others = (ended.machine - began.machine - broker_cpu - client_cpu) / seconds.max(1e-9);
    let compilers = (ended.compilers - began.compilers).max(0.0).min(broker_cpu);
    Cost {
        seconds,
        broker_cpu: broker_cpu - compilers,
        compiling: compilers / broker_cpu.max(1e-9),
        client_cpu,
        others: others.max(0.0),
        rss,
    }
}

/// Waits until the brokers and all other processes are idle for `window`, or the time limit has passed. Returns the
/// seconds until they were idle.
pub(super) fn wait_for_rest(pids: &[u32], window: Duration, within: Duration) -> anyhow::Result<f64> {
    let start = Instant::now();
    loop {
        let began = Times::now(pids)?;
        wait(window);
        let cost = cost(&began, &Times::now(pids)?, 0.0);
        let is_rest = cost.broker_cpu / cost.seconds < REST_CORES && cost.others < QUIET_CORES;
        if is_rest || start.elapsed() > within {
            return Ok((began.at - start).as_secs_f64());
        }
    }
}

/// Sleeps for the whole of `time`, even if the thread is unparked earlier.
pub(super) fn wait(time: Duration) {
    let until = Instant::now() + time;
    loop {
        let left = until.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return;
        }
        std::thread::park_timeout(left);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_divided_among_brokers_compilers_client_and_others() {
        let began = Times {
            at: Instant::now(),
            brokers: 1.0,
            compilers: 0.25,
            client: 2.0,
            machine: 10.0,
        };
        let ended = Times {
            at: began.at + Duration::from_secs(2),
            brokers: 2.5,
            compilers: 1.0,
            client: 2.5,
            machine: 13.0,
        };
        let cost = cost(&began, &ended, 7.0);
        assert_eq!((cost.broker_cpu, cost.client_cpu, cost.others), (0.75, 0.5, 0.5));
        assert_eq!((cost.seconds, cost.rss, cost.compiling), (2.0, 7.0, 0.5));
    }

    #[test]
    fn a_meter_measures_the_memory_of_its_processes() {
        let meter = Meter::start(&[std::process::id()]).unwrap();
        let cost = meter.finish().unwrap();
        assert!(cost.rss > 100_000.0 && cost.seconds >= 0.0, "{cost:?}");
    }
}
