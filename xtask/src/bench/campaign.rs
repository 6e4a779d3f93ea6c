//! Runs the measurements for Klamm and Apache Kafka in turns. Each repetition starts with the system that came second
//! in the previous repetition.

use std::path::{Path, PathBuf};

use anyhow::bail;

use super::nodes::{Programs, System};
use super::page::write_page;
use super::results::Results;
use super::rows::measurements;
use super::session::Session;
use crate::Rival;
use crate::klamm_binary::{Profile, klamm_binary};

/// These measurements only run in the first repetition, unless `--only` selects them. They take half of a repetition's
/// time, and their results vary little and aren't close to the performance goals.
const ONCE: [&str; 7] = [
    "catch-up",
    "disk",
    "restart-all",
    "topics",
    "topics-3000",
    "topics-10000",
    "many",
];

/// The options of `cargo xtask bench`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Measure Apache Kafka as well, in turns; needs a JDK and Maven
    #[arg(long, value_enum)]
    against: Option<Rival>,
    /// Run only these measurements. Give their names as in the result table, or a pattern such as 'txn-*'
    #[arg(long, value_delimiter = ',', value_name = "NAME,…")]
    only: Vec<String>,
    /// Number of repetitions
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=100))]
    runs: u32,
    /// Factor for the number of records and the duration, for a quick trial
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Write docs/performance.md and its charts with the results of this run
    #[arg(long, requires = "against", conflicts_with_all = ["only", "scale"])]
    write: bool,
    /// Directory for the nodes' files during the run [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Runs the measurements and prints the table.
pub(crate) fn bench(root: &Path, options: &Options) -> anyhow::Result<()> {
    let wanted = wanted(&options.only)?;
    if !(options.scale > 0.0 && options.scale <= 100.0) {
        bail!("--scale {} must be above 0 and at most 100", options.scale);
    }
    let folder = options
        .out
        .clone()
        .unwrap_or_else(|| std::env::temp_dir().join(format!("klamm-bench-{}", std::process::id())));
    std::fs::create_dir_all(&folder)?;
    let programs = Programs::find(
        root,
        klamm_binary(root, Profile::Release)?,
        options.against.is_some(),
        &folder,
    )?;
    let mut results = Results::default();
    for run in 1..=options.runs {
        let wanted: Vec<&str> = wanted
            .iter()
            .copied()
            .filter(|name| !options.only.is_empty() || is_due(name, run))
            .collect();
        for system in turn(run, options.against.is_some()) {
            eprintln!("run {run} of {}: {}", options.runs, system.name());
            let session = Session {
                programs: &programs,
                system,
                folder: &folder,
                wanted: &wanted,
                scale: options.scale,
            };
            session.run(&mut results)?;
        }
        // A repetition takes a quarter of an hour. Write `docs/performance.md` after each repetition, so that the
        // results survive if a later one is interrupted.
        if options.write {
            write_page(root, &programs, run, &results)?;
        }
    }
    eprint!("\n{}", results.table());
    eprintln!(
        "least / middle / most of {} runs; others: cores that others used meanwhile, at most",
        options.runs
    );
    if options.out.is_none() {
        std::fs::remove_dir_all(&folder)?;
    }
    Ok(())
}

/// Returns the measurements that `only` selects, or all of them if `only` is empty. A name may end in `*`. Fails if a
/// name selects nothing.
fn wanted(only: &[String]) -> anyhow::Result<Vec<&'static str>> {
    let all = measurements();
    let selects = |given: &str, name: &str| {
        given
            .strip_suffix('*')
            .map_or(given == name, |start| name.starts_with(start))
    };
    if let Some(name) = only.iter().find(|given| !all.iter().any(|name| selects(given, name))) {
        bail!("there is no measurement {name}, only {}", all.join(", "));
    }
    let is_wanted = |name: &&str| only.is_empty() || only.iter().any(|given| selects(given, name));
    Ok(all.into_iter().filter(is_wanted).collect())
}

fn is_due(measurement: &str, run: u32) -> bool {
    run == 1 || !ONCE.contains(&measurement)
}

/// The order in which the systems are measured in repetition number `run`. The order alternates, so that a drift in the
/// machine's performance affects both systems equally.
fn turn(run: u32, against: bool) -> Vec<System> {
    match (against, run % 2) {
        (false, _) => vec![System::Klamm],
        (true, 1) => vec![System::Kafka, System::Klamm],
        (true, _) => vec![System::Klamm, System::Kafka],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_checked_and_kept_in_order() {
        assert_eq!(wanted(&[]).unwrap(), measurements());
        let some = ["consume", "idle"].map(str::to_owned);
        assert_eq!(wanted(&some).unwrap(), ["idle", "consume"]);
        let error = wanted(&["speed".to_owned()]).unwrap_err().to_string();
        assert!(error.contains("speed") && error.contains("produce-1k"), "{error}");
    }

    #[test]
    fn the_first_turn_has_all_measurements_the_others_fewer() {
        assert!(ONCE.iter().all(|name| measurements().contains(name)));
        let due = |run| measurements().into_iter().filter(|name| is_due(name, run)).count();
        assert_eq!(
            [due(1), due(2)],
            [measurements().len(), measurements().len() - ONCE.len()]
        );
    }

    #[test]
    fn the_first_system_alternates() {
        let first = |run| turn(run, true).first().copied();
        assert_eq!(
            [first(1), first(2), first(3)].map(|system| system == first(1)),
            [true, false, true]
        );
        assert_eq!(turn(2, false), [System::Klamm]);
    }
}
