//! `cargo xtask …`: the checks, tests and benchmarks of this workspace that need only cargo.
//!
//! * `test` runs all tests, except real clients and containers, which `.ci/run` adds.
//! * `lint` runs rustfmt, clippy and the next two checks. `ci` is `lint`, then `test`.
//! * `layers` and `file-length` check rules for which there is no other tool.
//! * `sim` runs the deterministic simulation with any number of seeds. Its tests run 155.
//! * `chaos` runs `klamm verify` with every kind of fault that the machine supports.
//! * `soak` runs a cluster under production limits for a long time, with `tests/soak/run.sh`.
//! * `bench` compares the speed of Klamm and Apache Kafka, and writes docs/reference/figures.md.
//! * `docs` writes the generated pages from the tables in the code, and builds the manual's site.
//! * `package` builds the files that docs/guide/install.md describes.
//! * `release` builds them for all platforms, with images, checksums, an SBOM and the notes.
//! * `compat` runs `tests/compat/run.sh`, which needs Python, Java and kcat.

mod bench;
mod cargo;
mod chaos;
mod columns;
mod compat;
mod decompression;
mod docs;
mod file_length;
mod invariant_ids;
mod klamm_binary;
mod layers;
mod lint;
mod metadata;
mod package;
mod purity;
mod sim;
mod soak;
mod sources;
mod table;
mod test;
mod workspace_hack;

use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use clap::{Parser, Subcommand};

#[derive(Debug, Parser)]
#[command(name = "cargo xtask", about = "The checks, tests and benchmarks of this workspace")]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Build and run tests that need only cargo
    Test(test::Options),
    /// Check format, layers and file length, and run clippy
    Lint,
    /// Run `lint`, `test` and `test --long`
    Ci,
    /// Build the static binary of the packages, and print its path
    StaticBinary,
    /// Check the dependencies between crates, the purity of crates/logic, and invariant ids
    Layers,
    /// Check that no source file is longer than 500 lines, not counting tests
    FileLength,
    /// Run the simulated cluster with many seeds, on all cores
    Sim {
        /// Number of seeds
        #[arg(long, default_value_t = 300)]
        seeds: u64,
        /// First seed
        #[arg(long, default_value_t = 1)]
        first: u64,
        /// Run producers, consumers and a group. Without a workload, this one and `--keeping` run
        #[arg(long)]
        ordinary: bool,
        /// Run an administrator, with damaged files and lost metadata
        #[arg(long)]
        keeping: bool,
        /// Run transactional clients
        #[arg(long)]
        transactions: bool,
        /// Run producers and a share group
        #[arg(long)]
        queues: bool,
        /// Run a share group that keeps the order of each key
        #[arg(long)]
        ordered: bool,
        /// Run a streams group
        #[arg(long)]
        streams: bool,
        /// Make one node's wall clock wrong
        #[arg(long)]
        clocks: bool,
        /// Run two clusters, of which one mirrors the other
        #[arg(long)]
        mirror: bool,
        /// Run tiered and copied topics, and restores from the bucket
        #[arg(long)]
        bucket: bool,
        /// Run brokers that come and go, and the balancer
        #[arg(long)]
        balance: bool,
        /// Run lasting faults of the network: firewalls, long round trips, lost large packets
        #[arg(long)]
        reach: bool,
        /// Run a backfill on disks, links or processors that are too slow for it
        #[arg(long)]
        overload: bool,
        /// Run restores and moves beside a second mishap, and judge each yes of a check
        #[arg(long)]
        trust: bool,
        /// Run the schema registry, with hard deletes and compaction
        #[arg(long)]
        schemas: bool,
        /// Run changes and writes, and compare them with the audit trail
        #[arg(long)]
        audit: bool,
        /// Run a random subset of the features on the same topics, and count how often each pair has met
        #[arg(long)]
        combined: bool,
        /// Optimise fully. The longer build pays from about 1,000 seeds on
        #[arg(long)]
        release: bool,
    },
    /// Run `klamm verify` with every fault that this machine supports (as root: all), with fixed seeds
    Chaos {
        /// Run each kind of fault at least once, in about three minutes (default)
        #[arg(long, conflicts_with = "full")]
        short: bool,
        /// Run 200 kills and 20 faults of each other kind, in several hours
        #[arg(long)]
        full: bool,
        /// Inject only this share of each run's faults, with --full
        #[arg(long, default_value_t = 100, requires = "full", value_parser = clap::value_parser!(u32).range(1..=100))]
        percent: u32,
        /// Number of runs at a time. They share the cores, which lengthens the measured times
        #[arg(long, default_value_t = 1, conflicts_with = "against", value_parser = clap::value_parser!(u32).range(1..=32))]
        jobs: u32,
        /// Execute only these runs, named as in the result table. Each keeps the seed that it has in the whole campaign
        #[arg(long, value_delimiter = ',', value_name = "RUN,…", conflicts_with = "against")]
        only: Vec<String>,
        /// Leave out these kinds of faults
        #[arg(long, value_delimiter = ',', value_name = "KIND,…", conflicts_with = "against")]
        without: Vec<String>,
        /// Run the same load and faults against Apache Kafka first; needs a JDK and Maven
        #[arg(long, value_enum, conflicts_with = "full")]
        against: Option<Rival>,
        /// Number of faults for each system, with --against
        #[arg(long, default_value_t = 12, requires = "against")]
        faults: u32,
        /// Directory for the files of all runs [default: a temporary directory that keeps only the files of failed
        /// runs]
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
    /// Measure the speed and the resources of Klamm with `klamm bench`
    Bench(bench::Options),
    /// Write the generated pages from the code, and build the manual as a site in target/site; needs mdbook
    Docs {
        /// Keep the generated pages as they are, which saves compiling Klamm
        #[arg(long)]
        site_only: bool,
    },
    /// Build packages with a static binary, or with the binary in KLAMM_BIN
    Package {
        /// Packages to build [default: all but the image]
        #[arg(value_enum, value_name = "KIND")]
        kinds: Vec<package::Kind>,
        /// Directory for the packages [default: dist]
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
    },
    /// Write all files of a release; publishes nothing
    Release(package::ReleaseOptions),
    /// Run three nodes under production limits, with changing load and faults, and write a report; needs root
    #[command(disable_help_flag = true)]
    Soak {
        /// Options of tests/soak/run.sh, such as --duration 90m; `soak --help` lists them
        #[arg(allow_hyphen_values = true)]
        options: Vec<String>,
    },
    /// Test clients of other languages with a real cluster
    Compat {
        /// Options and parts of tests/compat/run.sh, or `diff` with those of tests/compat/diff/run.sh
        #[arg(allow_hyphen_values = true)]
        parts: Vec<String>,
    },
}

/// The system to compare with.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Rival {
    Kafka,
}

fn main() -> ExitCode {
    match run(Arguments::parse().command) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> anyhow::Result<()> {
    let root = workspace_root()?;
    match command {
        Command::Test(options) => test::test(&root, &options),
        Command::Lint => lint::lint(&root),
        Command::Ci => lint::lint(&root).and_then(|()| test::test_all(&root)),
        Command::StaticBinary => {
            let binary = klamm_binary::klamm_binary(&root, klamm_binary::Profile::Static)?;
            Ok(writeln!(io::stdout(), "{}", binary.display())?)
        }
        Command::Layers => layers::layers(&root),
        Command::FileLength => file_length::file_length(&root),
        Command::Sim {
            seeds,
            first,
            ordinary,
            keeping,
            transactions,
            queues,
            ordered,
            streams,
            clocks,
            mirror,
            bucket,
            balance,
            reach,
            overload,
            trust,
            schemas,
            audit,
            combined,
            release,
        } => sim::sim(
            &root,
            if release { "release" } else { "test" },
            seeds,
            first,
            &[
                ("--ordinary", ordinary),
                ("--keeping", keeping),
                ("--transactions", transactions),
                ("--queues", queues),
                ("--ordered", ordered),
                ("--streams", streams),
                ("--clocks", clocks),
                ("--mirror", mirror),
                ("--bucket", bucket),
                ("--balance", balance),
                ("--reach", reach),
                ("--overload", overload),
                ("--trust", trust),
                ("--schemas", schemas),
                ("--audit", audit),
                ("--combined", combined),
            ],
        ),
        Command::Chaos {
            short: _,
            full,
            percent,
            jobs,
            only,
            without,
            against,
            faults,
            out,
        } => match against {
            Some(Rival::Kafka) => chaos::against_kafka(&root, faults, out),
            None => chaos::campaign(
                &root,
                &chaos::Campaign {
                    full,
                    percent,
                    jobs,
                    only,
                    without,
                    out,
                },
            ),
        },
        Command::Bench(options) => bench::bench(&root, &options),
        Command::Docs { site_only } => docs::docs(&root, site_only),
        Command::Package { kinds, out } => package::package(&root, &kinds, out),
        Command::Release(options) => package::release(&root, options),
        Command::Soak { options } => soak::soak(&root, &options),
        Command::Compat { parts } => compat::compat(&root, &parts),
    }
}

fn workspace_root() -> anyhow::Result<PathBuf> {
    // Read `CARGO_MANIFEST_DIR` at run time, not at compile time. Clones that share a target directory also share this
    // binary, so a compiled-in path could point to another clone.
    let manifest = PathBuf::from(
        std::env::var_os("CARGO_MANIFEST_DIR")
            .context("CARGO_MANIFEST_DIR isn't set: run this program as `cargo xtask`")?,
    );
    Ok(manifest.parent().context("xtask has no parent folder")?.to_path_buf())
}

/// Prints the violations, one per line. Returns an error if there are any.
fn outcome(check: &str, violations: &[String]) -> anyhow::Result<()> {
    for violation in violations {
        eprintln!("{check}: {violation}");
    }
    anyhow::ensure!(violations.is_empty(), "{check}: {} violations", violations.len());
    Ok(())
}
