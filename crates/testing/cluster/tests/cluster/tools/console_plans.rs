//! Each dialog of the console does what it states, and nothing if its plan has changed since.

use std::fs;
use std::process::Command;

use cluster::{Cluster, ClusterBuilder, ConsoleProcess, Reply, Visitor, klamm_binary, wait_until};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

const SECONDS: u64 = 60;

type Fields<'a> = &'a [(&'a str, &'a str)];

/// A cluster with a console that may change it.
struct Site {
    console: ConsoleProcess,
    cluster: Cluster,
}

/// An open dialog.
struct Dialog<'a> {
    visitor: Visitor,
    path: String,
    fields: Fields<'a>,
    preview: Reply,
}

impl Site {
    fn start(builder: &ClusterBuilder) -> Self {
        let cluster = builder.start().unwrap();
        let console = ConsoleProcess::start(&cluster.bootstrap(), &["--write"]).unwrap();
        Self { console, cluster }
    }

    fn run(&self, line: &str) -> Value {
        let words = Vec::from_iter(line.split(' ').chain(["--timeout=60s"]));
        self.cluster.klamm_json(&words).unwrap()
    }

    /// Writes each line of `input` as a record, with further options in `line`.
    fn produce(&self, line: &str, input: &str) {
        let file = NamedTempFile::new().unwrap();
        fs::write(&file, input).unwrap();
        let mut command = Command::new(klamm_binary().unwrap());
        command
            .arg("produce")
            .args(line.split(' '))
            .args(["-b", &self.cluster.bootstrap()]);
        assert!(
            command.stdin(file.reopen().unwrap()).status().unwrap().success(),
            "{line}"
        );
    }

    /// One field of each partition of a topic.
    fn partitions(&self, topic: &str, field: &str) -> Value {
        column(&self.run(&format!("topic describe {topic}"))[0]["partitions"], field)
    }

    fn committed(&self, group: &str) -> Value {
        column(
            &self.run(&format!("group describe {group}"))[0]["partitions"],
            "committed",
        )
    }

    /// Opens a dialog, and waits until it states `text`. A preview may rest on answers that are some seconds old.
    fn open<'a>(&self, query: &str, fields: Fields<'a>, text: &str) -> Dialog<'a> {
        let (mut visitor, path) = (self.console.visitor(), format!("/topics?do={query}"));
        let preview = wait_until(&format!("{text:?} in {query}"), SECONDS, || {
            let preview = visitor.post(&path, fields)?;
            anyhow::ensure!(stated(&preview).contains(text), "{}", stated(&preview));
            Ok(Some(preview))
        });
        Dialog {
            visitor,
            path,
            fields,
            preview: preview.unwrap(),
        }
    }

    fn refuses(&self, query: &str, fields: Fields<'_>, reason: &str) {
        let body = self.open(query, fields, reason).preview.body;
        assert!(!body.contains(r#"name="seen" value"#), "{query} has a plan");
    }
}

impl Dialog<'_> {
    /// Returns the notice on the next page.
    fn apply(mut self) -> String {
        let reply = self.visitor.confirm(&self.path, self.fields, &self.preview).unwrap();
        assert_eq!(reply.status, 303, "{}: {}", self.path, stated(&reply));
        text_of(&self.visitor.get("/topics").unwrap().body)
    }

    /// Presses the button, and expects another plan with `text` instead of the change.
    fn asks_again(mut self, text: &str) -> Self {
        self.preview = self.visitor.confirm(&self.path, self.fields, &self.preview).unwrap();
        assert_eq!(self.preview.status, 200, "{} was applied", self.path);
        let shown = stated(&self.preview);
        assert!(
            shown.contains("Nothing was changed yet") && shown.contains(text),
            "{shown}"
        );
        self
    }

    /// The replicas that each broker will have, from the table of a job.
    fn replicas_after(&self) -> Vec<usize> {
        let (_, table) = self.preview.body.split_once(r#"class="plan""#).unwrap();
        let rows = table.split("</table>").next().unwrap().split("<tr><td>").skip(1);
        let cells = rows.map(|row| text_of(row.split("<td>").nth(1).unwrap()));
        Vec::from_iter(cells.map(|cell| cell.rsplit(' ').next().unwrap().parse().unwrap()))
    }
}

fn column(rows: &Value, field: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[field].clone()).collect()
}

fn text_of(html: &str) -> String {
    html.split('<')
        .map(|piece| piece.split_once('>').map_or(piece, |(_, text)| text))
        .collect()
}

/// The words of a dialog's preview and of its error.
fn stated(reply: &Reply) -> String {
    let preview = reply.body.split(r#"id="preview""#).nth(1).unwrap_or(&reply.body);
    text_of(preview.split("<template").next().unwrap())
}

#[test]
fn the_dialogs_of_topics_and_records() {
    let builder = ClusterBuilder::new(1).property("klamm.schema.registry.listener", "127.0.0.1:0");
    let site = Site::start(&builder.property("num.partitions", "2"));
    let created = "Creates t with 2 partitions and a replication factor of 1";
    site.open("create-topic", &[("topic", "t")], created).apply();
    assert_eq!(site.partitions("t", "replicas"), json!([[1], [1]]));

    let record = [("key", "e"), ("value", "\"v\"")];
    let growth = site.open("add-partitions&topic=t", &[("partitions", "4")], "Adds 2 partitions");
    let write = site.open("produce&topic=t", &record, "3 bytes to partition 0");
    site.run("topic alter t --partitions 3");
    let write = write.asks_again("to partition 2");
    let avro = [("subject", "t-value"), ("type", "AVRO"), ("schema", "\"string\"")];
    let notice = site.open("register-schema", &avro, "first version").apply();
    assert!(notice.contains("Registered version 1 of t-value"), "{notice}");
    write.asks_again("encoded with version 1 of t-value").apply();
    assert_eq!(site.partitions("t", "endOffset"), json!([0, 0, 1]));
    growth.asks_again("Adds 1 partition to the present 3").apply();
    site.open(
        "send-again&topic=t&source=2-0",
        &[("target", "t"), ("partition", "3")],
        "7 bytes to partition 3",
    )
    .apply();
    assert_eq!(site.partitions("t", "endOffset"), json!([0, 0, 1, 1]));

    site.run("topic create maps");
    let proto = r#"syntax = "proto3"; message M { map<string, int32> m = 1; }"#;
    let proto = [("subject", "maps-value"), ("type", "PROTOBUF"), ("schema", proto)];
    site.open("register-schema", &proto, "first version").apply();
    let map = [("value", r#"{"m":{"a":1,"b":2,"c":3,"d":4,"e":5,"f":6,"g":7,"h":8}}"#)];
    site.open("produce&topic=maps", &map, "version 1 of maps-value").apply();

    site.run("topic create small -c cleanup.policy=compact -c max.message.bytes=200");
    site.run("topic alter t -c klamm.schema.value=id");
    site.run("group reset-offsets g -t t --to-latest --execute");
    let (long, owned) = ("x".repeat(200), "belongs to the schema registry");
    site.refuses("produce&topic=small", &[("value", "v")], "without a key");
    site.refuses(
        "produce&topic=small",
        &[("key", "k"), ("value", &long)],
        "exceeds the maximum",
    );
    site.refuses("produce&topic=t", &[("value", "v"), ("plain", "1")], "no schema id");
    site.refuses("produce&topic=_schemas", &record, owned);
    site.refuses(
        "send-again&topic=t&source=2-0",
        &[("target", "__consumer_offsets")],
        "internal topic",
    );
    site.refuses("empty-topic&topic=_schemas", &[], owned);
    site.refuses("empty-topic&topic=small", &[], "compact,delete");
    site.refuses("delete-topic&topic=_schemas", &[], owned);
    site.refuses("delete-topic&topic=__consumer_offsets", &[], "--purge");
    site.refuses("add-partitions&topic=t", &[("partitions", "100000000")], "refuses");
    site.refuses(
        "create-topic",
        &[("topic", "u"), ("partitions", "100000000")],
        "refuses",
    );

    let name = [("confirmation", "t")];
    let emptying = site.open("empty-topic&topic=t", &name, "up to 2 records");
    site.produce("t -p 3 --schema", "\"later\"\n");
    emptying.apply();
    assert_eq!(site.partitions("t", "startOffset"), json!([0, 0, 1, 1]));
    site.open("delete-topic&topic=t", &name, "It can be undeleted").apply();
    site.run("topic create t");
    site.produce("t", "newer\n");
    site.open("undelete-topic&topic=t", &[("replace", "1")], "records: up to 1 in 4")
        .apply();
    assert_eq!(site.partitions("t", "endOffset"), json!([0, 0, 1, 2]));
    assert_eq!(site.committed("g"), json!([0, 0, 1, 1]));
    let listed = || {
        Ok(site
            .console
            .visitor()
            .get("/topics?deleted=1")?
            .body
            .contains("t-new")
            .then_some(()))
    };
    wait_until("the topic that is set aside", SECONDS, listed).unwrap();
}

#[test]
fn retention_deletes_as_many_records_as_its_dialog_states() {
    let site = Site::start(&ClusterBuilder::new(1).property("log.retention.check.interval.ms", "100"));
    site.run(
        "topic create t --partitions 1 -c segment.bytes=1MB -c retention.ms=-1 -c message.timestamp.type=CreateTime",
    );
    // Two records fill a segment. The fourth is new, and keeps the third.
    for timestamp in ["3h", "3h", "3h", "now", "now"] {
        let record = json!({"timestamp": timestamp, "value": "x".repeat(400_000)});
        site.produce("t --input json", &record.to_string());
    }
    let starts_at = |offset: i64| {
        let found = || Ok((site.partitions("t", "startOffset") == json!([offset])).then_some(()));
        wait_until("the log start offset", SECONDS, found).unwrap();
    };
    let (by_age, by_size) = (
        "edit-config&topic=t&key=retention.ms",
        "edit-config&topic=t&key=retention.bytes",
    );
    site.open(by_age, &[("value", "7 days")], "deletes none of 5 records");
    site.open(by_age, &[("value", "30 min")], "deletes 2 of 5 records")
        .apply();
    starts_at(2);
    site.open(by_size, &[("value", "100KB")], "deletes 2 of 3 records")
        .apply();
    starts_at(4);
}

#[test]
fn the_dialogs_of_groups_and_access() {
    let authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
    let builder = ClusterBuilder::new(1).property("authorizer.class.name", authorizer);
    let site = Site::start(&builder.property("super.users", "User:ANONYMOUS"));
    site.run("topic create t u --partitions 1");
    site.produce("t", "a\nb\n");
    site.run("group reset-offsets g -t t --to-earliest --execute");

    let to = |time| [("to", "time"), ("time", time)];
    site.open("reset-offsets&group=g", &to("2999-01-01"), "in the future");
    let reset = site.open("reset-offsets&group=g", &[("to", "latest")], "skip 2 records");
    site.run("topic alter t --partitions 2");
    let reset = reset.asks_again("t-1");
    site.produce("t -p 0", "later\n");
    reset.apply();
    assert_eq!(site.committed("g"), json!([2, 0]));
    let notice = site
        .open(
            "undo-offsets&group=g",
            &[],
            "removes the group's offsets in 1 partition",
        )
        .apply();
    assert!(
        notice.contains("in 1 partition, and removed them in 1 partition"),
        "{notice}"
    );
    assert_eq!(site.committed("g"), json!([0]));

    let deletion = site.open("delete-group&group=g", &[("confirmation", "g")], "in 1 partition of t");
    site.run("group reset-offsets g -t u --to-earliest --execute");
    let deletion = deletion.asks_again("2 partitions of 2 topics");
    site.open(
        "delete-offsets&group=g&topic=t",
        &[("confirmation", "t")],
        "in 1 partition of t",
    )
    .apply();
    assert_eq!(
        column(&site.run("group describe g")[0]["partitions"], "topic"),
        json!(["u"])
    );
    deletion.asks_again("in 1 partition of u").apply();
    assert_eq!(site.run("group list"), json!([]));

    site.refuses(
        "add-acl",
        &[("user", "ann"), ("purpose", "consumer"), ("topic", "public, bulk")],
        "No topic can",
    );
    let role = [("user", "ann"), ("purpose", "consumer"), ("topic", "t")];
    site.open(
        "add-acl",
        &role,
        "Allow Read on topic t for ann\nAllow Describe on topic t for annWithout",
    )
    .apply();
    let operations = || column(&site.run("acl list"), "operation");
    assert_eq!(operations(), json!(["READ", "DESCRIBE"]));
    let user = [
        ("user", "ann"),
        ("password", "p"),
        ("repeated", "p"),
        ("keep-acls", "1"),
    ];
    site.open("create-user", &user, "already has 2 ACLs").apply();
    assert_ne!(site.run("user list"), json!([]));
    let deletion = site.open("delete-user&user=ann", &[("confirmation", "ann")], "removes its 2 ACLs");
    let acl =
        "delete-acl&resource=t&type=TOPIC&pattern=LITERAL&principal=User:ann&host=*&operation=READ&permission=ALLOW";
    site.open(acl, &[], "Allow Read on topic t for ann").apply();
    assert_eq!(operations(), json!(["DESCRIBE"]));
    site.refuses(acl, &[], "doesn't exist");
    deletion.asks_again("removes its 1 ACL").apply();
    assert_eq!([operations(), site.run("user list")], [json!([]), json!([])]);
}

#[test]
fn the_dialogs_of_brokers() {
    let builder = ClusterBuilder::new(2)
        .voters(1)
        .property("auto.leader.rebalance.enable", "false");
    let site = Site::start(&builder.property("klamm.balance.bytes.per.second", "1"));
    let reaches = |field: &str, expected: Value| {
        let found = || Ok((site.partitions("t", field) == expected).then_some(()));
        wait_until(&format!("{field} {expected}"), SECONDS, found).unwrap();
    };
    let job = |query: &str, text: &str| {
        let dialog = site.open(query, &[], text);
        let stated = dialog.replicas_after();
        dialog.apply();
        wait_until(&format!("the replicas {stated:?} after {query}"), SECONDS, || {
            let replicas = site.partitions("t", "replicas").to_string();
            Ok((["1", "2"].map(|id| replicas.matches(id).count()) == stated[..]).then_some(()))
        })
        .unwrap();
        stated
    };
    site.open("cordon&broker=2", &[], "no new replicas").apply();
    site.run("topic create t --partitions 2 --replication-factor 1");
    reaches("replicas", json!([[1], [1]]));
    for partition in ["t -p 0", "t -p 1"] {
        site.produce(partition, &format!("{}\n", "x".repeat(500_000)).repeat(20));
    }
    job("resume&broker=2", "take new replicas");
    site.open("balance", &[], "1 move").apply();
    let is_moving = || Ok(site.partitions("t", "replicas").to_string().contains('2').then_some(()));
    wait_until("the move", SECONDS, is_moving).unwrap();
    assert_eq!(job("cancel-balance", "will be cancelled"), [2, 0]);
    site.run("config alter broker --default --config klamm.balance.bytes.per.second=1GB");
    assert_eq!(job("balance", "1 move"), [1, 1]);
    assert_eq!(job("drain&broker=2", "will move to the other brokers"), [2, 0]);
    site.open("resume&broker=2", &[], "take new replicas").apply();

    site.run("cluster reassign t/0=2,1 t/1=1,2");
    reaches("replicas", json!([[2, 1], [1, 2]]));
    site.cluster.wait_for_isr("t", 2, SECONDS).unwrap();
    site.open("elect-leaders", &[], "Broker 2leads 1 more").apply();
    reaches("leader", json!([2, 1]));
    site.open("maintenance&broker=2", &[], "hand over its leaderships")
        .apply();
    reaches("leader", json!([1, 1]));
    site.refuses("elect-leaders", &[], "can't take over in 1 partition");
}
