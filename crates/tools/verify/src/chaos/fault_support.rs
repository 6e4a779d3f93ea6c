//! Tests which kinds of faults this machine supports, by a small trial of each.

use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use clap::ValueEnum as _;
use processes::{Clock, Disk, Trail, run_command};
use serde::Serialize;
use terminal::output::table;

use super::fault::FaultKind;
use super::network::Network;

/// Whether this machine supports a kind of fault.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct FaultSupport {
    fault: String,
    can: bool,
    about: String,
    /// Why this machine can't inject this kind of fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    lacking: Option<String>,
}

impl FaultSupport {
    /// Tests which kinds of faults this machine can inject. `scratch` is an empty directory for the trials.
    pub(crate) fn all(scratch: &Path, trail: &Trail) -> Vec<Self> {
        let lacking = |result: Result<()>| result.err().map(|error| format!("{error:#}"));
        let disks = lacking(disks(scratch, trail));
        let clocks = lacking(Clock::create(scratch, 1).map(drop));
        let strace = lacking(strace());
        let of = |kind: &FaultKind| {
            let lacking = match kind {
                FaultKind::Kill
                | FaultKind::KillAgain
                | FaultKind::Pause
                | FaultKind::PauseLong
                | FaultKind::Stop
                | FaultKind::Wipe
                | FaultKind::WipeAll
                | FaultKind::Restore
                | FaultKind::Swap
                | FaultKind::Corrupt
                | FaultKind::RemoveFiles => None,
                FaultKind::Partition
                | FaultKind::ClosedPort
                | FaultKind::NoOutgoing
                | FaultKind::LargePackets
                | FaultKind::Slow
                | FaultKind::SwapAddresses => lacking(Network::create(1, &[*kind], trail).map(drop)),
                FaultKind::Power | FaultKind::PowerAll | FaultKind::DiskFull => disks.clone(),
                FaultKind::FsyncError => strace.clone(),
                FaultKind::Clock => clocks.clone(),
            };
            let about = kind
                .to_possible_value()
                .and_then(|value| value.get_help().map(ToString::to_string));
            Self {
                fault: kind.name(),
                can: lacking.is_none(),
                about: about.unwrap_or_default(),
                lacking,
            }
        };
        FaultKind::value_variants().iter().map(of).collect()
    }

    /// The table that `--list-faults` prints.
    pub(crate) fn render(all: &[Self]) -> String {
        let rows = all.iter().map(|support| {
            let here = support.lacking.as_deref().unwrap_or("yes");
            [support.fault.clone(), support.about.clone(), here.to_owned()]
        });
        table(&["fault", "what is done", "here"], rows)
    }
}

fn disks(scratch: &Path, trail: &Trail) -> Result<()> {
    Disk::create(scratch, "probe", trail).and_then(|mut disk| disk.cut_power()).context(
        "needs separate file systems for the nodes: root on Linux with loop devices, mkfs.ext4 (e2fsprogs) and xfs_io (xfsprogs)",
    )
}

fn strace() -> Result<()> {
    platform::require_linux("a failing sync")?;
    ensure!(rustix::process::geteuid().is_root(), "needs root, and strace");
    run_command(Command::new("strace").args(["-f", "-e", "inject=fsync:error=EIO", "true"]))
        .context("needs root, and strace")
}
