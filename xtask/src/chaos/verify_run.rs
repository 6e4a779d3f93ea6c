//! A run of `klamm verify`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, ensure};
use serde_json::Value;

use crate::klamm_binary::{Profile, klamm_binary};

/// The file for the standard output of a run.
const REPORT: &str = "verify.txt";

/// The `klamm` binary.
#[derive(Debug, Clone)]
pub(super) struct Klamm {
    program: PathBuf,
}

impl Klamm {
    /// Uses the binary in `KLAMM_BIN`, or builds the one of this workspace.
    pub(super) fn find(root: &Path, profile: Profile) -> anyhow::Result<Self> {
        Ok(Self {
            program: klamm_binary(root, profile)?,
        })
    }

    /// Lists all kinds of faults by name. If this machine doesn't support a kind, the name comes with the reason.
    pub(super) fn faults(&self) -> anyhow::Result<Vec<(String, Option<String>)>> {
        let output = Command::new(&self.program)
            .args(["verify", "--list-faults", "--output", "json"])
            .stderr(Stdio::inherit())
            .output()
            .with_context(|| format!("{} can't be started", self.program.display()))?;
        ensure!(output.status.success(), "klamm verify --list-faults: {}", output.status);
        let listed: Value = serde_json::from_slice(&output.stdout)?;
        let faults = listed
            .as_array()
            .context("the output of --list-faults isn't a JSON array")?;
        faults
            .iter()
            .map(|fault| {
                let name = fault["fault"].as_str().context("a fault has no name")?;
                Ok((name.to_owned(), fault["lacking"].as_str().map(str::to_owned)))
            })
            .collect()
    }

    /// Runs `klamm verify` and writes its files to `out`. The command line and the progress are printed to standard
    /// error.
    pub(super) fn verify(&self, arguments: &[String], out: &Path) -> anyhow::Result<Outcome> {
        if out.exists() {
            fs::remove_dir_all(out).with_context(|| format!("can't remove {}", out.display()))?;
        }
        fs::create_dir_all(out)?;
        eprintln!("klamm verify {}", arguments.join(" "));
        let said = fs::File::create(out.join(REPORT))?;
        let status = Command::new(&self.program)
            .arg("verify")
            .args(arguments)
            .arg("--out")
            .arg(out)
            .stdin(Stdio::null())
            .stdout(said)
            .status()
            .with_context(|| format!("{} can't be started", self.program.display()))?;
        if !status.success() {
            // Print the report, so that the CI log shows the violation. The run's files are deleted together with the
            // CI machine.
            eprint!("{}", fs::read_to_string(out.join(REPORT)).unwrap_or_default());
        }
        // An aborted run has no summary.
        let summary = fs::read(out.join("summary.json"))
            .ok()
            .and_then(|text| serde_json::from_slice(&text).ok())
            .unwrap_or(Value::Null);
        Ok(Outcome {
            passed: status.success() && summary["passed"] == Value::Bool(true),
            summary,
        })
    }
}

/// The result of a run.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) passed: bool,
    pub(super) summary: Value,
}

impl Outcome {
    /// The verdict in one word.
    pub(super) fn verdict(&self) -> &'static str {
        match (&self.summary, self.passed) {
            (_, true) => "PASSED",
            (Value::Null, false) => "BROKE OFF",
            (_, false) => "FAILED",
        }
    }

    /// The number of faults.
    pub(super) fn faults(&self) -> u64 {
        self.each_fault().count() as u64
    }

    pub(super) fn acknowledged(&self) -> u64 {
        self.summary["totals"]["acked"].as_u64().unwrap_or(0)
    }

    /// The number of committed transactions.
    pub(super) fn transactions(&self) -> u64 {
        self.transaction_total("committed")
    }

    /// The number of records that the members of the share group have accepted.
    pub(super) fn accepted_in_share_group(&self) -> u64 {
        self.summary["totals"]["queue"]["accepted"].as_u64().unwrap_or(0)
    }

    /// Whether the run had cases of ORD-1, and of ORD-2 at a change of leader.
    pub(super) fn has_judged_order(&self) -> bool {
        let order = &self.summary["totals"]["queue"]["order"];
        order["successors"].as_u64() > Some(0) && order["locks_across_leaders"].as_u64() > Some(0)
    }

    /// The kills of nodes and clients while a transaction was open.
    pub(super) fn kills_in_transactions(&self) -> u64 {
        self.transaction_total("node_kills") + self.transaction_total("client_kills")
    }

    fn transaction_total(&self, name: &str) -> u64 {
        self.summary["totals"]["transactions"][name].as_u64().unwrap_or(0)
    }

    /// The results for each fault.
    pub(super) fn each_fault(&self) -> impl Iterator<Item = &Value> {
        self.summary["faults"].as_array().into_iter().flatten()
    }
}
