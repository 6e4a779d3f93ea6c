//! Runs many seeds in a row and writes one line for each.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::io::{self, Write};

use crate::run::run;
use crate::world::Scenario;

/// How many of the most recent trace events are kept as text, in case the seed fails.
const KEPT: usize = 60;

/// Runs seeds one after the other, and writes a line for each. Its fields are separated by tabs: seed, virtual
/// milliseconds, events, acknowledged records, consumed records, commits, aborts, faults (kind=count, separated by
/// commas), pairs of features (likewise), the violated guarantee or `-`, and the violation.
///
/// # Errors
/// Writing a line failed.
pub fn campaign(scenario: fn(u64) -> Scenario, first: u64, count: u64, out: &mut dyn Write) -> io::Result<()> {
    for seed in first..first.saturating_add(count) {
        let report = run(scenario(seed), KEPT);
        let (promise, why) = report
            .violation
            .map_or(("-", String::new()), |violation| (violation.id, violation.why));
        writeln!(
            out,
            "{seed}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{promise}\t{}",
            report.virtual_ms,
            report.events,
            report.acked,
            report.consumed,
            report.commits,
            report.aborts,
            listed(&report.faults),
            listed(&report.pairs),
            why.lines().next().unwrap_or_default(),
        )?;
        out.flush()?;
    }
    Ok(())
}

fn listed(counts: &BTreeMap<impl Display, u64>) -> String {
    Vec::from_iter(counts.iter().map(|(kind, count)| format!("{kind}={count}"))).join(",")
}
