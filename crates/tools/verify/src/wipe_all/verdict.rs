//! The result of a run with wipes, as text and as JSON.

use std::path::Path;

use admin::words::thousands;
use anyhow::{Context as _, Result, ensure};
use history::restore::{Restore, RestoreLedger};
use serde::Serialize;
use terminal::output::{Output, table};

use crate::summary::SUMMARY_FILE;
use crate::test_cluster::make_folder;

/// The figures of each restore, and the violations.
#[derive(Debug, Serialize)]
pub(crate) struct Verdict {
    pub(super) passed: bool,
    verdict: String,
    restores: Vec<Restore>,
    violations: Vec<String>,
}

impl Verdict {
    pub(super) fn of(ledger: &RestoreLedger) -> Self {
        let violations = Vec::from_iter(ledger.violations().to_string().lines().map(str::to_owned));
        let oldest = ledger.restores().iter().map(|restore| restore.point_age_ms).max();
        let verdict = match (violations.first(), oldest) {
            (Some(first), _) => format!("FAILED: {first}"),
            (None, None) => "FAILED: the run ended before its first restore".to_owned(),
            (None, Some(age)) => format!(
                "PASSED: nothing from before a point is lost, no transaction is torn, and no group is ahead. \
                 The point was at most {} old",
                seconds(age)
            ),
        };
        Self {
            passed: violations.is_empty() && oldest.is_some(),
            verdict,
            restores: ledger.restores().to_vec(),
            violations,
        }
    }

    /// Prints the result, and writes it to the folder `out`. Returns an error if the run has failed.
    pub(crate) fn publish(&self, out: Option<&Path>, output: &Output) -> Result<()> {
        if let Some(out) = out {
            make_folder(out)?;
            std::fs::write(out.join(SUMMARY_FILE), serde_json::to_string_pretty(self)?)
                .with_context(|| format!("can't write to {}", out.display()))?;
        }
        output.write(self, Self::render)?;
        ensure!(self.passed, "{}", self.verdict);
        Ok(())
    }

    fn render(&self) -> String {
        let rows = (1..).zip(&self.restores).map(|(number, restore)| {
            [
                thousands(number),
                seconds(restore.point_age_ms),
                seconds(restore.in_sync_after_ms),
                thousands(restore.records),
                thousands(restore.transactions),
                thousands(restore.lost_after_point),
            ]
        });
        let header = [
            "wipe",
            "age of the point",
            "in sync after",
            "records",
            "transactions",
            "lost after the point",
        ];
        let end = if self.passed {
            self.verdict.clone()
        } else {
            self.violations.join("\n")
        };
        format!("{}\n\n{end}", table(&header, rows))
    }
}

fn seconds(ms: i64) -> String {
    format!("{:.1} s", ms as f64 / 1000.0)
}
