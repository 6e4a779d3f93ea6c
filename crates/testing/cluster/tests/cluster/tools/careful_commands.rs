//! Commands that could hurt or mislead an operator: odd names from clients, internal topics, and invalid runs.

use std::fs;
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};

/// A formula with an escape sequence and a second row.
const ODD: &str = "=a\u{1b}[31m\u{9b}\nROW";
const SHOWN: &str = r"=a\u001b[31m\u009b\nROW";
const PATIENCE: Duration = Duration::from_secs(60);

/// Runs a command in which `ODD` stands for the odd name. Returns its standard output and standard error.
#[track_caller]
fn run(cluster: &Cluster, line: &str, code: i32) -> [String; 2] {
    let line = format!("{line} --bootstrap-server {}", cluster.bootstrap()).replace("ODD", ODD);
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line:?}: {output:?}");
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap())
}

#[test]
fn commands_neither_obey_names_nor_mislead() {
    let cluster = ClusterBuilder::new(1)
        .property("transaction.state.log.num.partitions", "1")
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
    let producer: BaseProducer = cluster.client().set("transactional.id", ODD).create().unwrap();
    producer.init_transactions(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    producer.send(BaseRecord::<(), str>::to("t").payload(ODD)).unwrap();
    producer.commit_transaction(PATIENCE).unwrap();
    wait_until("the marker", 60, || {
        Ok((run(&cluster, "kafka-get-offsets --topic t", 0)[0] == "t:0:2\n").then_some(()))
    })
    .unwrap();
    markers_are_no_lag(&cluster);
    an_export_is_read_again(&cluster);
    roles_bring_their_operations(&cluster);
    names_are_escaped(&cluster);
    internal_topics_are_marked(&cluster);
    a_failed_command_makes_a_run_invalid(&cluster);
}

fn markers_are_no_lag(cluster: &Cluster) {
    for (offset, lag) in [(0, 2), (1, 0)] {
        let reset = format!("group reset-offsets ODD -t t --execute --to-offset {offset}");
        run(cluster, &reset, 0);
        let groups = cluster.klamm_json(&["group", "describe"]).unwrap();
        assert_eq!(groups[0]["group"], ODD);
        assert_eq!(groups[0]["partitions"][0]["lag"], lag);
    }
}

fn an_export_is_read_again(cluster: &Cluster) {
    let reset = "kafka-consumer-groups --reset-offsets --all-groups";
    let [csv, _] = run(
        cluster,
        &format!("{reset} --all-topics --to-earliest --dry-run --export"),
        0,
    );
    assert_eq!(csv, "\"'=a\\u001b[31m\\u009b\nROW\",t,0,0\n\n");
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, csv).unwrap();
    run(
        cluster,
        &format!("{reset} --execute --from-file {}", file.path().display()),
        0,
    );
    let groups = cluster.klamm_json(&["group", "describe"]).unwrap();
    assert_eq!(groups[0]["partitions"][0]["committed"], 0);
}

fn roles_bring_their_operations(cluster: &Cluster) {
    let resources = "--producer --consumer --topic t --group ODD --transactional-id x";
    run(cluster, &format!("acl allow ODD {resources}"), 0);
    let [kafkas, _] = run(
        cluster,
        &format!("kafka-acls --add --allow-principal User:ODD {resources}"),
        0,
    );
    assert_eq!(kafkas.matches("already exists").count(), 7, "{kafkas}");
    assert_eq!(run(cluster, "acl list", 0)[0].lines().count(), 8);
    run(cluster, "acl allow a --producer --topic t --group g", 1);
    run(cluster, "acl deny a --producer --topic t", 1);
    assert!(run(cluster, "acl allow a read,write --topic t --group g", 1)[1].contains("--producer"));
}

fn names_are_escaped(cluster: &Cluster) {
    let mut config = cluster.client();
    config.set("group.id", ODD).set("client.id", ODD);
    let member: BaseConsumer = config.set("auto.offset.reset", "earliest").create().unwrap();
    member.subscribe(&["t"]).unwrap();
    wait_until("the record", 60, || {
        Ok(member.poll(Duration::ZERO).transpose()?.map(drop))
    })
    .unwrap();
    for line in [
        "kafka-configs --alter --user ODD --add-config SCRAM-SHA-256=[password=p]",
        "kafka-configs --alter --client ODD --add-config producer_byte_rate=1000000",
        "kafka-configs --describe --entity-type users",
        "kafka-configs --describe --entity-type clients",
        "kafka-configs --describe --entity-type groups",
        "kafka-consumer-groups --list",
        "kafka-consumer-groups --list --state",
        "kafka-consumer-groups --describe --all-groups",
        "kafka-consumer-groups --describe --all-groups --members",
        "kafka-consumer-groups --delete --all-groups",
        "kafka-consumer-groups --reset-offsets --all-groups --all-topics --to-latest --dry-run",
        "kafka-groups --list",
        "kafka-transactions list",
        "kafka-acls --list",
        "group list",
        "group describe",
        "user list",
        "acl list",
        "acl check ODD read --group ODD",
    ] {
        // The group has a member, so it can't be changed.
        let is_refused = line.contains("--delete") || line.contains("--reset-offsets");
        let text = run(cluster, line, i32::from(is_refused)).concat();
        let is_harmless = !text.contains(['\u{1b}', '\u{9b}']) && !text.contains("\nROW");
        assert!(text.contains(SHOWN) && is_harmless, "{line}: {text:?}");
    }
    assert_eq!(
        run(cluster, "consume t --from-beginning -n 1", 0)[0],
        format!("{ODD}\n")
    );
}

fn a_failed_command_makes_a_run_invalid(cluster: &Cluster) {
    let out = tempfile::tempdir().unwrap();
    let line = format!(
        "verify --chaos kill --kill-command false --start-command false --every 1ms --faults 1 -p 1 --groups 0 \
         --no-transactions --out {}",
        out.path().display()
    );
    let text = run(cluster, &line, 1).concat();
    assert!(
        text.contains("the run is invalid") && !text.contains("BROKEN"),
        "{text}"
    );
}

fn internal_topics_are_marked(cluster: &Cluster) {
    let [list, _] = run(cluster, "topic list", 0);
    // The topic of the audit trail appears a moment after the start.
    let is_marked = |line: &&str| line.ends_with(" yes") && !line.starts_with("__klamm_audit");
    let marked: Vec<&str> = list.lines().filter(is_marked).collect();
    assert!(
        marked.len() == 2 && marked.iter().all(|line| line.starts_with("__")),
        "{list}"
    );
    let [list, _] = run(cluster, "topic list --exclude-internal", 0);
    let start = "TOPIC  PARTITIONS  REPLICAS  SIZE\nt      1           1         ";
    assert!(
        list.starts_with(start) && list.ends_with(" B\n") && list.lines().count() == 2,
        "{list}"
    );
    for line in ["topic delete __consumer_offsets", "kafka-topics --delete --topic __.*"] {
        assert!(run(cluster, line, 1).concat().contains("--purge"), "{line}");
    }
    assert_eq!(run(cluster, "topic list", 0)[0].lines().filter(is_marked).count(), 2);
    assert!(run(cluster, "topic delete __consumer_offsets --purge", 0)[1].contains("lose their committed offsets"));
}
