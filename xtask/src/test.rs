//! `cargo xtask test`: builds and runs the tests that need only cargo.
//!
//! Everything is built before the first test runs, and the groups run one after the other. So no test of real
//! processes competes with the compiler or the simulation.

use std::num::NonZero;
use std::path::Path;
use std::process::Command;

use clap::{Args, ValueEnum};

use crate::cargo::{PROFILE, Steps, cargo, run};
use crate::klamm_binary::{Profile, klamm_binary};
use crate::metadata::default_members;

/// Cluster tests mostly wait, so more of them run at a time than there are cores.
const CLUSTERS_PER_TWO_CORES: usize = 3;
/// All clusters share one disk, so more cores don't allow more of them.
const CLUSTERS_MAX: usize = 6;
/// The test harness prints each test's time only with this variable. Cargo sets it for the test programs alone, because
/// build scripts that see it run again.
const RUNNER: &str = "target.'cfg(all())'.runner = ['env', 'RUSTC_BOOTSTRAP=1']";
/// The modules of the cluster tests that belong to the long tests.
const LONG_CLUSTER_TESTS: [&str; 5] = ["faults::", "mirrors::", "restore::", "tiering::", "tools::verify::"];
/// Parts of the names of tests that only `cargo xtask test sim` runs. They go through many seeds.
const SEED_SEARCHES: [&str; 8] = [
    "deliberate_bug",
    "seeds_that_found_faults",
    "seeds_without",
    "_seeds",
    "promises_under_faults",
    "a_limit_on_bytes_holds",
    "within_0_4_s",
    "erased_records_leave_a_standby",
];
/// Parts of the names of tests that only `cargo xtask test cluster` runs. Each takes about a minute.
const SLOW_CLUSTER_TESTS: [&str; 5] = [
    "verify_passes_through_kills",
    "verify_judges_an_ordered_queue",
    "isolated_roles_with_bootstrap_servers_are_secured",
    "why_groups_wait_for_the_offsets_topic",
    "committed_offsets_are_kept_in_little_room",
];

/// The options of `cargo xtask test`.
#[derive(Debug, Default, Args)]
pub(crate) struct Options {
    /// Run only this group of tests, with its long and slowest ones
    #[arg(value_enum)]
    group: Option<Group>,
    /// Run only the tests whose names contain this text
    filter: Option<String>,
    /// Run the tests that are otherwise left out: the simulation, and the long cluster tests
    #[arg(long, conflicts_with = "group")]
    long: bool,
    /// Leave out the crates that a plain `cargo test` runs
    #[arg(long)]
    rest: bool,
    /// Only build the tests
    #[arg(long)]
    no_run: bool,
    /// Arguments for the test programs, such as --nocapture
    #[arg(last = true)]
    arguments: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Group {
    /// Unit tests, the model and the fuzzer
    Logic,
    /// The simulation
    Sim,
    /// Real nodes of the debug binary, which is built first, or of the binary in KLAMM_BIN
    Cluster,
}

impl Group {
    fn name(self) -> &'static str {
        match self {
            Self::Logic => "logic",
            Self::Sim => "sim",
            Self::Cluster => "cluster",
        }
    }

    /// The tests that run only if the group is asked for by name.
    fn slowest_tests(self) -> &'static [&'static str] {
        match self {
            Self::Logic => &[],
            Self::Sim => &SEED_SEARCHES,
            Self::Cluster => &SLOW_CLUSTER_TESTS,
        }
    }

    fn cargo_test(self, root: &Path, options: &Options) -> anyhow::Result<Command> {
        let selection = match self {
            Self::Logic => "--workspace --exclude cluster --exclude sim --tests",
            Self::Sim => "--package sim --lib",
            Self::Cluster => "--package cluster --tests",
        };
        let mut command = cargo(root, &format!("test --locked {selection}"));
        if self == Self::Logic && options.rest {
            command.args(default_members(root)?.iter().map(|name| format!("--exclude={name}")));
        }
        Ok(command)
    }
}

/// Runs the usual tests, then the long ones.
pub(crate) fn test_all(root: &Path) -> anyhow::Result<()> {
    [false, true].into_iter().try_for_each(|long| {
        test(
            root,
            &Options {
                long,
                ..Options::default()
            },
        )
    })
}

/// Runs the tests. A group that fails doesn't stop the later ones.
pub(crate) fn test(root: &Path, options: &Options) -> anyhow::Result<()> {
    let groups = match &options.group {
        Some(group) => std::slice::from_ref(group),
        None if options.long => &[Group::Sim, Group::Cluster],
        None => &[Group::Logic, Group::Cluster],
    };
    let mut steps = Steps::default();
    if groups.contains(&Group::Cluster) {
        steps.step("build klamm", || klamm_binary(root, Profile::Dev).map(drop))?;
    }
    for group in groups {
        let mut build = group.cargo_test(root, options)?;
        steps.step(&format!("build {} tests", group.name()), || run(build.arg("--no-run")))?;
    }
    if options.no_run {
        return Ok(());
    }
    let test_group = |group: &Group| {
        let mut tests = group.cargo_test(root, options)?;
        tests.args(PROFILE).args([
            "--no-fail-fast",
            "--config",
            RUNNER,
            "--",
            "-Zunstable-options",
            "--report-time",
        ]);
        if *group == Group::Cluster {
            tests.env("RUST_TEST_THREADS", clusters_at_a_time().to_string());
            match (options.group, options.long) {
                (Some(_), _) => &mut tests,
                (None, true) => tests.args(LONG_CLUSTER_TESTS),
                (None, false) => tests.args(LONG_CLUSTER_TESTS.map(|module| format!("--skip={module}"))),
            };
        }
        if options.group.is_none() {
            tests.args(group.slowest_tests().iter().map(|name| format!("--skip={name}")));
        }
        tests.args(&options.filter).args(&options.arguments);
        steps.step(&format!("{} tests", group.name()), || run(&mut tests))
    };
    let results: Vec<_> = groups.iter().map(test_group).collect();
    results.into_iter().collect()
}

fn clusters_at_a_time() -> usize {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    (cores * CLUSTERS_PER_TWO_CORES / 2).min(CLUSTERS_MAX)
}
