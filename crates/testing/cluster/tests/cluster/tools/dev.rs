//! Tests of `klamm dev`, both as a new user runs it and as a test suite runs it.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use cluster::{Visitor, klamm_binary, wait_until};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};

/// Waits for the `count`th line of `output` that has this text, and returns the rest of that line.
fn printed(output: &Path, text: &str, count: usize) -> String {
    let found = wait_until(text, 90, || {
        let all = fs::read_to_string(output)?;
        let lines = all.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        let rest = lines.filter_map(|line| line.split_once(text)).nth(count - 1);
        Ok(rest.map(|(_, rest)| rest.trim().to_owned()))
    });
    found.unwrap_or_else(|error| panic!("{error}: {}", fs::read_to_string(output).unwrap()))
}

fn pid(text: &str) -> Pid {
    Pid::from_raw(text.parse().unwrap()).unwrap()
}

#[test]
fn killed_nodes_are_started_again_and_a_closed_input_stops_all() {
    let output = tempfile::NamedTempFile::new().unwrap();
    let appended = || File::options().append(true).open(&output).unwrap();
    let printed = |text, count| printed(output.path(), text, count);
    let mut dev = Command::new(klamm_binary().unwrap())
        .args(["dev", "--ephemeral", "--free-ports", "--stop-with-stdin"])
        .stdin(Stdio::piped())
        .stdout(appended())
        .stderr(appended())
        .spawn()
        .unwrap();
    let bootstrap = printed("bootstrap servers", 1);
    let klamm = |arguments: &str| {
        let mut command = Command::new(klamm_binary().unwrap());
        let done = command
            .args(arguments.split(' '))
            .args(["-b", &bootstrap])
            .output()
            .unwrap();
        assert!(done.status.success(), "{done:?}");
        String::from_utf8(done.stdout).unwrap()
    };
    klamm("topic create orders --partitions 1");
    klamm("produce orders first");
    if std::net::TcpListener::bind("[::1]:0").is_ok() {
        let list = ["topic", "list", "-b", &bootstrap.replace("127.0.0.1", "[::1]")];
        let done = Command::new(klamm_binary().unwrap()).args(list).output().unwrap();
        assert!(done.status.success(), "{done:?}");
    }
    let mut registry = Visitor::of(&printed("schema registry    http://", 1));
    let lists_subjects = || Ok(registry.get("/subjects").ok().filter(|reply| reply.body == "[]"));

    let mut pids: Vec<Pid> = printed("process ids", 1).split(' ').map(pid).collect();
    kill_process(pids[0], Signal::KILL).unwrap();
    printed("writes stalled for", 1);
    wait_until("the registry to answer", 60, lists_subjects).unwrap();
    let mut visitor = Visitor::of(&printed("console            http://", 1));
    let shown = || Ok(visitor.get("/topics")?.body.contains("name=orders").then_some(()));
    wait_until("the console to show the topic", 60, shown).unwrap();
    pids[0] = pid(&printed("node 1 is ready again, with process id", 1));
    klamm("produce orders second");

    for pid in pids {
        kill_process(pid, Signal::KILL).unwrap();
    }
    let pids = [2, 3, 4].map(|count| pid(&printed("is ready again, with process id", count)));
    assert_eq!(klamm("consume orders --from-beginning -n 2"), "first\nsecond\n");

    // `wait` closes the process's stdin, which makes `klamm dev` stop.
    assert!(dev.wait().unwrap().success());
    assert!(pids.iter().all(|pid| test_kill_process(*pid).is_err()));
}

#[test]
fn a_wrong_setting_is_named_although_the_log_is_deleted() {
    let arguments = "dev --ephemeral --free-ports --nodes 1 --override num.partitions=many";
    let done = Command::new(klamm_binary().unwrap())
        .args(arguments.split(' '))
        .output()
        .unwrap();
    let error = String::from_utf8(done.stderr).unwrap();
    assert!(!done.status.success());
    assert!(
        error.contains("num.partitions") && !error.contains("node1.log"),
        "{error}"
    );
}

#[test]
fn a_misspelt_key_and_a_restore_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let run = |line: &str, said: &str| {
        let output = tempfile::NamedTempFile::new().unwrap();
        let appended = || File::options().append(true).open(&output).unwrap();
        let mut dev = Command::new(klamm_binary().unwrap())
            .args("dev --ephemeral --free-ports --stop-with-stdin --quiet --nodes 1 --bucket".split(' '))
            .arg(folder.path())
            .arg("--override=num.partition=3")
            .stdin(Stdio::piped())
            .stdout(appended())
            .stderr(appended())
            .spawn()
            .unwrap();
        let bootstrap = printed(output.path(), "bootstrap.servers=", 1);
        printed(output.path(), said, 1);
        let mut command = Command::new(klamm_binary().unwrap());
        let done = command
            .args(line.split(' '))
            .args(["--timeout=60s", "-b", &bootstrap])
            .output()
            .unwrap();
        assert!(dev.wait().unwrap().success() && done.status.success(), "{done:?}");
    };
    run("bucket point", "did you mean num.partitions?");
    run("topic list", "restored to 2");
}

#[test]
fn an_input_that_is_closed_during_the_start_is_named() {
    // The node waits for a restore point, and so never becomes ready.
    let folder = tempfile::tempdir().unwrap();
    let done = Command::new(klamm_binary().unwrap())
        .args("dev --ephemeral --free-ports --stop-with-stdin --nodes 1 --bucket".split(' '))
        .arg(folder.path())
        .arg("--override=klamm.bucket.restore=latest,strict")
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(
        String::from_utf8_lossy(&done.stderr).contains("standard input was closed"),
        "{done:?}"
    );
}

#[test]
fn a_cluster_starts_again_after_a_power_cut_has_emptied_its_unsynced_files() {
    let data = tempfile::tempdir().unwrap();
    let dev = |nodes: &str| {
        let mut command = Command::new(klamm_binary().unwrap());
        command.args("dev --free-ports --stop-with-stdin --quiet --secure --nodes".split(' '));
        command.args([nodes, "--data"]).arg(data.path());
        command
    };
    let run = |line: &str| {
        let output = tempfile::NamedTempFile::new().unwrap();
        let appended = || File::options().append(true).open(&output).unwrap();
        let mut dev = dev("3")
            .stdin(Stdio::piped())
            .stdout(appended())
            .stderr(appended())
            .spawn()
            .unwrap();
        let bootstrap = printed(output.path(), "bootstrap.servers=", 1);
        let done = Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args(["--timeout=60s", "-b", &bootstrap, "--command-config"])
            .arg(data.path().join("security/client.properties"))
            .output()
            .unwrap();
        assert!(dev.wait().unwrap().success() && done.status.success(), "{done:?}");
        String::from_utf8(done.stdout).unwrap()
    };
    let refusal = |nodes| String::from_utf8(dev(nodes).stdin(Stdio::null()).output().unwrap().stderr).unwrap();
    let empty = |name| fs::write(data.path().join(name), "").unwrap();
    run("topic create orders --partitions 1");

    for name in ["ports.json", "node1.properties", "security/ca.pem", "security/node.pem"] {
        empty(name);
    }
    assert!(refusal("1").contains("start it with --nodes 3"));
    assert!(run("topic list").contains("orders"));

    empty("security/admin.password");
    assert!(refusal("3").contains("admin.password is empty"));
}
