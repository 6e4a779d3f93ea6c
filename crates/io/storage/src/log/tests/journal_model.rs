//! Random appends, commits, syncs, truncations and removals of logs with a journal. The process stops at any call, also during a
//! replay, and the disk may be full. Afterwards each log has all records below its durable end, and no truncated ones.

use bugs::Bug;
use bytes::Bytes;
use types::{Offset, Uuid};

use super::fixture::{NOW, batch, read_all, unclean};
use super::journal::{Process, append, id, name};
use crate::testing::MemoryFileSystem;
use crate::{FlushTask, Log, OpenInput};

const LOGS: usize = 3;
const SEEDS: u64 = 150;

/// What one log must have. Each batch has one record.
#[derive(Debug, Default)]
struct Expected {
    batches: Vec<Bytes>,
    durable: usize,
    checkpoint: Offset,
    epoch: i32,
}

struct Running {
    process: Process,
    logs: Vec<Log>,
    syncs: [Option<FlushTask>; LOGS],
}

struct Trial {
    disk: MemoryFileSystem,
    state: u64,
    expected: [Expected; LOGS],
    /// Whether the machine has kept running since the logs were last opened.
    kept_writes: bool,
}

impl Trial {
    fn below(&mut self, limit: usize) -> usize {
        self.state = self.state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        (self.state >> 33) as usize % limit
    }

    /// `None` if the process stops meanwhile.
    fn start(&mut self) -> Option<Running> {
        let open_files = self.below(2 * LOGS);
        let process = Process::start(&self.disk, open_files)?;
        let open = |(index, expected): (usize, &Expected)| {
            let input = OpenInput {
                kept_writes: self.kept_writes,
                ..unclean(expected.checkpoint)
            };
            process.open(index, input).ok()
        };
        let logs = self.expected.iter().enumerate().map(open).collect::<Option<_>>()?;
        process.directory.sync_names().ok()?;
        let syncs = Default::default();
        (!self.disk.is_stopped()).then_some(Running { process, logs, syncs })
    }

    fn compare(&mut self, logs: &[Log]) -> Result<(), String> {
        for (log, expected) in logs.iter().zip(&mut self.expected) {
            if log.has_damage() {
                return Err(format!("{:?} counts as damaged", log.directory()));
            }
            let found = read_all(log, Offset::ZERO, 1 << 20);
            if found.len() < expected.durable || !expected.batches.starts_with(&found) {
                let (path, durable, written) = (log.directory(), expected.durable, expected.batches.len());
                return Err(format!(
                    "{path:?} has {} batches, for {durable} to {written}",
                    found.len()
                ));
            }
            (expected.batches, expected.checkpoint) = (found, log.recovery_point());
        }
        self.kept_writes = true;
        Ok(())
    }

    /// Returns `None` if the process has stopped.
    fn step(&mut self, Running { process, logs, syncs }: &mut Running) -> Option<()> {
        let (at, action, number) = (self.below(LOGS), self.below(100), self.below(1_000));
        let (log, expected) = (&mut logs[at], &mut self.expected[at]);
        match action {
            0..45 => {
                let size = if number % 25 == 0 { 1_200 } else { number % 50 };
                let bytes = batch(log.log_end_offset().0, expected.epoch, 1, size, number as i64);
                expected.batches.push(bytes.clone());
                match append(log, &bytes) {
                    Err(error) if error.is_full() => drop(expected.batches.pop()),
                    appended => appended.ok()?,
                }
            }
            45..80 => process.commit(&*logs),
            80..88 if log.log_tail().is_bypassing() && syncs[at].is_none() => syncs[at] = log.flush_task(),
            88..93 => {
                if let Some(Ok(flushed)) = syncs[at].take().map(FlushTask::run) {
                    log.on_flushed(flushed);
                }
            }
            93..95 => {
                let end = expected.batches.len().saturating_sub(1 + number % 4);
                (expected.durable, expected.epoch) = (expected.durable.min(end), expected.epoch + 1);
                match log.writer().truncate_to(Offset(end as i64), NOW) {
                    Err(error) if error.is_passing() && !log.is_poisoned() => return Some(()),
                    truncated => drop(truncated.ok()?),
                }
                expected.batches.truncate(end);
                expected.checkpoint = expected.checkpoint.min(log.recovery_point());
            }
            95..97 => {
                let due = process.journal.begin_round();
                if due.contains(&id(at)) && log.flush_now().is_ok() {
                    expected.checkpoint = log.recovery_point();
                }
                process.journal.free().ok();
            }
            97 if number < 300 => {
                (expected.durable, expected.checkpoint) = (0, Offset::ZERO);
                self.disk.set_capacity(None);
                log.end_flushes().run();
                process.journal.release(&[(id(at), &name(at))]).ok()?;
                let retired = process.directory.retire_partitions(&[(&name(at), Uuid::nil())]);
                retired.ok()?.pop()?.ok()?;
                (expected.batches, syncs[at]) = (Vec::new(), None);
                *log = process.open(at, unclean(Offset::ZERO)).ok()?;
            }
            98 => {
                let capacity = self.disk.size_bytes() + number as u64;
                self.disk.set_capacity((number < 300).then_some(capacity));
            }
            _ => {}
        }
        for (log, expected) in logs.iter().zip(&mut self.expected) {
            expected.durable = expected.durable.max(log.durable_end().0 as usize);
        }
        (!self.disk.is_stopped()).then_some(())
    }

    fn run(seed: u64) -> Result<(), String> {
        let mut trial = Self {
            disk: MemoryFileSystem::new(),
            state: seed,
            expected: Default::default(),
            kept_writes: false,
        };
        for life in 0..8 {
            let calls = [15, 100, 1_000][trial.below(3)];
            let calls = 1 + trial.below(calls);
            trial.disk.stop_after(calls as u64);
            match trial.start() {
                Some(mut running) => {
                    trial
                        .compare(&running.logs)
                        .map_err(|why| format!("life {life}: {why}"))?;
                    while trial.step(&mut running).is_some() {}
                }
                None => assert!(trial.disk.is_stopped(), "seed {seed} doesn't start"),
            }
            trial.disk.set_capacity(None);
            if trial.below(3) == 0 {
                trial.disk.kill();
            } else {
                trial.disk.power_cut(trial.state);
                trial.kept_writes = false;
            }
        }
        Ok(())
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "how more seeds are run")]
fn durable_records_outlast_every_stop() {
    let seeds = std::env::var("KLAMM_JOURNAL_SEEDS").map_or(SEEDS, |count| count.parse().unwrap());
    for seed in 0..seeds {
        assert_eq!(Trial::run(seed), Ok(()), "seed {seed}");
    }
}

#[test]
fn the_deliberate_bugs_are_found() {
    for bug in [Bug::JournalWithoutFence, Bug::JournalFreedEarly, Bug::AckPastBypass] {
        bugs::plant(Some(bug));
        assert!((0..SEEDS).any(|seed| Trial::run(seed).is_err()), "{bug:?}");
    }
}
