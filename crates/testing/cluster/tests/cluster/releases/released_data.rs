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
fn data_of_release_0_6_is_whole_after_a_clean_stop() {
    let (mut cluster, answers) = unpack(with_registry().default_replication(), "0.6/clean.tar.gz");
    open(&mut cluster, answers, Level::Newest);
    check_level_6(&cluster);
}

#[test]
fn data_of_release_0_6_is_whole_after_a_power_cut() {
    let (mut cluster, answers) = unpack(with_registry().default_replication(), "0.6/killed.tar.gz");
    let node = &cluster.nodes()[0];
    let mut expected = vec!["in the segment".to_owned()];
    for partition in ["cut-0", "cut-1"] {
        let segment = fs::read(node.replica_directory(partition).join(format!("{:020}.log", 0))).unwrap();
        assert!(!String::from_utf8_lossy(&segment).contains("only in the journal"));
        expected.extend((0..6).map(|number| format!("only in the journal {number}")));
    }
    let waiting = fs::read_to_string(node.directory(".").join("waiting.txt")).unwrap();
    open(&mut cluster, answers, Level::Newest);

    let mut records = read_all(&cluster, "cut", SECONDS).unwrap();
    records.sort_by_key(|record| (record.partition, record.offset));
    let values = records.iter().map(|record| String::from_utf8_lossy(&record.value));
    assert_eq!(Vec::from_iter(values), expected);
    assert_eq!(
        Vec::from_iter(records.iter().map(|record| record.offset)),
        Vec::from_iter((0..7).chain(0..6))
    );
    // Only the metadata had this record of the audit trail.
    assert_eq!(audit_records_with(&cluster, &waiting), 1);
    // A copy of a running node's disk is no witness, so this partition waits for the replica that has left.
    run(&cluster, "cluster elect halved/0 --type unclean");
    cluster.wait_for_isr("halved", 1, SECONDS).unwrap();
    check_level_6(&cluster);
}

#[test]
fn the_topics_of_release_0_6_grow_to_a_new_broker() {
    let builder = ClusterBuilder::new(2).voters(1).default_replication();
    let (mut cluster, _) = unpack(with_acls_on(builder), "0.6/clean.tar.gz");
    cluster.start_all().unwrap();
    cluster.wait_for_isr("events", 2, SECONDS).unwrap();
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

#[test]
fn a_blank_node_restores_the_bucket_of_release_0_6() {
    check_policies_and_groups(&restore("0.6/killed.tar.gz"));
}

fn restore(archive: &str) -> Cluster {
    let (mut cluster, mut answers) = unpack(with_acls().property("klamm.bucket.restore", "latest"), archive);
    cluster.nodes()[0].wipe().unwrap();
    // A restore drops transactional ids, users, and the configs of single brokers.
    answers.retain(|command, _| command.starts_with("consume") || command.contains("groups"));
    start(&mut cluster, &answers);
    for (command, expected) in &answers {
        let mut lines = run(&cluster, command);
        // Before 0.6, the bucket kept the values that compaction had replaced on the disk.
        if ["0.3/", "0.4/", "0.5/"].iter().any(|old| archive.starts_with(old)) {
            lines.retain(|line| !line.ends_with(r#""topic":"table","value":"outdated"}"#));
        }
        assert_eq!(&lines, expected, "{command}");
    }
    check_level_3(&cluster);
    cluster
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
        assert_prints(cluster, command, expected);
    }
}

fn check_level_6(cluster: &Cluster) {
    check_level_4(cluster);
    check_policies_and_groups(cluster);
    assert_eq!(run(cluster, "consume regretted --from-beginning -e"), ["kept"]);
    assert_eq!(run(cluster, "consume halved --from-beginning -e"), ["kept"]);
    let jobs = run(cluster, "consume jobs --share -g patient -n 3");
    assert_eq!(jobs, ["broken", "done", "open"]);
    // The group began to read the topic before it had this partition.
    let late = run(cluster, "consume widened -g tail -n 1 -X auto.offset.reset=latest");
    assert_eq!(late, ["late"]);
    assert_prints(cluster, "policy describe full* -o json", r#""full": true"#);
    assert_eq!(audit_records_with(cluster, "created topic regretted"), 1);
    // The state of this producer is in a `.producers` file.
    repeat_last_batch(cluster, "quiet", 40);

    // A disconnection is always later than the user's last one, which the archive has from the future.
    let time_of = |user: &str| {
        let lines = run(cluster, &format!("user disconnect {user} -o json"));
        let line = lines.iter().find(|line| line.contains("timestampMs")).unwrap();
        line.replace(|letter: char| !letter.is_ascii_digit(), "")
            .parse::<i64>()
            .unwrap()
    };
    assert!(time_of("mallory") > time_of("eve"));
}

fn check_policies_and_groups(cluster: &Cluster) {
    let refusal = cluster.create_topic(&TopicSpec::new("team.wide", 5, 1)).unwrap_err();
    assert!(format!("{refusal:?}").contains("PolicyViolation"), "{refusal:?}");
    cluster.create_topic(&TopicSpec::new("gone", 2, 1)).unwrap();
    assert_prints(cluster, "acl check grace read --topic payments", "Group:auditors");
}

/// The number of records with this text in the audit trail, once it has one.
fn audit_records_with(cluster: &Cluster, text: &str) -> usize {
    wait_until(text, SECONDS, || {
        let records = run(cluster, "consume __klamm_audit --from-beginning -e");
        let count = records.iter().filter(|record| record.contains(text)).count();
        Ok((count > 0).then_some(count))
    })
    .unwrap()
}

fn assert_prints(cluster: &Cluster, command: &str, expected: &str) {
    let lines = run(cluster, command);
    assert!(lines.iter().any(|line| line.contains(expected)), "{command}: {lines:?}");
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
    let (mut cluster, answers) = unpack(builder, archive);
    open(&mut cluster, answers, Level::Previous);
    cluster
}

/// The format level at which an archive serves its first clients. A node raises an older one by itself.
#[derive(Clone, Copy)]
enum Level {
    Previous = 5,
    Newest = 6,
}

/// Checks the answers and writes on, before and after a restart at the newest level.
fn open(cluster: &mut Cluster, mut answers: Answers, level: Level) {
    start(cluster, &answers);
    assert_prints(
        cluster,
        "cluster versions",
        &format!("The cluster is at level {}.", level as u8),
    );
    repeat_last_batch(cluster, "events", EVENTS_END);
    compare(cluster, &answers);
    write_on(cluster, "before", EVENTS_END);
    for (command, lines) in &mut answers {
        *lines = run(cluster, command);
    }

    if let Level::Previous = level {
        let finished = run(cluster, "cluster upgrade finish --yes");
        assert_eq!(finished, ["The upgrade is finished. The cluster is at level 6."]);
    }
    cluster.terminate(1).unwrap();
    start(cluster, &answers);
    repeat_last_batch(cluster, "events", EVENTS_END);
    compare(cluster, &answers);
    write_on(cluster, "after", EVENTS_END + 1);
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
        for node in cluster.nodes() {
            node.set_property("klamm.bucket.url", &format!("file://{}", bucket.display()))
                .unwrap();
            node.set_property("klamm.bucket.copy", "true").unwrap();
        }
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
        lines.retain(|line| line != "__klamm_audit" || expected.contains(line));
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

/// Sends the last batch of partition 0 in the archive again, like a producer that has missed the response. The leader must
/// recognise the batch as a duplicate.
fn repeat_last_batch(cluster: &Cluster, topic: &str, end: i64) {
    let folder = cluster.nodes()[0].replica_directory(&format!("{topic}-0"));
    let mut batch = replicas::batches_below(&folder, end).unwrap().pop().unwrap();
    // A producer sends the base offset 0.
    batch.bytes[..8].fill(0);
    let sized = |bytes: &[u8]| [&u32::try_from(bytes.len()).unwrap().to_be_bytes(), bytes].concat();
    let name = &sized(topic.as_bytes())[2..];
    let partition: &[u8] = &[b"\0\0\0\x01", name, b"\0\0\0\x01\0\0\0\0"].concat();
    // Produce v7, correlation id 0, no client id, no transactional id, acks=all, a timeout of 30 s.
    let head = [0_i16, 7, 0, 0, -1, -1, -1, 0, 30_000].map(i16::to_be_bytes);
    let request = [head.as_flattened(), partition, &sized(&batch.bytes)].concat();

    let mut stream = TcpStream::connect(cluster.bootstrap()).unwrap();
    stream.set_read_timeout(Some(Duration::from_secs(SECONDS))).unwrap();
    stream.write_all(&sized(&request)).unwrap();
    // The response must have, after its size and correlation id: the partition, no error, and the batch's original
    // offset.
    let expected = [partition, &[0, 0], &batch.base_offset.to_be_bytes()].concat();
    let mut response = vec![0; 8 + expected.len()];
    stream.read_exact(&mut response).unwrap();
    assert_eq!(response[8..], expected);
}
