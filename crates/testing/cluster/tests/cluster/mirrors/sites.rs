//! Small clusters, and the commands that a test runs on them.

use std::fs::{self, File};
use std::io::Write as _;
use std::process::{Child, Command, Stdio};

use cluster::{Cluster, ClusterBuilder, klamm_binary, wait_until};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::NamedTempFile;

/// Parts of the passwords and keys in these tests. No output and no log may have them (MIR-11).
pub(super) const SECRETS: [&str; 4] = ["sesame", "store-secret", "key-secret", "PRIVATE KEY"];
pub(super) const STOP: &str = "mirror stop old --quiet-for 100ms";

pub(crate) struct Site(pub(crate) Cluster);

/// A command that runs. It is killed when this is dropped.
pub(crate) struct Running {
    line: String,
    process: Child,
    output: NamedTempFile,
}

pub(crate) fn nodes(count: usize) -> ClusterBuilder {
    ClusterBuilder::new(count)
        .property("offsets.topic.num.partitions", "1")
        .property("transaction.state.log.num.partitions", "1")
        .property("log.retention.check.interval.ms", "100")
        // Retention then deletes the tests' records at once, wherever it applies.
        .property("log.message.timestamp.type", "CreateTime")
        .property("log.initial.task.delay.ms", "0")
        .property("log.cleaner.backoff.ms", "50")
}

/// Nodes with ACLs, on which a client without a login is a super user.
pub(crate) fn nodes_with_acls(count: usize) -> ClusterBuilder {
    nodes(count)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS")
}

/// A source with the topic `orders` of two partitions, and a cluster with the mirror `old` of it, not started yet.
pub(super) fn two_sites(builder: &ClusterBuilder) -> (Site, Site) {
    let [old, new] = [(); 2].map(|()| Site(builder.start().unwrap()));
    old.run("topic create orders --partitions 2 --config retention.ms=-1");
    new.run(&create("old", &old.0.bootstrap()));
    (old, new)
}

/// The command that creates a mirror.
pub(super) fn create(name: &str, from: &str) -> String {
    format!("mirror create {name} --from {from} --set mirror.metadata.refresh.interval.ms=200ms")
}

impl Site {
    pub(crate) fn spawn(&self, line: &str) -> Running {
        let output = NamedTempFile::new().unwrap();
        let file = File::create(&output).unwrap();
        let mut command = Command::new(klamm_binary().unwrap());
        command.args(line.split(' ')).env("KLAMM_BOOTSTRAP", self.0.bootstrap());
        let process = command
            .stdin(Stdio::piped())
            .stdout(file.try_clone().unwrap())
            .stderr(file)
            .spawn()
            .unwrap();
        Running {
            line: line.to_owned(),
            process,
            output,
        }
    }

    #[track_caller]
    pub(crate) fn run(&self, line: &str) -> String {
        self.says(line, "")
    }

    #[track_caller]
    pub(crate) fn says(&self, line: &str, text: &str) -> String {
        self.spawn(line).end(0, text)
    }

    #[track_caller]
    pub(crate) fn refuses(&self, line: &str, text: &str) -> String {
        self.spawn(line).end(1, text)
    }

    /// Repeats a command until its output has `text`.
    #[track_caller]
    pub(crate) fn comes_to_say(&self, line: &str, text: &str) {
        wait_until(text, 30, || {
            let (_, output) = self.spawn(line).finish();
            anyhow::ensure!(output.contains(text), output);
            Ok(Some(()))
        })
        .unwrap();
    }

    /// Waits until the mirror `old` lacks nothing.
    #[track_caller]
    pub(super) fn catch_up(&self) {
        self.comes_to_say("mirror check old", "Nothing is missing");
    }

    /// The description of the mirror `old`.
    pub(super) fn status(&self) -> Value {
        self.0.klamm_json(&["mirror", "describe", "old"]).unwrap()[0].take()
    }
}

impl Running {
    pub(crate) fn input(mut self, text: &str) -> Self {
        self.process.stdin.take().unwrap().write_all(text.as_bytes()).unwrap();
        self
    }

    #[track_caller]
    pub(super) fn wait_for(&self, text: &str) {
        let seen = wait_until(text, 30, || Ok(self.text().contains(text).then_some(())));
        assert!(seen.is_ok(), "no `{text}` in: {}", self.text());
    }

    pub(super) fn interrupt(self) -> Self {
        kill_process(Pid::from_child(&self.process), Signal::INT).unwrap();
        self
    }

    /// Checks the exit code, and that the output has `text`. Returns the output.
    #[track_caller]
    pub(crate) fn end(mut self, code: i32, text: &str) -> String {
        let (exited, output) = self.finish();
        eprintln!("$ klamm {}\n{output}", self.line);
        assert_eq!(exited, Some(code));
        assert!(output.contains(text), "the output lacks `{text}`");
        output
    }

    /// The output, whatever the exit code.
    pub(crate) fn output(mut self) -> String {
        self.finish().1
    }

    fn finish(&mut self) -> (Option<i32>, String) {
        drop(self.process.stdin.take());
        let (status, text) = (
            wait_until("the command's end", 60, || Ok(self.process.try_wait()?)),
            self.text(),
        );
        assert!(!SECRETS.iter().any(|secret| text.contains(secret)), "{text}");
        (status.ok().and_then(|status| status.code()), text)
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.output).unwrap()).into_owned()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
