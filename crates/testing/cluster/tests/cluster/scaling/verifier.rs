//! `klamm verify` beside a test, and the latencies in its history.

use std::collections::HashMap;
use std::fs;
use std::ops::Range;
use std::process::Command;
use std::time::{Duration, Instant};

use cluster::{Cluster, klamm_binary, wait_until};
use history::{Entry, Event, Records};
use processes::ServerProcess;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rustix::process::Signal;
use tempfile::TempDir;

use super::spread::SECONDS;
use crate::TOPIC;

const HISTORY: &str = "out/history.jsonl.gz";

/// A run of `klamm verify` that lasts until [`Self::finish`].
pub(super) struct Verifier {
    process: ServerProcess,
    folder: TempDir,
    observer: BaseConsumer,
    /// When the history appeared. Its times count from about then.
    began: Instant,
}

impl Verifier {
    pub(super) fn start(cluster: &Cluster, options: &str) -> Self {
        let (folder, address) = (tempfile::tempdir().unwrap(), cluster.nodes()[0].address());
        let arguments = format!("verify -b {address} --topic {TOPIC} --duration 1h --out out {options}");
        let mut command = Command::new(klamm_binary().unwrap());
        command.args(arguments.split(' ')).current_dir(&folder);
        let mut process = ServerProcess::new("klamm verify".to_owned());
        process.start(&mut command, &folder.path().join("log")).unwrap();
        let history = folder.path().join(HISTORY);
        let began = wait_until("the history", SECONDS, || Ok(history.exists().then(Instant::now))).unwrap();
        Self {
            process,
            folder,
            observer: cluster.client().set("bootstrap.servers", address).create().unwrap(),
            began,
        }
    }

    /// Runs `work`, and returns its span in the history.
    pub(super) fn span(&self, work: impl FnOnce()) -> Range<Duration> {
        let start = self.began.elapsed();
        work();
        start..self.began.elapsed()
    }

    /// Waits until the first partition has committed `more` records.
    pub(super) fn wait_for_records(&self, more: i64) {
        let mut first = None;
        wait_until("records of klamm verify", SECONDS, || {
            let (_, end) = self.observer.fetch_watermarks(TOPIC, 0, Duration::from_secs(1))?;
            Ok((end >= *first.get_or_insert(end) + more).then_some(()))
        })
        .unwrap_or_else(|error| panic!("{error}\n{}", self.read("log")));
    }

    /// Ends the run. It must pass with every send acknowledged. Returns the number of records.
    pub(super) fn finish(&mut self) -> u64 {
        self.process.signal(Signal::TERM).unwrap();
        let status = wait_until("the end of klamm verify", SECONDS, || self.process.exited());
        assert!(status.is_ok_and(|it| it.success()), "{}", self.read("log"));
        let summary: serde_json::Value = serde_json::from_str(&self.read("out/summary.json")).unwrap();
        let totals = &summary["totals"];
        assert_eq!(summary["passed"], true, "{summary}");
        assert_eq!(totals["acked"], totals["sent"], "{totals}");
        assert_eq!(totals["acked"], totals["in_the_log"], "{totals}");
        totals["acked"].as_u64().unwrap()
    }

    /// For each record of a finished run: when it was sent, and how long its acknowledgement took.
    pub(super) fn latencies(&self) -> Vec<(Duration, Duration)> {
        let history = self.folder.path().join(HISTORY);
        let lines = Command::new("gzip").arg("-dc").arg(history).output().unwrap().stdout;
        let keys = |it: Records| (0..u64::from(it.count)).map(move |at| (it.producer, it.partition, it.sequence + at));
        let (mut sent, mut latencies) = (HashMap::new(), Vec::new());
        for line in String::from_utf8(lines).unwrap().lines() {
            let Entry { us, event } = serde_json::from_str(line).unwrap();
            let now = Duration::from_micros(us);
            match event {
                Event::Sent(records) => sent.extend(keys(records).map(|key| (key, now))),
                Event::Acked { records, .. } => {
                    let times = keys(records).map(|key| sent.remove(&key).unwrap());
                    latencies.extend(times.map(|at| (at, now.saturating_sub(at))));
                }
                _ => {}
            }
        }
        latencies
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.folder.path().join(file)).unwrap()
    }
}
