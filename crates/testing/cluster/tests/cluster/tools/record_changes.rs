//! Tombstones reach their keys, copies keep their bytes, and topics are emptied.

use std::collections::BTreeSet;

use cluster::{Cluster, ClusterBuilder, ConsoleProcess, TopicSpec, wait_until};
use serde_json::{Value, json};

/// The command's output, or its error.
fn run(cluster: &Cluster, line: &str) -> Result<String, String> {
    let output = cluster
        .klamm(&Vec::from_iter(line.split(' ').chain(["--timeout=60s"])))
        .unwrap();
    let [printed, error] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    if output.status.success() {
        Ok(printed)
    } else {
        Err(error)
    }
}

fn records(cluster: &Cluster, topic: &str) -> Vec<Value> {
    let printed = run(cluster, &format!("consume {topic} --from-beginning -e -o json")).unwrap();
    printed.lines().map(|line| line.parse().unwrap()).collect()
}

#[test]
fn a_tombstone_goes_to_each_partition_with_its_key() {
    let cluster = ClusterBuilder::new(1).start().unwrap();
    cluster
        .create_topic(&TopicSpec::new("t", 3, 1).config("cleanup.policy", "compact"))
        .unwrap();
    for line in [
        "-k : -X partitioner=consistent c1:v c2:v c3:v c7:v",
        "-k : -X partitioner=fnv1a c4:v c5:v c6:v",
        "-k : -p 1 -z zstd c1:v c7:v",
        "--tombstone c1 c2 c4 c5",
        "-k : -Z c3: c6:",
    ] {
        run(&cluster, &format!("produce t {line}")).unwrap();
    }
    let console = ConsoleProcess::start(&cluster.bootstrap(), &["--write"]).unwrap();
    let (mut visitor, path) = (console.visitor(), "/topics?do=produce&topic=t");
    let fields = [("key", "c7"), ("tombstone", "1")];
    // The search for the key has a time limit, which a busy machine may reach. `seen` then prevents the change.
    wait_until("the tombstones of a complete search", 60, || {
        let preview = visitor.post(path, &fields)?;
        anyhow::ensure!(
            ["to partitions 0, 1.", "found in partitions 0, 1."]
                .iter()
                .all(|text| preview.body.contains(text)),
            "{preview:?}"
        );
        let applied = visitor.confirm(path, &fields, &preview)?;
        Ok((applied.status == 303).then_some(()))
    })
    .unwrap();

    let all = records(&cluster, "t");
    let [values, tombstones] = [false, true].map(|is_null| {
        let records = all.iter().filter(|record| record["value"].is_null() == is_null);
        BTreeSet::from_iter(records.map(|record| format!("{} in {}", record["key"], record["partition"])))
    });
    assert_eq!(tombstones, values);
}

#[test]
fn a_writer_that_cannot_read_must_say_where_its_tombstone_goes() {
    let cluster = ClusterBuilder::new(1)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("allow.everyone.if.no.acl.found", "true")
        .start()
        .unwrap();
    let topic = TopicSpec::new("t", 3, 1).config("cleanup.policy", "compact");
    cluster.create_topic(&topic).unwrap();
    run(&cluster, "acl allow ANONYMOUS write --topic t").unwrap();
    run(&cluster, "produce t -k : -X partitioner=consistent_random c7:v").unwrap();
    let refusal = run(&cluster, "produce t --tombstone c7").unwrap_err();
    assert!(refusal.contains("could miss its key"), "{refusal}");
    run(&cluster, "produce t -X partitioner=consistent_random --tombstone c7").unwrap();
    run(&cluster, "produce t -k : -Z c1:v c1:").unwrap();
    run(&cluster, "acl allow ANONYMOUS read --topic t").unwrap();
    let all = records(&cluster, "t");
    let places = BTreeSet::from_iter(all.iter().map(|it| format!("{} in {}", it["key"], it["partition"])));
    assert_eq!((all.len(), places.len()), (4, 2), "{all:?}");
}

#[test]
fn a_dead_letter_is_sent_again_and_its_topic_is_emptied() {
    let cluster = ClusterBuilder::new(1).start().unwrap();
    cluster.create_topic(&TopicSpec::new("dead", 2, 1)).unwrap();
    cluster
        .create_topic(&TopicSpec::new("orders", 2, 1).config("cleanup.policy", "compact"))
        .unwrap();
    let headers =
        json!([{"name": "h", "value": null}, {"name": "h", "value": "a\r\n"}, {"name": "i", "valueHex": "80"}]);
    let letter = json!({"keyHex": "ff00", "valueHex": "800d0a", "headers": headers});
    run(&cluster, &format!("produce dead -p 1 -z lz4 -i json {letter}")).unwrap();

    let console = ConsoleProcess::start(&cluster.bootstrap(), &["--write"]).unwrap();
    let (mut visitor, path) = (console.visitor(), "/topics?do=send-again&topic=dead&source=1-0");
    let mut send = |target: &str| visitor.change(path, &[("target", target)]).unwrap();
    assert!(send("ordres").body.contains("There is no topic ordres"));
    assert_eq!(send("orders").status, 303);
    assert!(send("dead").header("location").unwrap().ends_with("record=1-1"));
    let copies = records(&cluster, "orders");
    assert_eq!(copies.len(), 1);
    for field in ["keyHex", "valueHex", "headers"] {
        assert_eq!(copies[0][field], letter[field]);
    }

    for (line, reason) in [
        ("orders -y", "compact,delete"),
        ("dead -p 2 -y", "no partition 2"),
        ("dead", "add --yes"),
    ] {
        let error = run(&cluster, &format!("topic empty {line}")).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
    let emptied: Value = run(&cluster, "topic empty dead -y -o json").unwrap().parse().unwrap();
    assert_eq!(
        emptied,
        json!([{"partition": 0, "startOffset": 0}, {"partition": 1, "startOffset": 2}])
    );
    assert!(send("orders").body.contains("This record has been deleted"));
}

#[test]
fn a_file_becomes_one_record() {
    let cluster = ClusterBuilder::new(1).start().unwrap();
    cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, b"\xff\xfe\r\n\0\n").unwrap();
    let path = file.path().display();
    let error = run(&cluster, &format!("produce t --file {path} --file {path}.missing")).unwrap_err();
    assert!(error.contains("before this error: 1"), "{error}");
    let written = records(&cluster, "t");
    assert_eq!((written.len(), &written[0]["valueHex"]), (1, &json!("fffe0d0a000a")));

    std::fs::write(&file, "\n").unwrap();
    let error = run(&cluster, &format!("produce t --input json --file {path}")).unwrap_err();
    assert!(error.contains("is blank"), "{error}");
}
