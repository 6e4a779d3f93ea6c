//! Runs a chaos campaign, which is a series of `klamm verify` runs with different faults, and summarizes the results.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use anyhow::{bail, ensure};

use super::plan::{PlannedRun, full, short};
use super::verify_run::{Kind, Klamm, Outcome};
use crate::columns::{columns, thousands};
use crate::klamm_binary::Profile;

/// The pause between the cluster's recovery and the next fault.
const EVERY: &str = "1s";
/// Records per second.
const RATE: &str = "1500";
/// Three groups: the classic protocol with the cooperative assignor, the consumer protocol, and the classic protocol
/// with the range assignor.
const GROUPS: &str = "3";
/// The time after which members leave their group and rejoin it.
const CHURN: &str = "7s";
/// The number of members of a share group.
const SHARE_MEMBERS: &str = "3";

/// The options of `cargo xtask chaos`.
#[derive(Debug)]
pub(crate) struct Campaign {
    /// Runs the long campaign, which takes hours, instead of the short one.
    pub(crate) full: bool,
    /// The names of the runs to execute. If empty, all runs are executed.
    pub(crate) only: Vec<String>,
    /// The kinds of faults to leave out.
    pub(crate) without: Vec<String>,
    /// The folder for the files of all runs. If `None`, only the files of failed runs are kept.
    pub(crate) out: Option<PathBuf>,
}

/// Executes all runs of the campaign. A failed run doesn't stop the later runs.
pub(crate) fn campaign(root: &Path, campaign: &Campaign) -> anyhow::Result<()> {
    // The times of the long campaign are published, so it needs the release build.
    let klamm = Klamm::find(root, if campaign.full { Profile::Release } else { Profile::Dev })?;
    let faults = klamm.faults()?;
    let can: Vec<String> = faults
        .iter()
        // Skip the `swap` fault, which needs the binary of another release. `tests/upgrade` covers it.
        .filter(|(name, lacking)| lacking.is_none() && name != "swap" && !campaign.without.contains(name))
        // `wipe-all` is a run of its own, in `tests/bucket`.
        .filter(|(name, _)| name != "wipe-all")
        .map(|(name, _)| name.clone())
        .collect();
    let left_out: Vec<String> = faults
        .iter()
        .filter_map(|(name, lacking)| Some(format!("skipped: {name}: {}", lacking.as_ref()?)))
        .collect();
    if std::env::var_os("KLAMM_REQUIRE_FAULTS").is_some() {
        ensure!(
            left_out.is_empty(),
            "KLAMM_REQUIRE_FAULTS is set. {}",
            left_out.join("; ")
        );
    }
    let mut runs = if campaign.full { full(&can) } else { short(&can) };
    if let Some(name) = campaign
        .only
        .iter()
        .find(|name| runs.iter().all(|run| run.name != **name))
    {
        let names: Vec<&str> = runs.iter().map(|run| run.name.as_str()).collect();
        bail!("there is no run {name}, only {}", names.join(", "));
    }
    runs.retain(|run| campaign.only.is_empty() || campaign.only.contains(&run.name));
    let folder = campaign
        .out
        .clone()
        .unwrap_or_else(|| std::env::temp_dir().join(format!("klamm-chaos-{}", std::process::id())));
    let mut done = Vec::new();
    for run in &runs {
        // Flush the page cache first. Dirty pages of other programs, such as a compiler, could delay the nodes' syncs
        // for more than 10 s. The nodes would then treat their disks as stalled and take them offline.
        ensure!(Command::new("sync").status()?.success(), "sync failed");
        let (out, began) = (folder.join(&run.name), Instant::now());
        let mut outcome = klamm.verify(&arguments(run), &out)?;
        // A run that injected fewer faults than planned was interrupted, so it doesn't count as passed.
        outcome.passed &= outcome.faults() >= u64::from(run.faults);
        // Require committed transactions. `klamm verify` skips its transactional clients if the cluster refuses
        // transactions, but the campaign's clusters must support them.
        outcome.passed &= outcome.transactions() > 0;
        outcome.passed &= !run.share_group || outcome.accepted_in_share_group() > 0;
        if outcome.passed && campaign.out.is_none() {
            fs::remove_dir_all(&out)?;
        }
        done.push((run, outcome, began.elapsed().as_secs()));
    }
    eprint!("\n{}\n{}", by_run(&done), by_kind(&done));
    for line in &left_out {
        eprintln!("{line}");
    }
    let failed: Vec<_> = done.iter().filter(|(_, outcome, _)| !outcome.passed).collect();
    eprintln!("{} passed, {} failed", done.len() - failed.len(), failed.len());
    if failed.is_empty() {
        if campaign.out.is_none() {
            fs::remove_dir_all(&folder)?;
        }
        return Ok(());
    }
    bail!("chaos runs failed: their files are in {}", folder.display())
}

fn arguments(run: &PlannedRun) -> Vec<String> {
    let (kinds, faults, seed) = (run.kinds.join(","), run.faults, run.seed);
    let line = format!(
        "--chaos {kinds} --nodes 3 --every {EVERY} --rate {RATE} --groups {GROUPS} --churn {CHURN} \
         --faults {faults} --seed {seed}"
    );
    let mut arguments: Vec<String> = line.split(' ').map(str::to_owned).collect();
    if run.secure {
        arguments.push("--secure".to_owned());
    }
    if run.administer {
        arguments.push("--administer".to_owned());
    }
    if run.share_group {
        arguments.extend(["--share-members", SHARE_MEMBERS].map(str::to_owned));
    }
    if run.mirror {
        arguments.push("--mirror".to_owned());
    }
    if run.overlap {
        arguments.push("--overlap".to_owned());
    }
    arguments
}

fn by_run(done: &[(&PlannedRun, Outcome, u64)]) -> String {
    let rows: Vec<Vec<String>> = done
        .iter()
        .map(|(run, outcome, seconds)| {
            vec![
                run.name.clone(),
                run.seed.to_string(),
                outcome.faults().to_string(),
                format!("{seconds} s"),
                thousands(outcome.acknowledged()),
                thousands(outcome.transactions()),
                outcome.kills_in_transactions().to_string(),
                outcome.verdict().to_owned(),
            ]
        })
        .collect();
    columns(
        &[
            "run",
            "seed",
            "faults",
            "took",
            "acknowledged",
            "transactions",
            "kills in them",
            "verdict",
        ],
        &rows,
    )
}

fn by_kind(done: &[(&PlannedRun, Outcome, u64)]) -> String {
    let mut kinds: BTreeMap<String, (Vec<Kind>, bool)> = BTreeMap::new();
    for (_, outcome, _) in done {
        for kind in outcome.kinds() {
            let entry = kinds.entry(kind.name.clone()).or_insert((Vec::new(), true));
            entry.0.push(kind);
            entry.1 &= outcome.passed;
        }
    }
    let rows: Vec<Vec<String>> = kinds
        .into_iter()
        .map(|(name, (runs, passed))| {
            let longest = runs.iter().map(|kind| kind.longest_gap_ms).fold(0.0, f64::max);
            let whole = runs.iter().map(|kind| kind.whole_after_s).fold(0.0, f64::max);
            vec![
                name,
                runs.iter().map(|kind| kind.faults).sum::<u64>().to_string(),
                format!("{longest:.0} ms"),
                format!("{whole:.1} s"),
                if passed { "PASSED" } else { "in a run that failed" }.to_owned(),
            ]
        })
        .collect();
    let headings = [
        "fault",
        "times",
        "longest without a write",
        "recovered after, at most",
        "verdict",
    ];
    columns(&headings, &rows)
}
