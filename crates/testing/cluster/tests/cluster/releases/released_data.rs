//! Checks that this build opens the data directories of earlier releases without losing data (promise UPGRADE).
//! `tests/upgrade/record_release.py` wrote the archives of these directories.

use std::collections::BTreeMap;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, TopicSpec, read_all, replicas, wait_until};

const SECONDS: u64 = 60;
/// The log end offset of `events-0` in the archives.
const EVENTS_END: i64 = 80;

/// Commands, each with the lines that it must print.
pub(super) type Answers = BTreeMap<String, Vec<String>>;

#[test]
fn data_of_release_0_1_is_whole_after_a_clean_stop() {
    upgrade(ClusterBuilder::new(1), "0.1/clean.tar.gz");
}

#[test]
fn data_of_release_0_1_is_whole_after_a_kill() {
    upgrade(ClusterBuilder::new(1), "0.1/killed.tar.gz");
}

#[test]
fn data_of_release_0_2_is_whole_after_a_clean_stop() {
    upgrade(with_acls(), "0.2/clean.tar.gz");
}

#[test]
fn data_of_release_0_2_is_whole_after_a_kill() {
    upgrade(with_acls(), "0.2/killed.tar.gz");
}

#[test]
fn data_of_release_0_3_is_whole_after_a_clean_stop() {
    let cluster = upgrade(with_acls(), "0.3/clean.tar.gz");
    check_level_3(&cluster);
    check_undo_is_off_until_it_is_set(&cluster);
}

#[test]
fn data_of_release_0_3_is_whole_after_a_kill() {
    check_level_3(&upgrade(with_acls(), "0.3/killed.tar.gz"));
}

#[test]
fn data_of_release_0_4_is_whole_after_a_clean_stop() {
    check_level_4(&upgrade(with_registry(), "0.4/clean.tar.gz"));
}

#[test]
fn data_of_release_0_4_is_whole_after_a_kill() {
    check_level_4(&upgrade(with_registry(), "0.4/killed.tar.gz"));
}

#[test]
fn data_of_release_0_5_is_whole_after_a_clean_stop() {
    check_level_4(&upgrade(with_registry(), "0.5/clean.tar.gz"));
}

#[test]
fn data_of_release_0_5_is_whole_after_a_kill() {
    check_level_4(&upgrade(with_registry(), "0.5/killed.tar.gz"));
}

#[test]
fn a_blank_node_restores_the_bucket_of_release_0_3() {
    restore("0.3/killed.tar.gz");
}

#[test]
fn a_blank_node_restores_the_bucket_of_release_0_4() {
    restore("0.4/killed.tar.gz");
}

#[test]
fn a_blank_node_restores_the_bucket_of_release_0_5() {
    restore("0.5/killed.tar.gz");
}

fn restore(archive: &str) {
    let (mut cluster, mut answers) = unpack(with_acls().property("klamm.bucket.restore", "latest"), archive);
    cluster.nodes()[0].wipe().unwrap();
    // A restore drops transactional ids, users, and the configs of single brokers.
    answers.retain(|command, _| command.starts_with("consume") || command.contains("groups"));
    start(&mut cluster, &answers);
    for (command, expected) in &answers {
        // The bucket keeps the values that compaction has replaced on the disk.
        let mut lines = run(&cluster, command);
        lines.retain(|line| !line.ends_with(r#""topic":"table","value":"outdated"}"#));
        assert_eq!(&lines, expected, "{command}");
    }
    check_level_3(&cluster);
}

/// The share group gets the one record that it hasn't acknowledged, and the balancer keeps its default.
fn check_level_3(cluster: &Cluster) {
    assert_eq!(run(cluster, "consume jobs --share -g workers -n 1"), ["open"]);
    assert_eq!(cluster.describe().unwrap()["balance"]["policy"], "new-brokers");
}

/// The ordered queue goes on, the schema and the events are there, and both deletions can be undone.
fn check_level_4(cluster: &Cluster) {
    check_level_3(cluster);
    run(cluster, "topic undelete regretted --timeout 60s");
    run(cluster, "group undo forgotten --execute --timeout 60s");
    for (command, expected) in [
        ("consume parcels --share -g sorters -n 1", "sent"),
        ("schema describe names-value --timeout 60s", "names-value 1 1 AVRO"),
        ("cluster events --kind deletion", "deleted topic regretted"),
        ("consume regretted --from-beginning -n 1", "kept"),
        ("kafka-consumer-groups --describe --group forgotten", "events 0 33 "),
    ] {
        let lines = run(cluster, command);
        assert!(lines.iter().any(|line| line.contains(expected)), "{command}: {lines:?}");
    }
}

fn check_undo_is_off_until_it_is_set(cluster: &Cluster) {
    run(cluster, "topic delete before");
    run(
        cluster,
        "config alter broker --default --config klamm.undo.keep.ms=86400000",
    );
    run(cluster, "topic delete after");
    let kept = run(cluster, "topic list --deleted");
    let is_kept = |topic: &str| kept.iter().any(|line| line.starts_with(topic));
    assert!(is_kept("after") && !is_kept("before"), "{kept:?}");
}

#[test]
fn a_cluster_of_release_0_2_moves_no_replica_until_its_operator_allows_it() {
    let builder = ClusterBuilder::new(2)
        .voters(1)
        .property("klamm.balance.new.broker.delay.ms", "0");
    let (mut cluster, answers) = unpack(builder, "0.2/clean.tar.gz");
    cluster.restart(1).unwrap();
    cluster.nodes()[0].wait_until_ready(SECONDS).unwrap();
    run(&cluster, "cluster upgrade finish --yes");
    cluster.terminate(1).unwrap();
    start(&mut cluster, &answers);
    cluster.nodes()[1].wait_until_ready(SECONDS).unwrap();

    // An empty plan shows that no move would start later.
    let balance = cluster.describe().unwrap()["balance"].clone();
    assert_eq!(balance["policy"], "leaders", "{balance}");
    assert_eq!(balance["runningTotal"], 0, "{balance}");
    assert_eq!(balance["plannedTotal"], 0, "{balance}");
    assert!(!has_replicas(&cluster, 2).unwrap());

    let allow = "kafka-configs --alter --entity-type brokers --entity-default --add-config klamm.balance=all";
    run(&cluster, allow);
    wait_until("a move", SECONDS, || Ok(has_replicas(&cluster, 2)?.then_some(()))).unwrap();
}

fn has_replicas(cluster: &Cluster, broker: i32) -> anyhow::Result<bool> {
    let metadata = cluster.metadata(None)?;
    let mut partitions = metadata.topics().iter().flat_map(|topic| topic.partitions());
    Ok(partitions.any(|partition| partition.replicas().contains(&broker)))
}

fn with_acls() -> ClusterBuilder {
    with_acls_on(ClusterBuilder::new(1))
}

pub(super) fn with_acls_on(builder: ClusterBuilder) -> ClusterBuilder {
    builder
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS")
}

fn with_registry() -> ClusterBuilder {
    with_acls().property("klamm.schema.registry.listener", "127.0.0.1:0")
}

fn upgrade(builder: ClusterBuilder, archive: &str) -> Cluster {
    let (mut cluster, mut answers) = unpack(builder, archive);
    start(&mut cluster, &answers);
    // The node has raised an older level by itself.
    let versions = run(&cluster, "cluster versions").join("\n");
    assert!(versions.contains("The cluster is at level 5."), "{versions}");
    repeat_last_batch(&cluster);
    compare(&cluster, &answers);
    write_on(&cluster, "before", EVENTS_END);
    for (command, lines) in &mut answers {
        *lines = run(&cluster, command);
    }

    let finished = run(&cluster, "cluster upgrade finish --yes");
    assert_eq!(finished, ["The upgrade is finished. The cluster is at level 6."]);
    cluster.terminate(1).unwrap();
    start(&mut cluster, &answers);
    repeat_last_batch(&cluster);
    compare(&cluster, &answers);
    write_on(&cluster, "after", EVENTS_END + 1);
    cluster
}

pub(super) fn unpack(builder: ClusterBuilder, archive: &str) -> (Cluster, Answers) {
    // Offsets and producers must not expire, however old the archive is.
    let cluster = builder
        .property("offsets.retention.minutes", "2147483647")
        .property("producer.id.expiration.check.interval.ms", "2147483647")
        .prepare_only()
        .unwrap();
    let folder = cluster.nodes()[0].directory(".");
    let output = Command::new("tar")
        .arg("-xzf")
        .arg(Path::new("../../../tests/upgrade").join(archive))
        .arg("-C")
        .arg(&folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    if let Ok(bucket) = folder.join("bucket").canonicalize() {
        let node = &cluster.nodes()[0];
        node.set_property("klamm.bucket.url", &format!("file://{}", bucket.display()))
            .unwrap();
        node.set_property("klamm.bucket.copy", "true").unwrap();
    }
    // Change the stored boot id, so that the node detects a reboot even on the machine that wrote the archive.
    // Since 0.4 the file has a CRC, so the archives have a made-up id.
    let incarnation = folder.join("data/klamm.incarnation");
    if let Ok(text) = fs::read_to_string(&incarnation)
        && !text.contains("boot.id=recorded")
    {
        fs::write(incarnation, text.replace("boot.id=", "boot.id=0")).unwrap();
    }
    let mut answers: Answers = serde_json::from_slice(&fs::read(folder.join("answers.json")).unwrap()).unwrap();
    assert!(!answers.is_empty());
    add_former_defaults(&mut answers, archive);
    (cluster, answers)
}

/// A cluster that is older than undo or the balancer gets its default as a stored setting.
fn add_former_defaults(answers: &mut Answers, archive: &str) {
    let settings: &[&str] = match archive.split_once('/').unwrap().0 {
        "0.1" | "0.2" => &["klamm.balance=leaders", "klamm.undo.keep.ms=0"],
        "0.3" => &["klamm.undo.keep.ms=0"],
        _ => return,
    };
    let lines = answers.get_mut("kafka-configs --describe --broker-defaults").unwrap();
    lines.extend(
        settings
            .iter()
            .map(|it| format!("{it} sensitive=false synonyms={{DYNAMIC_DEFAULT_BROKER_CONFIG:{it}}}")),
    );
    lines.sort();
}

/// Starts the node, and waits until it leads its partitions and has loaded the groups and transactions.
pub(super) fn start(cluster: &mut Cluster, answers: &Answers) {
    cluster.start_all().unwrap();
    cluster.nodes()[0].wait_until_ready(SECONDS).unwrap();
    for topic in ["events", "table", "__consumer_offsets"] {
        cluster.wait_for_isr(topic, 1, SECONDS).unwrap();
    }
    wait_until("the groups", SECONDS, || {
        let output = cluster.klamm(&["kafka-groups", "--list", "--bootstrap-server", &cluster.bootstrap()])?;
        let groups = String::from_utf8_lossy(&output.stdout);
        ensure!(
            output.status.success() && groups.contains("classic") && groups.contains("modern"),
            "{output:?}"
        );
        Ok(Some(()))
    })
    .unwrap();
    if let Some(expected) = answers.get("kafka-transactions list") {
        wait_until("the transactions", SECONDS, || {
            let output = cluster.klamm(&["kafka-transactions", "list", "--bootstrap-server", &cluster.bootstrap()])?;
            ensure!(
                String::from_utf8_lossy(&output.stdout).lines().count() == expected.len(),
                "{output:?}"
            );
            Ok(Some(()))
        })
        .unwrap();
    }
}

/// The sorted lines of a command's output, with single spaces.
fn run(cluster: &Cluster, command: &str) -> Vec<String> {
    let command = format!("{command} --bootstrap-server {}", cluster.bootstrap());
    let output = cluster.klamm(&command.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    let mut lines: Vec<String> = String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .filter(|line| !line.is_empty())
        .collect();
    lines.sort();
    lines
}

pub(super) fn compare(cluster: &Cluster, answers: &Answers) {
    for (command, expected) in answers {
        // The audit trail begins when the upgrade is finished.
        let mut lines = run(cluster, command);
        lines.retain(|line| line != "__klamm_audit");
        assert_eq!(&lines, expected, "{command}");
    }
}

/// Writes a record with a new idempotent producer, commits offsets in both groups, and creates a topic.
fn write_on(cluster: &Cluster, name: &str, offset: i64) {
    let before = read_all(cluster, "events", SECONDS).unwrap();
    run(
        cluster,
        &format!("produce events -p 0 -X enable.idempotence=true {name}"),
    );
    let mut added = read_all(cluster, "events", SECONDS).unwrap();
    assert_eq!(added.len(), before.len() + 1);
    added.retain(|record| !before.contains(record));
    let added: Vec<_> = added.iter().map(|record| (record.offset, &record.value[..])).collect();
    assert_eq!(added, [(offset, name.as_bytes())]);

    for group in ["classic", "modern"] {
        let tool = format!("kafka-consumer-groups --group {group}");
        run(
            cluster,
            &format!("{tool} --reset-offsets --topic events:0 --to-offset {offset} --execute"),
        );
        let lines = run(cluster, &format!("{tool} --describe"));
        let committed = format!("{group} events 0 {offset} ");
        assert!(lines.iter().any(|line| line.starts_with(&committed)), "{lines:?}");
    }
    cluster.create_topic(&TopicSpec::new(name, 1, 1)).unwrap();
}

/// Sends the archive's last batch again, like a producer that has missed the response. The leader must recognise the
/// batch as a duplicate.
fn repeat_last_batch(cluster: &Cluster) {
    let folder = cluster.nodes()[0].replica_directory("events-0");
    let mut batch = replicas::batches_below(&folder, EVENTS_END).unwrap().pop().unwrap();
    // A producer sends the base offset 0.
    batch.bytes[..8].fill(0);
    let sized = |bytes: &[u8]| [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat();
    let events_0: &[u8] = b"\0\0\0\x01\0\x06events\0\0\0\x01\0\0\0\0";
    // Produce v7, correlation id 0, no client id, no transactional id, acks=all, a timeout of 30 s.
    let head = [0_i16, 7, 0, 0, -1, -1, -1, 0, 30_000].map(i16::to_be_bytes);
    let request = [head.as_flattened(), events_0, &sized(&batch.bytes)].concat();

    let mut stream = TcpStream::connect(cluster.bootstrap()).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(SECONDS))).unwrap();
    stream.write_all(&sized(&request)).unwrap();
    // The response must have, after its size and correlation id: the partition, no error, and the batch's original
    // offset.
    let expected = [events_0, &[0, 0], &batch.base_offset.to_be_bytes()].concat();
    let mut response = vec![0; 8 + expected.len()];
    stream.read_exact(&mut response).unwrap();
    assert_eq!(response[8..], expected);
}
