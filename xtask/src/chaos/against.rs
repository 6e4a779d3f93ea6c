//! Runs the same test against Apache Kafka and Klamm, with the same seed. `tests/chaos/kafka.sh` starts and stops
//! Kafka's nodes.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail, ensure};

use super::times;
use super::verify_run::{Klamm, Outcome};
use crate::columns::{columns, thousands};
use crate::klamm_binary::Profile;

/// The kinds of faults that can be injected through shell commands, and so also into Apache Kafka.
const KINDS: &str = "kill,stop,pause";
const SEED: u64 = 7;

/// Compares both systems. `out` is the folder for the files of both runs.
pub(crate) fn against_kafka(root: &Path, faults: u32, out: Option<PathBuf>) -> anyhow::Result<()> {
    let klamm = Klamm::find(root, Profile::Release)?;
    let folder = out.unwrap_or_else(|| std::env::temp_dir().join(format!("klamm-chaos-{}", std::process::id())));
    let load = |cluster: &str| -> Vec<String> {
        let line = format!(
            "--chaos {KINDS} --every 5s --rate 1000 --whole-within 3m {cluster} \
             --faults {faults} --seed {SEED}"
        );
        line.split(' ').map(str::to_owned).collect()
    };
    let nodes = KafkaNodes::start(root, &folder.join("kafka-nodes"))?;
    let mut arguments = load(&format!("--bootstrap-server {}", nodes.bootstrap));
    for action in ["kill", "stop", "start", "pause", "resume"] {
        arguments.extend([format!("--{action}-command"), nodes.command(action)]);
    }
    let kafka = klamm.verify(&arguments, &folder.join("kafka"));
    drop(nodes);
    let kafka = kafka?;
    let own = klamm.verify(&load("--nodes 3"), &folder.join("klamm"))?;
    eprint!("\n{}", compared(&kafka, &own));
    eprintln!("files: {}", folder.display());
    if own.passed {
        return Ok(());
    }
    bail!("the chaos test of Klamm failed")
}

fn compared(kafka: &Outcome, own: &Outcome) -> String {
    let systems = [("Apache Kafka", kafka), ("Klamm", own)];
    let mut table = times::head("fault");
    for kind in KINDS.split(',') {
        for (name, outcome) in systems {
            let faults = outcome.each_fault().filter(|fault| fault["kinds"][0] == kind);
            table += &times::rows(&format!("`{kind}`, {name}"), faults);
        }
    }
    let rows = systems.map(|(name, outcome)| {
        vec![
            name.to_owned(),
            thousands(outcome.acknowledged()),
            thousands(outcome.transactions()),
            outcome.verdict().to_owned(),
        ]
    });
    format!(
        "{table}\n{}",
        columns(&["", "acknowledged", "transactions", "verdict"], &rows)
    )
}

/// Three nodes of Apache Kafka. They are stopped when this is dropped.
struct KafkaNodes {
    script: PathBuf,
    folder: PathBuf,
    bootstrap: String,
}

impl KafkaNodes {
    fn start(root: &Path, folder: &Path) -> anyhow::Result<Self> {
        let mut nodes = Self {
            script: root.join("tests/chaos/kafka.sh"),
            folder: folder.to_owned(),
            bootstrap: String::new(),
        };
        let output = Command::new("bash")
            .args([&nodes.script, &nodes.folder])
            .arg("up")
            .stderr(Stdio::inherit())
            .output()
            .context("can't start bash")?;
        ensure!(
            output.status.success(),
            "Apache Kafka didn't start: it needs a JDK and Maven"
        );
        nodes.bootstrap = String::from_utf8(output.stdout)?.trim().to_owned();
        Ok(nodes)
    }

    fn command(&self, action: &str) -> String {
        format!(
            "bash '{}' '{}' {action} {{node}}",
            self.script.display(),
            self.folder.display()
        )
    }
}

impl Drop for KafkaNodes {
    fn drop(&mut self) {
        // The exit status is ignored, because the script itself prints any node that it couldn't stop.
        let _ = Command::new("bash")
            .args([&self.script, &self.folder])
            .arg("down")
            .status();
    }
}
