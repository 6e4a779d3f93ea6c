//! The commands of a user's first day: `produce`, `consume`, `topic`, `quota` and `profile`.

use std::process::Command;

use cluster::{Cluster, ClusterBuilder, TopicSpec, klamm_binary, wait_until};
use serde_json::{Value, json};

fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(
        output.status.success(),
        "{line}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

fn json(cluster: &Cluster, line: &str) -> Value {
    serde_json::from_str(&run(cluster, &format!("{line} -o json"))).unwrap()
}

#[test]
fn records_are_written_found_and_copied() {
    let cluster = ClusterBuilder::new(1)
        .property("offsets.topic.replication.factor", "1")
        .property("offsets.topic.num.partitions", "1")
        .property("group.initial.rebalance.delay.ms", "0")
        .start()
        .unwrap();
    for name in ["a", "b", "copy"] {
        let topic = TopicSpec::new(name, 2, 1).config("retention.ms", "-1");
        cluster.create_topic(&topic).unwrap();
    }
    // Record n has the timestamp 1000 * n.
    for (topic, partition, numbers) in [("a", 0, [1, 3, 7]), ("a", 1, [2, 4, 5]), ("b", 0, [6, 8, 9])] {
        let records = numbers
            .map(|n| json!({"key": format!("k{}", n % 2), "value": n.to_string(), "timestamp": n * 1000}).to_string());
        run(
            &cluster,
            &format!("produce {topic} -p {partition} -i json {}", records.join(" ")),
        );
    }
    for (options, expected) in [
        ("a -p 0 --offset 1 -e", "37"),
        ("a -p 1 --offset -1 -e", "5"),
        ("a --offset 99 -e", ""),
        ("a b --since 5001 -e", "7689"),
        ("a b --last 4", "6789"),
        ("a --last 2 --filter-key k0", "24"),
        ("a b --from-beginning --filter [78] -n 2 -e -g g", "78"),
        (r"a b -e -g g -f %v\n", "9"),
    ] {
        let lines: String = expected.chars().flat_map(|value| [value, '\n']).collect();
        assert_eq!(run(&cluster, &format!("consume {options}")), lines, "{options}");
    }

    let headers = json!([{"name": "h", "value": null}, {"name": "h", "value": ""}, {"name": "i", "valueHex": "80"}]);
    let odd = json!({"keyHex": "ff00", "value": "", "headers": headers});
    run(&cluster, &format!("produce b -p 1 -i json {odd}"));
    run(&cluster, "produce b -p 1 --fixed-key gone --tombstone");
    let read = |topic| run(&cluster, &format!("consume {topic} -p 1 --from-beginning -e -o json"));
    let original = read("b");
    let records: Vec<Value> = original.lines().map(|line| line.parse().unwrap()).collect();
    for field in ["keyHex", "value", "headers"] {
        assert_eq!(records[0][field], odd[field]);
    }
    assert_eq!(
        (&records[1]["key"], &records[1]["value"]),
        (&json!("gone"), &Value::Null)
    );
    run(
        &cluster,
        &format!(
            "produce copy -i json --keep-partitions {}",
            original.trim().replace('\n', " ")
        ),
    );
    assert_eq!(read("copy").replace("\"copy\"", "\"b\""), original);

    let partition = &json(&cluster, "topic describe b")[0]["partitions"][0];
    assert_eq!(
        (&partition["startOffset"], &partition["endOffset"]),
        (&json!(0), &json!(3))
    );
    assert!(partition["sizeBytes"].as_i64() > Some(0));
}

#[test]
fn one_command_changes_the_replication_factor() {
    let cluster = ClusterBuilder::separate(1, 2).start().unwrap();
    cluster.create_topic(&TopicSpec::new("t", 2, 1)).unwrap();
    run(&cluster, "produce t kept");
    assert!(
        !cluster
            .klamm(&["topic", "alter", "t", "-r", "3"])
            .unwrap()
            .status
            .success()
    );
    for factor in [2, 1] {
        wait_until("the new replicas", 60, || {
            // The command is repeated, because a broker may still describe the replicas before the previous change.
            run(&cluster, &format!("topic alter t -r {factor}"));
            Ok((json(&cluster, "topic describe t")[0]["replicationFactor"] == factor).then_some(()))
        })
        .unwrap();
    }
    assert_eq!(run(&cluster, "consume t --from-beginning -n 1"), "kept\n");
}

#[test]
fn quotas_are_set_and_deleted_through_a_profile() {
    let cluster = Cluster::start(1).unwrap();
    let home = tempfile::tempdir().unwrap();
    let klamm = |line: &str| {
        let mut command = Command::new(klamm_binary().unwrap());
        let output = command
            .env_clear()
            .env("HOME", home.path())
            .args(line.split(' '))
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "{line}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(klamm("version"), klamm("--version"));
    klamm(&format!("profile create test -b {}", cluster.bootstrap()));
    klamm("--profile test quota set --user ada --default-client-id producer_byte_rate=1KB request_percentage=50");
    klamm("profile use test");
    let listed = |quotas: Value| {
        let expected = json!([{"entity": {"user": "ada", "client-id": null}, "quotas": quotas}]);
        let is_listed = || Ok((klamm("quota list --user ada -o json").parse::<Value>()? == expected).then_some(()));
        wait_until("the quotas", 60, is_listed).unwrap();
    };
    listed(json!({"producer_byte_rate": 1024.0, "request_percentage": 50.0}));
    klamm("quota delete --user ada --default-client-id request_percentage");
    listed(json!({"producer_byte_rate": 1024.0}));
    klamm("profile delete test");
    assert_eq!(klamm("profile list -o json"), "[]\n");
}
