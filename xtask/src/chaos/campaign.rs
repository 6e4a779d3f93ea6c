//! Runs a chaos campaign, which is a series of `klamm verify` runs with different faults, and summarizes the results.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use anyhow::{anyhow, bail, ensure};

use super::plan::{PlannedRun, full, short};
use super::times;
use super::verify_run::{Klamm, Outcome};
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
    /// The share of each run's faults to inject.
    pub(crate) percent: u32,
    /// The number of runs at a time.
    pub(crate) jobs: u32,
    /// The names of the runs to execute. If empty, all runs are executed.
    pub(crate) only: Vec<String>,
    /// The kinds of faults to leave out.
    pub(crate) without: Vec<String>,
    /// The folder for the files of all runs. If `None`, only the files of failed runs are kept.
    pub(crate) out: Option<PathBuf>,
}

/// A finished run, with its duration in seconds.
type Done<'a> = (&'a PlannedRun, Outcome, u64);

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
    for run in &mut runs {
        run.shorten(campaign.percent);
    }
    let folder = campaign
        .out
        .clone()
        .unwrap_or_else(|| std::env::temp_dir().join(format!("klamm-chaos-{}", std::process::id())));
    flush_page_cache()?;
    let done = in_parallel(&runs, campaign.jobs, |run| execute(&klamm, run, &folder, campaign))?;
    eprint!("\n{}\n{}", by_run(&done), for_the_manual(&done));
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

/// Works on `jobs` runs at a time. The results have the order of `runs`.
fn in_parallel<'a>(
    runs: &'a [PlannedRun],
    jobs: u32,
    work: impl Fn(&'a PlannedRun) -> anyhow::Result<Done<'a>> + Sync,
) -> anyhow::Result<Vec<Done<'a>>> {
    let next = AtomicUsize::new(0);
    let job = || {
        let own = std::iter::from_fn(|| runs.get(next.fetch_add(1, Ordering::Relaxed)));
        own.map(&work).collect::<anyhow::Result<Vec<_>>>()
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs).map(|_| scope.spawn(job)).collect();
        let mut done: Vec<Done<'a>> = Vec::new();
        for thread in threads {
            done.extend(thread.join().map_err(|_| anyhow!("the thread of a run panicked"))??);
        }
        done.sort_by_key(|(run, _, _)| run.seed);
        Ok(done)
    })
}

fn execute<'a>(klamm: &Klamm, run: &'a PlannedRun, folder: &Path, campaign: &Campaign) -> anyhow::Result<Done<'a>> {
    // Beside other runs, a flush would save the unsynced data that their power cuts must lose.
    if campaign.jobs == 1 {
        flush_page_cache()?;
    }
    let (out, began) = (folder.join(&run.name), Instant::now());
    let mut outcome = klamm.verify(&arguments(run), &out)?;
    // A run that injected fewer faults than planned was interrupted, so it doesn't count as passed.
    outcome.passed &= outcome.faults() >= u64::from(run.faults);
    // Require committed transactions. `klamm verify` skips its transactional clients if the cluster refuses
    // transactions, but the campaign's clusters must support them.
    outcome.passed &= outcome.transactions() > 0;
    outcome.passed &= !run.share_group || outcome.accepted_in_share_group() > 0;
    outcome.passed &= !run.share_order || outcome.has_judged_order();
    if outcome.passed && campaign.out.is_none() {
        fs::remove_dir_all(&out)?;
    }
    Ok((run, outcome, began.elapsed().as_secs()))
}

/// Dirty pages of other programs, such as a compiler, could delay the nodes' syncs for more than 10 s. The nodes would
/// then treat their disks as stalled and take them offline.
fn flush_page_cache() -> anyhow::Result<()> {
    ensure!(Command::new("sync").status()?.success(), "sync failed");
    Ok(())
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
    if run.share_order {
        arguments.push("--share-order".to_owned());
    }
    if run.mirror {
        arguments.push("--mirror".to_owned());
    }
    if run.overlap {
        arguments.push("--overlap".to_owned());
    }
    arguments
}

fn by_run(done: &[Done<'_>]) -> String {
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

/// The table and the totals for `docs/reference/figures.md`.
fn for_the_manual(done: &[Done<'_>]) -> String {
    let mut table = times::head("run");
    for (run, outcome, _) in done {
        let verdict = if outcome.passed { "" } else { " FAILED" };
        table += &times::rows(&format!("`{}`{verdict}", run.name), outcome.each_fault());
    }
    let total = |count: fn(&Outcome) -> u64| thousands(done.iter().map(|(_, outcome, _)| count(outcome)).sum());
    format!(
        "{table}\n{} faults, {} acknowledged records, {} committed transactions, {} kills in open transactions\n",
        total(Outcome::faults),
        total(Outcome::acknowledged),
        total(Outcome::transactions),
        total(Outcome::kills_in_transactions),
    )
}
