//! What the commands say about a new user's mistakes, on one node.

use std::io::{Read as _, Write as _};
use std::process::{Child, Command, Stdio};

use cluster::{Cluster, ClusterBuilder, TopicSpec, klamm_binary};
use tempfile::TempDir;

/// A node, and a user whose `KLAMM_BOOTSTRAP` names it.
struct User {
    cluster: Cluster,
    home: TempDir,
}

impl User {
    fn with(topics: &[TopicSpec]) -> Self {
        let cluster = ClusterBuilder::new(1)
            .property("auto.create.topics.enable", "true")
            .property("offsets.topic.num.partitions", "1")
            .property("share.coordinator.state.topic.num.partitions", "1")
            .property("group.initial.rebalance.delay.ms", "0")
            .start()
            .unwrap();
        for topic in topics {
            cluster.create_topic(topic).unwrap();
        }
        let home = tempfile::tempdir().unwrap();
        Self { cluster, home }
    }

    fn spawn(&self, line: &str) -> Child {
        Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args((!line.starts_with("profile")).then_some("--timeout=120s"))
            .env("XDG_CONFIG_HOME", self.home.path())
            .env("KLAMM_BOOTSTRAP", self.cluster.bootstrap())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    }

    #[track_caller]
    fn hears(&self, line: &str, code: i32, text: &str) {
        ends(self.spawn(line), code, text);
    }
}

#[track_caller]
fn ends(command: Child, code: i32, text: &str) {
    let done = command.wait_with_output().unwrap();
    let said = String::from_utf8_lossy(&done.stderr);
    assert!(
        done.status.code() == Some(code) && said.contains(text),
        "{text}: {done:?}"
    );
    assert!(
        !said.contains("cluster describe") && !said.contains("--to-earliest --execute"),
        "{said}"
    );
}

#[test]
fn a_command_between_two_clusters_is_refused() {
    let [user, other] = [(); 2].map(|()| User::with(&[TopicSpec::new("t", 1, 1)]));
    user.hears(&format!("profile create b -b {}", other.cluster.bootstrap()), 0, "");
    for command in [
        "topic describe t",
        "topic delete t",
        "produce t x",
        "consume t -e -g g",
        "schema delete s",
    ] {
        user.hears(&format!("--profile b {command}"), 1, "but --profile b names");
    }
    user.hears(
        &format!("--profile b topic delete t -b {}", other.cluster.bootstrap()),
        0,
        "",
    );
}

#[test]
fn produce_follows_the_rules_of_the_topic() {
    let user = User::with(&[
        TopicSpec::new("large", 1, 1).config("max.message.bytes", "1500000"),
        TopicSpec::new("small", 1, 1).config("max.message.bytes", "300"),
        TopicSpec::new("table", 1, 1).config("cleanup.policy", "compact"),
    ]);
    for (topic, input, code, text) in [
        ("large", "x".repeat(1_200_000), 0, ""),
        ("large", "x".repeat(1_600_000), 1, "max.message.bytes is 1500000"),
        ("new -z lz4", "x".repeat(1_200_000), 0, ""),
        ("small", "record\n".repeat(100), 0, ""),
        ("small", "x".repeat(400), 1, "max.message.bytes, 300"),
    ] {
        let mut command = user.spawn(&format!("produce {topic}"));
        command.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        ends(command, code, text);
    }
    let refused = user.spawn(&format!("produce small {}", "x".repeat(400)));
    let said = refused.wait_with_output().unwrap();
    assert!(
        !said.status.success() && !String::from_utf8_lossy(&said.stderr).contains("Broker:"),
        "{said:?}"
    );
    user.hears("produce table x", 1, "compacted, so each record needs a key");
    user.hears("produce lrage x", 0, "topic lrage is new");
    user.hears("topic create brief -c retention.ms=1d", 0, "");
    user.hears("topic create timed -c message.timestamp.type=CreateTime", 0, "");
    let old = "\"2001-01-01\"";
    for (topic, time, code, text) in [
        ("large", "10", 1, "no unit"),
        ("large", old, 0, "stay for seven days"),
        ("brief", old, 1, "a longer retention.ms"),
        ("timed", old, 1, "a longer retention.ms"),
    ] {
        user.hears(
            &format!(r#"produce {topic} -i json {{"value":"","timestamp":{time}}}"#),
            code,
            text,
        );
    }
}

#[test]
fn a_stopped_group_names_the_partitions_without_a_commit() {
    let user = User::with(&[TopicSpec::new("t", 3, 1)]);
    user.hears("produce t -p 1 a b", 0, "");
    user.hears("group reset-offsets g -t t:0 --to-earliest --execute", 0, "");
    let text = "Not checked: the lag in t-1, because no offset is committed there: up to 2 more records";
    user.hears("group describe g", 0, text);
}

#[test]
fn a_lower_retention_comes_with_a_warning_and_the_command_that_reverts_it() {
    let user = User::with(&[TopicSpec::new("t", 1, 1).config("retention.ms", "9000")]);
    for (line, text) in [
        ("topic alter t -c retention.ms=7 --dry-run", "older than 7 ms"),
        ("topic alter t -c retention.ms=7", "alter t --config retention.ms=9000"),
        (
            "config alter topic t -c retention.bytes=1",
            "topic t --delete-config retention.bytes",
        ),
        (
            "config alter broker --default -c log.retention.ms=7",
            "--default --delete-config log.retention.ms",
        ),
    ] {
        user.hears(line, 0, text);
    }
}

#[test]
fn records_that_are_left_out_or_repeated_are_named_and_unread_ones_stay() {
    let user = User::with(&[TopicSpec::new("t", 1, 1)]);
    user.hears("produce t a b c", 0, "");
    user.hears("consume t -e", 0, "up to 3 older ones");
    user.hears("consume t -e --since 10", 0, "as in 10s");
    let reset = |rest: &str| format!("group reset-offsets -t t --execute {rest}");
    user.hears(&reset("g --to-timestamp 1798553840"), 2, "1798553840000");
    user.hears(&reset("g --to-earliest"), 0, "");
    user.hears(&reset("g --to-timestamp 3600"), 1, "as in 3600s");
    user.hears(&reset("g --to-timestamp 2001-01-01T10:00+01"), 0, "T09:00:00Z");
    user.hears(&reset("w --share --to-earliest"), 0, "");
    for group in ["g", "w --share"] {
        let mut command = user.spawn(&format!("consume t -g {group}"));
        command.stdout.take().unwrap().read_exact(&mut [0; 2]).unwrap();
        ends(command, 0, "");
        let rest = user.spawn(&format!("consume t -e -g {group}")).wait_with_output();
        assert_eq!(rest.unwrap().stdout, b"b\nc\n", "{group}");
    }
    user.hears("consume t -e -g w", 1, "add --share");
    user.hears("consume t -e -g g --share", 1, "leave out --share");
    for (topic, text) in [("dlq.missing", "doesn't exist"), ("t", "doesn't begin with dlq.")] {
        user.hears(
            &format!("config alter group w -c errors.deadletterqueue.topic.name={topic}"),
            0,
            text,
        );
    }
}
