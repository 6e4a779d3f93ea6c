//! The JSON file with the figures of every run, from which a later call continues or writes the page.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use serde_json::{Value, from_value, json};

use super::results::Results;

/// The content of the file.
#[derive(Debug)]
pub(super) struct ResultsFile {
    path: PathBuf,
    /// The factor of `--scale`. It is text, because JSON may round a number.
    scale: String,
    /// The hardware and the versions of the newest run.
    pub(super) machine: Vec<(String, String)>,
    pub(super) results: Results,
}

impl ResultsFile {
    /// Reads the file if it exists. Its runs must have the same `scale`.
    pub(super) fn open(path: &Path, scale: f64) -> anyhow::Result<Self> {
        let mut file = Self {
            path: path.to_owned(),
            scale: scale.to_string(),
            machine: Vec::new(),
            results: Results::default(),
        };
        let opened = if path.exists() { file.read() } else { file.save() };
        opened.with_context(|| format!("can't use the results in {}", path.display()))?;
        Ok(file)
    }

    fn read(&mut self) -> anyhow::Result<()> {
        let stored: Value = serde_json::from_slice(&fs::read(&self.path)?)?;
        self.machine = from_value(stored["machine"].clone())?;
        self.results = Results(from_value(stored["runs"].clone())?);
        ensure!(
            stored["scale"] == self.scale,
            "they were measured with --scale {}",
            stored["scale"]
        );
        Ok(())
    }

    /// Replaces the file in one step, so that an interruption leaves the earlier runs.
    pub(super) fn save(&self) -> anyhow::Result<()> {
        let stored = json!({ "scale": self.scale, "machine": self.machine, "runs": self.results.0 });
        let next = self.path.with_extension("partial");
        fs::write(&next, format!("{stored:#}\n"))
            .and_then(|()| fs::rename(&next, &self.path))
            .with_context(|| format!("can't write {}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::nodes::System;

    #[test]
    fn a_later_call_of_the_same_scale_finds_the_runs() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("results.json");
        let mut first = ResultsFile::open(&path, 0.1).unwrap();
        first.machine.push(("memory".to_owned(), "8 GB".to_owned()));
        first.results.add(System::Kafka, "consume", &[("mb", 2.5)]);
        first.save().unwrap();
        let second = ResultsFile::open(&path, 0.1).unwrap();
        assert_eq!((second.machine, second.results.0), (first.machine, first.results.0));
        let error = ResultsFile::open(&path, 1.0).unwrap_err();
        assert!(format!("{error:#}").contains("--scale"), "{error:#}");
    }
}
