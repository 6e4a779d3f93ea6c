//! Kafka's tools do what they report, and exit with 1 if a change has failed.

use std::fs;
use std::io::{self, Seek as _, Write as _};
use std::process::Command;

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, klamm_binary, wait_until};

const SECONDS: u64 = 60;

fn command(cluster: &Cluster, line: &str) -> Command {
    let mut command = Command::new(klamm_binary().unwrap());
    command.args(line.split(' '));
    command.args(["--bootstrap-server", &cluster.nodes()[0].address()]);
    command
}

/// Returns standard output.
#[track_caller]
fn run_with(cluster: &Cluster, line: &str, input: &str, code: i32) -> String {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(input.as_bytes()).unwrap();
    file.rewind().unwrap();
    let output = command(cluster, line).stdin(file).output().unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[track_caller]
fn run(cluster: &Cluster, line: &str, code: i32) -> String {
    run_with(cluster, line, "", code)
}

fn records(cluster: &Cluster, topic: &str) -> String {
    let read = "--from-beginning --max-messages 20 --formatter-property print.key=true";
    run(cluster, &format!("kafka-console-consumer --topic {topic} {read}"), 0)
}

#[test]
fn records_are_written_as_given_or_the_tool_fails() {
    let cluster = Cluster::start(1).unwrap();
    for topic in ["marked", "range", "one", "again", "other"] {
        cluster.create_topic(&TopicSpec::new(topic, 1, 1)).unwrap();
    }
    run_with(
        &cluster,
        "kafka-console-producer --topic marked",
        &"\u{feff}a\n".repeat(20),
        0,
    );
    assert_eq!(records(&cluster, "marked"), "null\t\u{feff}a\n".repeat(20));

    let perf = "kafka-producer-perf-test --num-records 20 --throughput -1 --record-size 5";
    let written = |topic: &str, options: &str| {
        run(
            &cluster,
            &format!("{perf} --topic {topic} --record-key-range 3 --key-distribution {options}"),
            0,
        );
        records(&cluster, topic)
    };
    let keys: String = written("range", "range").lines().map(|line| &line[..1]).collect();
    assert_eq!(keys, "01201201201201201201");
    let one = written("one", "random --random-seed 1");
    assert_eq!(one, written("again", "random --random-seed 1"));
    assert_ne!(one, written("other", "random --random-seed 2"));

    // A compacted topic refuses records without a key.
    run(
        &cluster,
        "kafka-topics --create --topic keyed --config cleanup.policy=compact",
        0,
    );
    run_with(&cluster, "kafka-console-producer --topic keyed", "a\n", 1);
    run(&cluster, &format!("{perf} --topic keyed"), 1);
    run(&cluster, "kafka-verifiable-producer --topic keyed --max-messages 1", 1);
}

#[test]
fn a_closed_output_stops_no_change() {
    let cluster = Cluster::start(1).unwrap();
    let (_, closed) = io::pipe().unwrap();
    // The tool prints a warning about this name before its request.
    let status = command(&cluster, "kafka-topics --create --topic a.b")
        .stdout(closed)
        .status();
    assert!(status.unwrap().success());
    assert_eq!(run(&cluster, "kafka-topics --list --topic a.b", 0), "a.b\n");
}

#[test]
fn a_cancelled_move_between_disks_stops_and_other_moves_keep_their_throttle() {
    let mut cluster = ClusterBuilder::new(1).start().unwrap();
    for topic in ["t", "u"] {
        cluster.create_topic(&TopicSpec::new(topic, 1, 1)).unwrap();
        run_with(
            &cluster,
            &format!("kafka-console-producer --topic {topic}"),
            &"a".repeat(100_000),
            0,
        );
    }
    let node = &cluster.nodes()[0];
    let (old, new, file) = (node.log_dir(), node.directory("second"), node.directory("plan.json"));
    node.set_property("log.dirs", &format!("{},{}", old.display(), new.display()))
        .unwrap();
    cluster.terminate(1).unwrap();
    cluster.restart(1).unwrap();
    cluster.nodes()[0].wait_until_ready(SECONDS).unwrap();
    let reassign = |topic: &str, options: &str| {
        let partition = serde_json::json!({"topic": topic, "partition": 0, "replicas": [1], "log_dirs": [new]});
        fs::write(&file, format!(r#"{{"version":1,"partitions":[{partition}]}}"#)).unwrap();
        let line = format!(
            "kafka-reassign-partitions --reassignment-json-file {} {options}",
            file.display()
        );
        run(&cluster, &line, 0)
    };
    let is_throttled = || run(&cluster, "kafka-configs --describe --broker 1", 0).contains("log.dirs.io.max");
    for topic in ["t", "u"] {
        reassign(topic, "--execute --replica-alter-log-dirs-throttle 1");
    }
    assert!(reassign("t", "--cancel").contains("log directory move for: t-0-1"));
    assert!(reassign("t", "--verify").contains("is not being moved"));
    assert!(reassign("u", "--verify").contains("still in progress") && is_throttled());
    reassign("u", "--cancel");
    assert!(!is_throttled());
    wait_until("the deletion of the copies", SECONDS, || {
        for entry in fs::read_dir(&new)? {
            let name = entry?.file_name().display().to_string();
            ensure!(!name.starts_with("t-0") && !name.starts_with("u-0"), "{name}");
        }
        Ok(Some(()))
    })
    .unwrap();
    assert!(old.join("t-0").is_dir() && old.join("u-0").is_dir());
}

#[test]
fn controllers_are_removed_added_and_unregistered() {
    let mut cluster = Cluster::start(3).unwrap();
    // Node 1 takes the requests.
    let id = if cluster.active_controller().unwrap() == 2 {
        3
    } else {
        2
    };
    let node = cluster.node(id).unwrap();
    let meta = fs::read_to_string(node.log_dir().join("meta.properties")).unwrap();
    let directory = meta
        .lines()
        .find_map(|line| line.strip_prefix("directory.id="))
        .unwrap();
    let remove = format!("kafka-metadata-quorum remove-controller -i {id} -d {directory}");
    let add = format!(
        "kafka-metadata-quorum add-controller --command-config {}",
        node.properties_path().display()
    );
    let unregister = format!("kafka-cluster unregister-controller --id {id}");
    let wait_for_role = |cluster: &Cluster, wanted: Option<&str>| {
        wait_until(&format!("the role {wanted:?}"), SECONDS, || {
            let quorum = cluster.klamm_json(&["quorum", "describe"])?;
            let mut controllers = quorum["replicas"].as_array().unwrap().iter();
            let found = controllers.find(|it| it["node"] == id && it["address"].is_string());
            ensure!(found.and_then(|it| it["role"].as_str()) == wanted, "{quorum}");
            Ok(Some(()))
        })
        .unwrap();
    };

    run(&cluster, &unregister, 1);
    run(&cluster, &format!("{remove} --unregister --dry-run"), 0);
    wait_for_role(&cluster, Some("voter"));
    assert_eq!(
        run(&cluster, &format!("{remove} --unregister"), 0),
        format!("Removed KRaft controller {id} with directory id {directory}\nUnregistered KRaft controller {id}\n")
    );
    assert!(run(&cluster, &add, 0).starts_with(&format!("Added controller {id} with directory id {directory} and")));
    wait_for_role(&cluster, Some("voter"));
    run(&cluster, &add, 1);

    run(&cluster, &remove, 0);
    wait_for_role(&cluster, Some("observer"));
    cluster.kill9(id).unwrap();
    run(&cluster, &unregister, 0);
    wait_for_role(&cluster, None);
    run(&cluster, &remove, 1);
}
