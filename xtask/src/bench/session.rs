//! Repeats the measurements of one system until each has its runs, and stores their figures.

use std::cell::RefCell;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;

use super::loaded::Loaded;
use super::nodes::{Nodes, Programs, System};
use super::results::{Figures, number};
use super::results_file::ResultsFile;

/// The number of nodes in most measurements. It is also the replication factor.
pub(super) const NODES: usize = 3;
pub(super) const MB: f64 = 1e6;
pub(super) const GB: f64 = 1e9;

/// Measurements that run on the same kind of nodes.
pub(super) struct Group {
    /// Patterns as in `--only`.
    pub(super) names: &'static [&'static str],
    pub(super) run: fn(&Session<'_>) -> anyhow::Result<()>,
}

/// The measurements of one system.
#[derive(Debug)]
pub(super) struct Session<'a> {
    pub(super) programs: &'a Programs,
    pub(super) system: System,
    pub(super) folder: &'a Path,
    /// The names of the measurements to run.
    pub(super) wanted: Vec<&'static str>,
    pub(super) runs: usize,
    /// The factor for the number of records and the duration.
    pub(super) scale: f64,
    /// After this time, the warm-up of a measurement begins no further pass.
    pub(super) warm_up: Duration,
    pub(super) began: Instant,
    pub(super) file: &'a RefCell<ResultsFile>,
    pub(super) failures: RefCell<Vec<String>>,
}

impl Session<'_> {
    /// Whether the measurement is selected and lacks a run.
    pub(super) fn wants(&self, name: &str) -> bool {
        self.wanted.contains(&name) && self.file.borrow().results.runs(self.system, name).len() < self.runs
    }

    /// Calls `measure` with the name, if that measurement lacks a run.
    pub(super) fn attempt(&self, name: &str, measure: impl FnOnce(&str) -> anyhow::Result<()>) {
        if self.wants(name) {
            self.note_failure(name, measure(name));
        }
    }

    pub(super) fn note_failure(&self, name: &str, outcome: anyhow::Result<()>) {
        if let Err(error) = outcome {
            self.say(name, &format!("failed: {error:#}"));
            let failure = format!("{name} failed for {}: {error:#}", self.system.name());
            self.failures.borrow_mut().push(failure);
        }
    }

    /// Calls `run` for each run that the measurement lacks.
    pub(super) fn repeat(&self, name: &str, mut run: impl FnMut() -> anyhow::Result<Figures>) -> anyhow::Result<()> {
        while self.wants(name) {
            let figures = run()?;
            self.show(name, &figures);
            for (key, value) in &figures {
                ensure!(value.is_finite(), "there is no value for {key}");
            }
            let mut file = self.file.borrow_mut();
            file.results.add(self.system, name, &figures);
            file.save()?;
        }
        Ok(())
    }

    /// Prepares `count` nodes in the folder `name`.
    pub(super) fn prepare(&self, programs: &Programs, name: &str, count: usize) -> anyhow::Result<Nodes> {
        let folder = self.folder.join(format!("{:?}-{name}", self.system));
        Nodes::prepare(programs, self.system, &folder, count)
    }

    /// Starts three new nodes in the folder `name`.
    pub(super) fn start(&self, name: &str) -> anyhow::Result<Nodes> {
        let mut nodes = self.prepare(self.programs, name, NODES)?;
        nodes.start(0)?;
        Ok(nodes)
    }

    pub(super) fn loaded<'a>(&'a self, nodes: &'a Nodes) -> Loaded<'a> {
        Loaded { session: self, nodes }
    }

    pub(super) fn show(&self, name: &str, figures: &Figures) {
        let texts = figures.iter().map(|(key, value)| format!("{key} {}", number(*value)));
        self.say(name, &texts.collect::<Vec<_>>().join(", "));
    }

    fn say(&self, name: &str, text: &str) {
        let seconds = self.began.elapsed().as_secs();
        eprintln!("{seconds:>5} s {:>12}  {name:<14} {text}", self.system.name());
    }

    pub(super) fn scaled(&self, count: u64) -> u64 {
        ((count as f64 * self.scale).ceil() as u64).max(1)
    }

    /// A scaled duration as the value of an option.
    pub(super) fn seconds(&self, seconds: f64) -> String {
        format!("{}s", seconds * self.scale)
    }
}
