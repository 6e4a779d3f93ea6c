//! The options of `klamm verify` for faults, and what they need of the test cluster's nodes.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use processes::{NodeOptions, Trail};
use terminal::duration::parse_duration;
use terminal::local_security::LocalSecurity;

use super::chaos::{Commands, FaultKind};

/// With these settings, a node finds damage that no reader meets within seconds.
const FREQUENT_SCRUB: [&str; 2] = [
    "klamm.log.scrub.interval.ms=1000",
    "klamm.log.scrub.bytes.per.second=67108864",
];
/// With these settings, each check of ages runs while a clock is wrong.
const FREQUENT_EXPIRY: [&str; 2] = [
    "log.retention.check.interval.ms=1000",
    "offsets.retention.check.interval.ms=1000",
];
/// Keeps the internal topics from being compacted for a year, so that their replicas can be compared byte for byte.
const NO_COMPACTION: &str = "log.cleaner.min.compaction.lag.ms=31536000000";

/// The options for fault injection.
#[derive(Debug, Args)]
pub(super) struct ChaosArgs {
    /// Inject faults; without --bootstrap-server, into a test cluster that this command starts
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND,…")]
    pub(super) chaos: Vec<FaultKind>,
    /// Number of nodes of the test cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=9), conflicts_with = "bootstrap_server")]
    pub(super) nodes: Option<u16>,
    /// Start a test cluster with TLS, SCRAM and ACLs on all listeners
    #[arg(long, conflicts_with = "other_binary")]
    pub(super) secure: bool,
    /// Start two test clusters, mirror one to the other, and move all clients under load; faults hit both clusters
    #[arg(long)]
    pub(super) mirror: bool,
    /// Binary of the previous release, for --chaos swap; all nodes of the test cluster start with it
    #[arg(long, value_name = "PATH", value_parser = parse_other_binary)]
    pub(super) other_binary: Option<PathBuf>,
    /// Property for every node of the test cluster; can be repeated
    #[arg(long = "override", value_name = "KEY=VALUE", conflicts_with = "bootstrap_server")]
    pub(super) overrides: Vec<String>,
    /// Directory for data and logs of the test cluster [default: OUT/cluster, with the data deleted after a
    /// successful run]
    #[arg(long, value_name = "DIR")]
    pub(super) data: Option<PathBuf>,
    /// Seed for the choice of faults; it is printed, so that a run can be repeated [default: random]
    #[arg(long)]
    pub(super) seed: Option<u64>,
    /// Pause between the cluster's recovery (all replicas in sync) and the next fault
    #[arg(long, value_parser = parse_duration, default_value = "5s")]
    pub(super) every: Duration,
    /// End the run after this number of faults
    #[arg(long)]
    pub(super) faults: Option<u32>,
    /// Allow a second fault to begin during the first
    #[arg(long)]
    pub(super) overlap: bool,
    /// Time limit for the cluster to recover after a fault, until all replicas are in sync
    #[arg(long, value_parser = parse_duration, default_value = "90s")]
    pub(super) whole_within: Duration,
    /// Inject faults into the services of a Docker Compose file [default: the file that Compose finds]
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    #[expect(clippy::option_option, reason = "given or not, with a file or not")]
    pub(super) compose: Option<Option<PathBuf>>,
    #[command(flatten)]
    pub(super) commands: Commands,
}

impl ChaosArgs {
    /// Whether one of the faults changes the files of a node.
    pub(super) fn damages_files(&self) -> bool {
        self.chaos.iter().any(|kind| kind.damages_files())
    }

    pub(super) fn wipes_all(&self) -> bool {
        self.chaos.contains(&FaultKind::WipeAll)
    }

    /// The properties for every node of the test cluster. Those of the user come last, so that they win.
    pub(super) fn node_overrides(&self, administer: bool) -> Vec<String> {
        let scrub = FREQUENT_SCRUB.into_iter().filter(|_| self.damages_files());
        let own = scrub.chain((administer || self.mirror || self.damages_files()).then_some(NO_COMPACTION));
        let own = own.chain(
            FREQUENT_EXPIRY
                .into_iter()
                .filter(|_| self.chaos.contains(&FaultKind::Clock)),
        );
        own.map(str::to_owned).chain(self.overrides.iter().cloned()).collect()
    }

    /// The options for the test cluster's nodes. The chosen faults decide whether each node needs its own disk or a
    /// fake clock. An administrator needs two log directories.
    pub(super) fn node_options(&self, trail: Trail, administer: bool, security: Option<&LocalSecurity>) -> NodeOptions {
        let any = |kinds: &[FaultKind]| self.chaos.iter().any(|kind| kinds.contains(kind));
        NodeOptions {
            disks: any(&[FaultKind::Power, FaultKind::PowerAll, FaultKind::DiskFull]),
            metadata_disks: any(&[FaultKind::DiskFull]),
            two_log_dirs: administer,
            clocks: any(&[FaultKind::Clock]),
            other_binary: self.other_binary.clone(),
            security: security.map(LocalSecurity::node_properties),
            own_overrides: Vec::new(),
            arguments: Vec::new(),
            trail,
        }
    }
}

fn parse_other_binary(text: &str) -> Result<PathBuf> {
    let path = std::fs::canonicalize(text)?;
    ensure!(path.is_file(), "the path isn't a file");
    ensure!(
        path != std::env::current_exe()?,
        "the path is the running binary: give the binary of another release"
    );
    Ok(path)
}
