//! The audit trail on a broker with a separate controller.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::FileExt as _;

use cluster::ClusterBuilder;
use serde_json::{Value, json};

use crate::mirrors::sites::Site;

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
/// Each command, with the start of its record. `DIR` has the files.
const CHANGES: &[(&str, &str)] = &[
    ("topic alter t --partitions 2", "added 1 partition to topic t"),
    (
        "topic alter t --config retention.ms=7d",
        "set retention.ms=604800000 of topic t",
    ),
    ("acl deny eve read --topic t", "created an ACL: DENY User:eve"),
    ("acl remove eve --topic t", "deleted an ACL: DENY User:eve"),
    (
        "quota set --user eve producer_byte_rate=1000",
        "set a quota: producer_byte_rate",
    ),
    ("user groups eve --add pay", "changed the groups of a user: User:eve"),
    ("policy set pay.* --max-total-partitions 9", "set a policy: pay.*"),
    (
        "kafka-configs --alter --entity-type broker-loggers --entity-name 1 --add-config root=WARN",
        "changed the log level of root",
    ),
    ("user disconnect eve", "disconnected a user: User:eve"),
    (
        "kafka-configs --alter --entity-type users --entity-name eve --add-config SCRAM-SHA-256=[password=sesame]",
        "set a SCRAM credential: SCRAM-SHA-256 of User:eve",
    ),
    (
        "kafka-delegation-tokens --create --max-life-time-period -1",
        "set a delegation token: ",
    ),
    (
        "group reset-offsets g -t t --execute --to-offset 0",
        "reset group g in topic t to offset ",
    ),
    (
        "kafka-consumer-groups --delete-offsets --group g --topic t",
        "deleted offsets of group g in topic t",
    ),
    (
        "group reset-offsets h -t t --execute --to-offset 0",
        "reset group h in topic t to offset ",
    ),
    ("kafka-consumer-groups --delete --group h", "deleted group h"),
    (
        "kafka-share-groups --reset-offsets --group q --topic t --to-earliest --execute",
        "reset group q in topic t",
    ),
    (
        "kafka-share-groups --delete-offsets --group q --topic t",
        "deleted offsets of group q in topic t",
    ),
    (
        "schema register t-value DIR/s.avsc",
        "registered schema 1 as version 1 of subject t-value",
    ),
    (
        "schema compatibility t-value --set NONE",
        "set the compatibility of subject t-value to NONE",
    ),
    ("schema delete t-value --yes", "deleted subject t-value"),
    ("erase t k --yes --no-wait", "requested an erasure: 1 key(s) of topic t"),
    ("topic empty t --yes", "deleted the records of topic t"),
    ("topic delete t --yes", "deleted topic t"),
    ("topic undelete t", "undeleted topic t"),
    ("topic delete t --purge --yes", "purged topic t"),
];
/// These need more nodes or disks, or no command sends them. The unit tests of `metadata`, `subjects` and `broker` have them.
const ELSEWHERE: &str = "ElectLeaders AlterPartitionReassignments UnregisterBroker UpdateFeatures RenewToken ExpireToken \
    RescueTopic SetTopicAside ChangeErasures ChangeMirror Balance WriteTxnMarkers AddRaftVoter RemoveRaftVoter \
    UnregisterController DeleteSchemaVersion DeleteSchemaConfig SetSchemaMode DeleteSchemaMode";
/// The operation of changes to a broker's logs, which have their own test.
const OF_LOGS: &str = "AlterReplicaLogDirs";

struct Audited {
    site: Site,
    files: String,
}

impl Audited {
    /// Starts the nodes with the topic `t`. `admin` is a super user, and `ann` has no ACL.
    fn start() -> Self {
        let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
        let mut cluster = ClusterBuilder::separate(1, 1)
            .property("authorizer.class.name", authorizer)
            .property("super.users", "User:ANONYMOUS;User:admin")
            .property("delegation.token.secret.key", "key-secret")
            .property("offsets.topic.num.partitions", "1")
            .property("share.coordinator.state.topic.num.partitions", "1")
            .prepare_only()
            .unwrap();
        let users = format!("{PLAIN} username=admin password=sesame user_admin=sesame user_ann=sesame;");
        let broker = cluster.node(1).unwrap();
        for (key, value) in [
            (
                "listener.security.protocol.map",
                "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            ),
            ("klamm.schema.registry.listener", "127.0.0.1:0"),
            ("sasl.enabled.mechanisms", "PLAIN"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
            ("listener.name.plaintext.plain.sasl.jaas.config", users.as_str()),
        ] {
            broker.set_property(key, value).unwrap();
        }
        let files = broker.directory("files");
        fs::create_dir_all(&files).unwrap();
        fs::write(files.join("s.avsc"), "\"string\"").unwrap();
        for (name, user, password) in [
            ("admin", "admin", "sesame"),
            ("ann", "ann", "sesame"),
            ("wrong", "ann", "sesame2"),
        ] {
            let login = format!("sasl.jaas.config={PLAIN} username={user} password={password};");
            let text = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{login}");
            fs::write(files.join(name), text).unwrap();
        }
        cluster.start_all().unwrap();
        cluster.node(1).unwrap().wait_until_ready(60).unwrap();
        let (site, files) = (Site(cluster), files.display().to_string());
        let audited = Self { site, files };
        audited.site.run(&audited.by("admin", "topic create t"));
        audited
    }

    fn by(&self, login: &str, line: &str) -> String {
        let line = line.replace("DIR", &self.files);
        let server = self.site.0.bootstrap();
        format!(
            "{line} --bootstrap-server {server} --command-config {}/{login}",
            self.files
        )
    }

    /// The records of a search, once one of them has `text`.
    #[track_caller]
    fn records(&self, options: &str, text: &str) -> Vec<Value> {
        let line = self.by("admin", &format!("audit {options}-o json"));
        self.site.comes_to_say(&line, text);
        let mut trail: Value = serde_json::from_str(&self.site.run(&line)).unwrap();
        serde_json::from_value(trail["records"].take()).unwrap()
    }
}

#[test]
fn each_change_of_the_manual_has_its_record_also_after_a_crash() {
    let mut audited = Audited::start();
    for (line, _) in CHANGES {
        audited.site.run(&audited.by("admin", line));
    }
    audited.site.0.kill9_all().unwrap();
    audited.site.0.start_all().unwrap();
    let records = audited.records("--user admin --kind change ", "node 1 ended without a last report");
    for (line, text) in CHANGES {
        let is_it = |record: &&Value| record["message"].as_str().unwrap().starts_with(text) && record["status_id"] == 1;
        let record = records
            .iter()
            .find(is_it)
            .unwrap_or_else(|| panic!("{line} has no record"));
        assert_eq!(record["src_endpoint"]["ip"], "127.0.0.1");
    }
    let seen = BTreeSet::from_iter(records.iter().filter_map(|record| record["api"]["operation"].as_str()));
    let page = fs::read_to_string("../../../docs/reference/audit.md").unwrap();
    let table = page
        .split("\n## ")
        .find(|section| section.starts_with("Changes"))
        .unwrap();
    for row in table.lines().filter(|line| line.starts_with("| ")) {
        for operation in row.split('`').skip(1).step_by(2) {
            let is_tested =
                seen.contains(operation) || operation == OF_LOGS || ELSEWHERE.split(' ').any(|it| it == operation);
            assert!(is_tested, "no command has caused {operation}");
        }
    }
}

#[test]
fn uses_are_summed_and_only_a_named_reader_gets_the_trail() {
    let mut audited = Audited::start();
    let site = &audited.site;
    site.refuses(&audited.by("wrong", "topic list"), "");
    site.refuses(&audited.by("ann", "topic describe t"), "");
    site.run(&audited.by("admin", "acl allow ann all --topic *"));
    for _ in 0..3 {
        site.spawn(&audited.by("ann", "produce t"))
            .input("key-secret\n")
            .end(0, "");
    }
    site.run(&audited.by("ann", "consume t --from-beginning -n 1 --format %o"));
    site.refuses(&audited.by("ann", "audit"), "Read on the topic __klamm_audit");
    assert!(!site.run(&audited.by("ann", "kafka-topics --list")).contains("audit"));
    site.run(&audited.by("admin", "acl allow ann read --topic __klamm_audit"));
    site.comes_to_say(&audited.by("ann", "audit --topic t --kind read"), "read topic t");
    for line in [
        "topic empty __klamm_audit --yes",
        "topic delete __klamm_audit --yes",
        "topic alter __klamm_audit --config retention.ms=1h",
    ] {
        site.refuses(&audited.by("admin", line), "");
    }
    site.spawn(&audited.by("admin", "produce __klamm_audit"))
        .input("{}\n")
        .end(1, "");

    // A clean stop reports the sums, and leaves no gap.
    audited.site.0.terminate(1).unwrap();
    audited.site.0.restart(1).unwrap();
    let records = audited.records("--user ann ", "wrote to topic t");
    let of = |kind: &'static str| records.iter().filter(move |it| it["metadata"]["event_code"] == kind);
    assert_eq!(of("gap").count(), 0);
    assert_eq!(of("write").map(|it| it["count"].as_u64().unwrap()).sum::<u64>(), 3);
    assert_eq!(
        of("write").next().unwrap()["resources"],
        json!([{"type": "topic", "name": "t"}])
    );
    assert!(of("denial").any(|it| it["message"] == "was denied DESCRIBE on topic t"));
    for (kind, status) in [("login", 1), ("failed-login", 2)] {
        let login = of(kind).next().unwrap();
        assert!(login["class_uid"] == 3002 && login["status_id"] == status && login["user"]["name"] == "User:ann");
    }
}

#[test]
fn moved_skipped_and_discarded_logs_and_an_accepted_loss_have_their_records() {
    let bucket = tempfile::tempdir().unwrap();
    let mut cluster = ClusterBuilder::separate(1, 1)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS")
        .property("offsets.topic.num.partitions", "1")
        .property("klamm.log.scrub.interval.ms", "200")
        .property("klamm.bucket.url", &format!("file://{}", bucket.path().display()))
        .property("klamm.bucket.copy", "true")
        .prepare_only()
        .unwrap();
    let broker = cluster.node(1).unwrap();
    let (first, second, plan) = (broker.log_dir(), broker.directory("second"), broker.directory("plan"));
    cluster.start_all().unwrap();
    cluster.node(1).unwrap().wait_until_ready(60).unwrap();
    let mut site = Site(cluster);
    site.run("topic create t -p 1");
    site.run("produce t lost");
    site.says("bucket point", "is complete");

    // The broker returns with two empty disks.
    site.0.kill9(1).unwrap();
    let broker = site.0.node(1).unwrap();
    broker.wipe().unwrap();
    let both = format!("{},{}", first.display(), second.display());
    broker.set_property("log.dirs", &both).unwrap();
    site.0.restart(1).unwrap();
    site.0.wait_for_brokers(1, 60).unwrap();
    site.run("cluster elect --all --type unclean");
    site.comes_to_say("cluster describe", "have lost records");
    site.run("bucket accept-loss --yes");

    site.run("produce t damaged");
    let folder = site.0.node(1).unwrap().replica_directory("t-0");
    let target = if folder.starts_with(&first) { second } else { first };
    let entry = json!({"topic": "t", "partition": 0, "replicas": [1], "log_dirs": [target]});
    fs::write(&plan, json!({"version": 1, "partitions": [entry]}).to_string()).unwrap();
    let options = format!(
        "--bootstrap-server {} --reassignment-json-file {}",
        site.0.bootstrap(),
        plan.display()
    );
    site.run(&format!("kafka-reassign-partitions --execute {options}"));
    let segment = target.join("t-0/00000000000000000000.log");
    cluster::wait_until("the move", 60, || {
        Ok((segment.exists() && !folder.exists()).then_some(()))
    })
    .unwrap();

    let file = fs::OpenOptions::new().write(true).open(&segment).unwrap();
    file.write_all_at(b"?", 70).unwrap();
    site.comes_to_say("cluster describe", "are damaged on broker 1");
    site.run("log skip t/0");

    for line in [
        "topic create u -p 1",
        "topic delete u --yes",
        "topic create u -p 1",
        "produce u newer",
        "topic undelete u --replace",
    ] {
        site.run(line);
    }
    site.comes_to_say("log list u", "u-0");
    site.run("log discard u --yes");

    let search = "audit --kind change -o json";
    site.comes_to_say(search, "discarded logs");
    let trail: Value = serde_json::from_str(&site.run(search)).unwrap();
    let all = trail["records"].as_array().unwrap();
    let records = Vec::from_iter(all.iter().filter(|it| it["api"]["operation"] == OF_LOGS));
    let texts = [
        "accepted a loss of records",
        "moved t-0 to ",
        "skipped the unreadable records of t-0",
        "discarded logs that broker 1 had set aside",
    ];
    assert_eq!(records.len(), texts.len(), "{records:?}");
    for (record, text) in records.iter().zip(texts) {
        let is_it = record["message"].as_str().unwrap().starts_with(text) && record["status_id"] == 1;
        assert!(is_it && record["actor"]["user"]["name"] == "User:ANONYMOUS", "{record}");
    }
}
