//! The options of `cargo xtask bench`, and the order of its measurements.
//!
//! Each group of measurements runs for Apache Kafka and then for Klamm. The systems never run at the same time, because
//! idle JVMs need CPU, too.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};

use super::machine::machine;
use super::nodes::{Programs, System};
use super::page::write_page;
use super::results_file::ResultsFile;
use super::rows::measurements;
use super::session::{Group, Session};
use super::tables::is_on_page;
use super::{
    fetch_session, growth, latency, lifecycle, limits, ordered_queues, queues, secured, throughput, transactions,
};
use crate::Rival;
use crate::klamm_binary::{Profile, klamm_binary};

/// The groups in the order in which they run.
const GROUPS: [Group; 9] = [
    Group {
        names: &["start-*", "idle"],
        run: lifecycle::starts,
    },
    Group {
        names: &[
            "produce-*",
            "prepared*",
            "consume",
            "discard*",
            "disk",
            "one-at-a-time",
            "end-to-end",
            "latency*",
            "catch-up",
            "fan-out",
            "connections",
            "txn-*",
            "commits-*",
            "unsynced-*",
        ],
        run: loads,
    },
    Group {
        names: &["fetch-session"],
        run: fetch_session::measure,
    },
    Group {
        names: &["machine", "cores-*"],
        run: limits::measure,
    },
    Group {
        names: &["tls-*"],
        run: secured::measure,
    },
    Group {
        names: &["queue-*"],
        run: queues::measure,
    },
    Group {
        names: &["order-*"],
        run: ordered_queues::measure,
    },
    Group {
        names: &["restart-*"],
        run: lifecycle::restarts,
    },
    Group {
        names: &["topics*", "many"],
        run: lifecycle::partitions,
    },
];
/// Apache Kafka has no part in these measurements, or would need many minutes for a run.
const ONLY_KLAMM: [&str; 5] = ["machine", "cores-*", "order-*", "topics-10000", "unsynced-*"];

/// The options of `cargo xtask bench`.
#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Compare the cost of operations at a usual size and at ten times that size instead; needs Python.
    /// `tests/scale/run.sh growth --help` lists the names for --only
    #[arg(long, conflicts_with_all = ["runs", "warm_up", "results", "redo", "write", "out"])]
    growth: bool,
    /// With --growth: measure only this size, and check no limit
    #[arg(long, requires_all = ["growth", "only"], conflicts_with = "scale")]
    size: Option<u64>,
    /// Measure Apache Kafka as well; needs a JDK and Maven
    #[arg(long, value_enum)]
    against: Option<Rival>,
    /// Run these measurements, by name or by a pattern such as 'txn-*' [default: those of docs/reference/figures.md]
    #[arg(long, value_delimiter = ',', value_name = "NAME,…")]
    only: Vec<String>,
    /// Number of runs of each measurement. With 0, only the stored results are shown or written
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(0..=100))]
    runs: u8,
    /// Factor for the number of records and the duration, for a quick trial
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Seconds for which a load is repeated before its measurement, while a JVM still compiles. New nodes get a multiple
    #[arg(long, value_name = "SECONDS", default_value_t = 15)]
    warm_up: u16,
    /// File that gets the result of each run. Runs that it has aren't repeated [default: a new temporary file]
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Replace the stored runs of the selected measurements. Those of Apache Kafka stay, unless --against is given
    #[arg(long, requires = "results")]
    redo: bool,
    /// Write the tables and charts of docs/reference/figures.md. The results must have all their figures
    #[arg(long, conflicts_with = "scale")]
    write: bool,
    /// Directory for the nodes' files during the run [default: a temporary directory]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl Options {
    fn growth_arguments(&self) -> Vec<String> {
        let mut arguments = vec![format!("--scale={}", self.scale)];
        arguments.extend(self.size.map(|size| format!("--size={size}")));
        if self.against.is_some() {
            arguments.push("--system=both".to_owned());
        }
        arguments.extend_from_slice(&self.only);
        arguments
    }
}

/// Runs the measurements and prints the table.
pub(crate) fn bench(root: &Path, options: &Options) -> anyhow::Result<()> {
    if options.growth {
        return growth::run(root, &options.growth_arguments());
    }
    let wanted = wanted(&options.only)?;
    if !(options.scale > 0.0 && options.scale <= 100.0) {
        bail!("--scale {} must be above 0 and at most 100", options.scale);
    }
    let scratch = tempfile::Builder::new().prefix("klamm-bench-").tempdir()?;
    let path = options
        .results
        .clone()
        .unwrap_or_else(|| scratch.path().with_extension("json"));
    let file = RefCell::new(ResultsFile::open(&path, options.scale)?);
    let folder = options.out.as_deref().unwrap_or(scratch.path()).to_owned();
    let mut failures = Vec::new();
    if options.runs > 0 {
        eprintln!(
            "to continue after an interruption, repeat the command with --results {}",
            path.display()
        );
        failures = measure(root, options, &wanted, &folder, &file)?;
    }
    let file = file.into_inner();
    eprint!("\n{}", file.results.table());
    eprintln!("median (lowest–highest); others: the most cores that other processes used in a run");
    if !failures.is_empty() {
        drop(scratch.keep());
        bail!("{}\nThe nodes' logs are in {}", failures.join("\n"), folder.display());
    }
    if options.write {
        write_page(root, &file.machine, &file.results)?;
    }
    Ok(())
}

/// Adds the missing runs to `file`. A measurement that fails doesn't end the others. Returns the failures.
fn measure(
    root: &Path,
    options: &Options,
    wanted: &[&'static str],
    folder: &Path,
    file: &RefCell<ResultsFile>,
) -> anyhow::Result<Vec<String>> {
    std::fs::create_dir_all(folder)?;
    let programs = Programs::find(
        root,
        klamm_binary(root, Profile::Release)?,
        options.against.is_some(),
        folder,
    )?;
    let machine = machine(root, &programs.klamm);
    let began = Instant::now();
    let systems = [System::Kafka, System::Klamm]
        .into_iter()
        .filter(|system| *system == System::Klamm || programs.has_kafka());
    let sessions: Vec<Session<'_>> = systems
        .map(|system| Session {
            programs: &programs,
            system,
            folder,
            wanted: wanted
                .iter()
                .copied()
                .filter(|name| system == System::Klamm || !selects(&ONLY_KLAMM, name))
                .collect(),
            runs: options.runs.into(),
            scale: options.scale,
            warm_up: Duration::from_secs(options.warm_up.into()).mul_f64(options.scale),
            began,
            file,
            failures: RefCell::default(),
        })
        .collect();
    for session in sessions.iter().filter(|_| options.redo) {
        file.borrow_mut().results.forget(session.system, &session.wanted);
    }
    for group in &GROUPS {
        for session in &sessions {
            if wanted
                .iter()
                .any(|name| selects(group.names, name) && session.wants(name))
            {
                file.borrow_mut().machine.clone_from(&machine);
                session.note_failure(&group.names.join(","), (group.run)(session));
            }
        }
    }
    Ok(sessions
        .into_iter()
        .flat_map(|session| session.failures.into_inner())
        .collect())
}

/// The loads that share three nodes. Transactions are last, because their internal topics add partitions and memory.
fn loads(session: &Session<'_>) -> anyhow::Result<()> {
    let nodes = session.start("loads")?;
    let loaded = session.loaded(&nodes);
    loaded.warm_up_nodes()?;
    throughput::measure(&loaded);
    latency::measure(&loaded);
    transactions::measure(&loaded)?;
    nodes.wipe()
}

/// Returns the measurements that `only` selects, or those of the page if `only` is empty. Fails if a name selects
/// nothing.
fn wanted(only: &[String]) -> anyhow::Result<Vec<&'static str>> {
    let mut all = measurements();
    let only: Vec<&str> = only.iter().map(String::as_str).collect();
    for given in &only {
        let is_known = all.iter().any(|name| selects(&[given], name));
        ensure!(is_known, "there is no measurement {given}, only {}", all.join(", "));
    }
    all.retain(|name| selects(&only, name) || (only.is_empty() && is_on_page(name)));
    Ok(all)
}

/// Whether one of the patterns matches `name`. A pattern may end in `*`.
fn selects(patterns: &[&str], name: &str) -> bool {
    patterns.iter().any(|pattern| {
        pattern
            .strip_suffix('*')
            .map_or(*pattern == name, |start| name.starts_with(start))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_checked_and_kept_in_order() {
        let default = wanted(&[]).unwrap();
        assert!(default.contains(&"consume") && !default.contains(&"many"));
        assert_eq!(wanted(&["*".to_owned()]).unwrap(), measurements());
        let some = ["consume", "idle"].map(str::to_owned);
        assert_eq!(wanted(&some).unwrap(), ["idle", "consume"]);
        let error = wanted(&["speed".to_owned()]).unwrap_err().to_string();
        assert!(error.contains("speed") && error.contains("produce-1k"), "{error}");
    }

    #[test]
    fn each_measurement_is_in_one_group() {
        for name in measurements() {
            let groups = GROUPS.iter().filter(|group| selects(group.names, name));
            assert_eq!(groups.count(), 1, "{name}");
        }
    }
}
