//! `klamm get`, and the sizes in `klamm topic list`: both say only what they have read.

use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};

const PATIENCE: Duration = Duration::from_secs(60);

/// The standard output and the standard error of `klamm get t`.
#[track_caller]
fn get(cluster: &Cluster, line: &str, code: i32) -> [String; 2] {
    let output = cluster
        .klamm(&Vec::from_iter(["get", "t"].into_iter().chain(line.split(' '))))
        .unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap())
}

fn send(producer: &BaseProducer, partition: i32, second: i64, key: &[u8], value: Option<&str>) {
    let mut record = BaseRecord::<[u8], str>::to("t").partition(partition).key(key);
    (record.payload, record.timestamp) = (value, Some(1_700_000_000_000 + 1_000 * second));
    producer.send(record).unwrap();
}

#[test]
fn a_key_is_found_missing_deleted_or_unknown() {
    let mut cluster = ClusterBuilder::separate(1, 2)
        .property("transaction.state.log.num.partitions", "1")
        .start()
        .unwrap();
    cluster
        .create_topic(&TopicSpec::new("t", 2, 1).config("retention.ms", "-1"))
        .unwrap();
    assert_eq!(get(&cluster, "moved", 3)[0], "");
    let producer: BaseProducer = cluster.client().set("batch.num.messages", "50").create().unwrap();
    send(&producer, 0, 2, b"moved", Some("new"));
    send(&producer, 0, 9, b"late", Some("first"));
    send(&producer, 0, 3, b"late", Some("second"));
    send(&producer, 0, 3, b"\xff\x00", Some("binary"));
    send(&producer, 0, 3, b"gone", Some("old"));
    send(&producer, 0, 3, b"empty", Some(""));
    for number in 0..2_000 {
        send(&producer, 0, 4, number.to_string().as_bytes(), Some("filler"));
    }
    // This partition shows the key first, but has its older value.
    send(&producer, 1, 1, b"moved", Some("old"));
    send(&producer, 1, 5, b"gone", None);
    producer.flush(PATIENCE).unwrap();
    for (line, value) in [
        ("moved", "new\n"),
        ("moved -p 1 -f %p:%o:%v", "1:0:old\n"),
        ("late", "second\n"),
        ("ff00 --hex", "binary\n"),
        ("empty", "\n"),
    ] {
        assert_eq!(get(&cluster, line, 0), [value, ""], "{line}");
    }
    assert_eq!(get(&cluster, "gone", 4)[0], "");
    assert!(get(&cluster, "gone -o json", 4)[0].contains(r#""value":null"#));
    get(&cluster, "move", 3);
    transactions_count_when_they_are_committed(&cluster);

    let size = |cluster: &Cluster| {
        let topics = cluster.klamm_json(&["topic", "list", "--exclude-internal"]).unwrap();
        topics[0]["sizeBytes"].as_u64()
    };
    let logs = (0..2).map(|partition| {
        let leader = cluster.leader("t", partition).unwrap();
        let node = cluster.nodes().iter().find(|node| node.id() == leader).unwrap();
        let files = node.replica_directory(&format!("t-{partition}")).read_dir().unwrap();
        let paths = files.map(|file| file.unwrap().path());
        let segments = paths.filter(|path| path.extension().is_some_and(|it| it == "log"));
        segments.map(|path| path.metadata().unwrap().len()).sum::<u64>()
    });
    assert_eq!(size(&cluster), Some(logs.sum()));

    let leader = cluster.leader("t", 0).unwrap();
    cluster.kill9(leader).unwrap();
    assert_eq!(size(&cluster), None);
    wait_until("the error about the offline partition", 60, || {
        let [value, error] = get(&cluster, "moved --timeout 500ms", 1);
        assert_eq!(value, "");
        Ok(error.contains("t-0 may have the key, but can't be read").then_some(()))
    })
    .unwrap();
    assert_eq!(get(&cluster, "moved -p 1", 0)[0], "old\n");
}

fn transactions_count_when_they_are_committed(cluster: &Cluster) {
    let producer: BaseProducer = cluster.client().set("transactional.id", "x").create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    for (value, commits, expected) in [("aborted", false, "second\n"), ("committed", true, "committed\n")] {
        producer.begin_transaction().unwrap();
        send(&producer, 0, 6, b"late", Some(value));
        send(&producer, 0, 6, value.as_bytes(), Some(value));
        producer.flush(PATIENCE).unwrap();
        let [old, warning] = get(cluster, "late", 0);
        assert!(
            old == "second\n" && warning.contains("open transaction"),
            "{old}{warning}"
        );
        get(cluster, value, 1);
        match commits {
            true => producer.commit_transaction(PATIENCE).unwrap(),
            false => producer.abort_transaction(PATIENCE).unwrap(),
        }
        wait_until("the marker", 60, || {
            Ok((get(cluster, "late", 0) == [expected, ""]).then_some(()))
        })
        .unwrap();
    }
    get(cluster, "aborted", 3);
}
