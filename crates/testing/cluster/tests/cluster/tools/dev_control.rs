//! Tests of `klamm dev --ephemeral --control`, on which the packages for test suites are built.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpStream;
use std::process::{Child, ChildStdout, Command, Stdio};

use cluster::{Visitor, can_break_disks, klamm_binary, wait_until};
use tempfile::{NamedTempFile, TempDir};

type Answer = BTreeMap<String, String>;

struct Dev {
    process: Child,
    output: BufReader<ChildStdout>,
    greeting: Answer,
    temporary: TempDir,
}

impl Dev {
    fn start(options: &[&str]) -> Self {
        Self::start_by(&mut Command::new(klamm_binary().unwrap()), options)
    }

    fn start_by(command: &mut Command, options: &[&str]) -> Self {
        let temporary = TempDir::new().unwrap();
        command
            .args(["dev", "--ephemeral", "--free-ports", "--control"])
            .args(options);
        command.env("TMPDIR", temporary.path());
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut output = BufReader::new(process.stdout.take().unwrap());
        let greeting = read_answer(&mut output);
        Self {
            process,
            output,
            greeting,
            temporary,
        }
    }

    fn ask(&mut self, command: &str) -> Answer {
        writeln!(self.process.stdin.as_ref().unwrap(), "{command}").unwrap();
        read_answer(&mut self.output)
    }

    fn run(&mut self, commands: &str) {
        for command in commands.split(", ") {
            assert_eq!(self.ask(command), Answer::new(), "{command}");
        }
    }

    fn klamm(&self, line: &str) -> String {
        let mut command = Command::new(klamm_binary().unwrap());
        command
            .args(line.split(' '))
            .args(["--timeout=60s", "-b", &self.greeting["bootstrap.servers"]]);
        let done = command.output().unwrap();
        assert!(done.status.success(), "{done:?}");
        String::from_utf8(done.stdout).unwrap()
    }

    fn stop(mut self) {
        // `wait` closes the input.
        assert!(self.process.wait().unwrap().success());
        assert_eq!(fs::read_dir(&self.temporary).unwrap().count(), 0);
    }
}

fn read_answer(output: &mut BufReader<ChildStdout>) -> Answer {
    let mut answer = Answer::new();
    loop {
        let line = output.lines().next().expect("klamm dev has ended").unwrap();
        let Some((key, value)) = line.split_once('=') else {
            return answer;
        };
        answer.entry(key.to_owned()).or_default().push_str(value);
    }
}

#[test]
fn a_record_survives_each_fault() {
    let mut dev = Dev::start(&[]);
    dev.run("create orders 1");
    dev.klamm("produce orders first");
    for (fault, repair) in [("kill", "restart"), ("pause", "resume")] {
        let leader = dev.ask("leader orders 0")["leader"].clone();
        dev.run(&format!("{fault} {leader}"));
        assert_ne!(dev.ask("leader orders 0")["leader"], leader);
        dev.run(&format!("{repair} {leader}"));
    }
    dev.run("kill 1, kill 2, kill 3, restart 3, restart 2, restart 1");
    assert_eq!(dev.klamm("consume orders --from-beginning -n 1"), "first\n");

    dev.run("pause 1");
    let mut registry = Visitor::of(dev.greeting["schema.registry.url"].trim_start_matches("http://"));
    wait_until("the registry to answer", 60, || Ok(registry.get("/schemas/types").ok())).unwrap();
    dev.stop();
}

#[test]
fn a_wrong_command_gets_its_reason() {
    let mut dev = Dev::start(&["--nodes=1"]);
    dev.run("create orders 1 cleanup.policy=compact preallocate=true");
    let described = dev.klamm("config describe topic orders");
    for said in ["cleanup.policy  compact", "topic orders, preallocate: it has no effect"] {
        assert!(described.contains(said), "{described}");
    }
    for (command, reason) in [
        ("", "The commands are"),
        ("kill one", "isn't a number"),
        ("kill 2", "no node 2"),
        ("create orders 1", "exists"),
        ("create others 1 compact", "KEY=VALUE"),
        ("create others 1 retention=1", "configuration.md"),
        ("leader others 0", "others"),
        ("leader orders 1", "no partition 1"),
    ] {
        let answer = dev.ask(command);
        assert!(answer["error"].contains(reason), "{command}: {answer:?}");
    }
    dev.run("kill 1");
    assert!(dev.ask("resume 1")["error"].contains("isn't running"));
    assert!(dev.ask("leader orders 0")["error"].contains("no quorum"));
    dev.stop();
}

#[test]
fn running_and_paused_nodes_end_with_a_killed_supervisor() {
    let mut dev = Dev::start(&["--nodes=2"]);
    dev.run("pause 1");
    dev.process.kill().unwrap();
    dev.process.wait().unwrap();
    for server in dev.greeting["bootstrap.servers"].split(',') {
        wait_until("the node to end", 60, || Ok(TcpStream::connect(server).err())).unwrap();
    }
}

#[test]
fn only_data_that_outlives_the_cluster_is_synced() {
    if !can_break_disks("only_data_that_outlives_the_cluster_is_synced") {
        return;
    }
    let has_syncs = |setting: &str| {
        let trace = NamedTempFile::new().unwrap();
        let mut strace = Command::new("strace");
        strace
            .args(["-f", "--seccomp-bpf", "-e", "trace=/sync", "-o"])
            .arg(trace.path());
        let mut dev = Dev::start_by(
            strace.arg(klamm_binary().unwrap()),
            &["--nodes=1", "--override", setting],
        );
        dev.run("create orders 1");
        dev.klamm("produce orders first");
        dev.stop();
        fs::read_to_string(&trace).unwrap().contains("sync")
    };
    assert!(!has_syncs("log.flush.interval.messages=1"));
    let kept = TempDir::new().unwrap();
    assert!(has_syncs(&format!("log.dirs={}", kept.path().display())));
}
