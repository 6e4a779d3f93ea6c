//! The steps that the courses of several workloads share.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use rand::RngExt;
use storage::testing::{Operation, Step};

use crate::faults::{Crash, Fault};
use crate::invariants::Violation;
use crate::run::SETTLE_MS;
use crate::world::World;

impl World {
    /// Runs the cluster until `done` is true. If that takes too long, LIVE is violated with the text `failure`.
    pub(crate) fn wait(&mut self, failure: &str, done: impl FnMut(&Self) -> bool) -> Result<(), Violation> {
        let is_done = self.run_until(SETTLE_MS, done)?;
        is_done
            .then_some(())
            .ok_or_else(|| Violation::new("LIVE", failure.to_owned()))
    }

    /// Runs the cluster until a client's task has ended.
    pub(crate) fn perform<T: Send + 'static>(
        &mut self,
        what: &str,
        task: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Violation> {
        let outcome = Arc::new(Mutex::new(None));
        let shared = Arc::clone(&outcome);
        self.spawn(async move {
            let value = task.await;
            *shared.lock() = Some(value);
        });
        self.run_until(SETTLE_MS, |_| outcome.lock().is_some())?;
        self.look()?;
        let value = outcome.lock().take();
        value.ok_or_else(|| Violation::new("LIVE", format!("{what} did not end")))
    }

    /// Runs a client, which the end of the run waits for.
    pub(crate) fn start_client(&self, task: impl Future<Output = ()> + Send + 'static) {
        let running = Arc::clone(&self.clients.writing);
        running.fetch_add(1, Ordering::Relaxed);
        self.spawn(async move {
            task.await;
            running.fetch_sub(1, Ordering::Relaxed);
        });
    }

    /// Causes faults in bursts, most of them short. Each burst waits until `progress` has risen, so that faults hit
    /// running work. A process may crash at a write to a file whose path contains one of `writes`.
    pub(crate) fn bursts(
        &mut self,
        writes: &[&'static str],
        progress: impl Fn(&Self) -> usize,
    ) -> Result<(), Violation> {
        let until = self.now_ms + self.scenario.chaos_ms;
        while self.now_ms < until {
            for _ in 0..self.dice.random_range(1..4) {
                let pause = self.dice.random_range(2..100);
                self.run_for(pause)?;
                if self.dice.random_ratio(1, 5) {
                    self.crash_at_a_write(writes)?;
                } else {
                    self.draw_fault()?;
                }
            }
            // A few bursts of faults last longer than a broker's session timeout.
            let lasts = if self.dice.random_ratio(1, 16) {
                3_000..4_000
            } else {
                20..600
            };
            let lasts = self.dice.random_range(lasts);
            self.run_for(lasts)?;
            self.end_chaos();
            let before = progress(self);
            self.run_until(1_000, |world| progress(world) > before)?;
        }
        Ok(())
    }

    fn crash_at_a_write(&mut self, writes: &[&'static str]) -> Result<(), Violation> {
        let dice = &mut self.dice;
        let step = Step {
            operation: Operation::Write,
            path_part: writes[dice.random_range(0..writes.len())],
            skip: dice.random_range(0..4),
            after: dice.random_bool(0.5),
        };
        let crash = Crash {
            step,
            with_power: dice.random_bool(0.3),
            again_ms: dice.random_range(20..400),
        };
        let node = dice.random_range(1..=self.scenario.nodes);
        self.inflict(Fault::Crash(node, crash))
    }
}
