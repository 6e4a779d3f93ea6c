//! Each cause of lag is produced with librdkafka, and `klamm group describe` and the console name it.
//!
//! Each story has a topic and a group of its name. Its records are dated back, so no story waits for them to age.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Result, ensure};
use cluster::{Cluster, ConsoleProcess, TopicSpec, wait_until};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use rdkafka::{Message as _, Offset, TopicPartitionList};
use serde_json::{Value, json};

const SECONDS: u64 = 240;
const TIMEOUT: Duration = Duration::from_secs(SECONDS);
const DAY_MS: i64 = 86_400_000;
/// With this `--stuck-after`, a slow machine makes no partition stuck.
const NEVER: &str = "1h";

struct Story<'a> {
    cluster: &'a Cluster,
    name: &'static str,
    producer: BaseProducer,
}

fn write(producer: &BaseProducer, (topic, partition): (&str, i32), count: usize, age_ms: i64) {
    let time = i64::try_from(UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap() - age_ms;
    for _ in 0..count {
        let record = BaseRecord::<(), str>::to(topic).partition(partition).timestamp(time);
        producer.send(record.payload("an order")).unwrap();
    }
    producer.flush(TIMEOUT).unwrap();
}

fn commit(consumer: &BaseConsumer, (topic, partition): (&str, i32), offset: i64) {
    let mut offsets = TopicPartitionList::new();
    offsets
        .add_partition_offset(topic, partition, Offset::Offset(offset))
        .unwrap();
    wait_until("a commit", SECONDS, || {
        Ok(Some(consumer.commit(&offsets, CommitMode::Sync)?))
    })
    .unwrap();
}

/// The offset of the next record.
fn read(consumer: &BaseConsumer) -> i64 {
    let next = wait_until("a record", SECONDS, || {
        Ok(consumer
            .poll(Duration::from_millis(100))
            .transpose()?
            .map(|record| record.offset()))
    });
    next.unwrap()
}

impl Story<'_> {
    fn backlog(&self, partition: i32, count: usize) {
        write(&self.producer, (self.name, partition), count, DAY_MS);
    }

    fn consumer(&self, protocol: &str) -> BaseConsumer {
        let mut config = self.cluster.client();
        config.set("group.id", self.name).set("client.id", self.name);
        config
            .set("group.protocol", protocol)
            .set("enable.auto.commit", "false");
        config.set("auto.offset.reset", "earliest").create().unwrap()
    }

    /// A member that has read its first record.
    fn member(&self, protocol: &str) -> BaseConsumer {
        let consumer = self.consumer(protocol);
        consumer.subscribe(&[self.name]).unwrap();
        read(&consumer);
        consumer
    }

    fn run(&self, line: &str) -> Result<Value> {
        self.cluster
            .klamm_json(&Vec::from_iter(line.split(' ').chain(["--timeout=60s"])))
    }

    /// Repeats `step` until the command names this cause and no other.
    fn cause(&self, kind: &str, stuck_after: &str, mut step: impl FnMut()) -> Value {
        let found = wait_until(kind, SECONDS, || {
            step();
            let groups = self.run(&format!("group describe {} --stuck-after {stuck_after}", self.name))?;
            let causes = &groups[0]["diagnosis"]["causes"];
            ensure!(causes[0]["kind"] == kind && causes[1].is_null(), "{groups}");
            Ok(Some(causes[0].clone()))
        });
        found.unwrap()
    }

    /// Checks that the command and the group's page both have this text.
    fn both_say(&self, kind: &str, text: &str) {
        let cause = self.cause(kind, NEVER, || ());
        assert!(cause["problem"].as_str().unwrap().contains(text), "{cause}");
        self.page_says(&format!("/group?name={}", self.name), text);
    }

    /// A new console samples at once. A running one pauses for up to a minute on a slow machine.
    fn page_says(&self, path: &str, text: &str) {
        let console = ConsoleProcess::start(&self.cluster.bootstrap(), &[]).unwrap();
        let mut visitor = console.visitor();
        let said = wait_until(text, SECONDS, || {
            let page = visitor.get(path)?.body;
            ensure!(page.contains(text), "{page}");
            Ok(Some(()))
        });
        said.unwrap();
    }
}

fn stuck(story: &Story<'_>) {
    story.backlog(0, 10);
    story.backlog(1, 10);
    let member = story.member("classic");
    commit(&member, (story.name, 0), 10);
    // Java's consumer also commits an unchanged offset again and again.
    let cause = story.cause("stuckPartition", "1s", || commit(&member, (story.name, 1), 4));
    assert_eq!(
        cause["partitions"],
        json!([{"topic": story.name, "partition": 1, "offset": 4}])
    );
}

fn transaction(story: &Story<'_>) {
    let mut config = story.cluster.client();
    config
        .set("transactional.id", "checkout")
        .set("transaction.timeout.ms", "900000");
    let producer: BaseProducer = config.create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    write(&producer, (story.name, 0), 1, DAY_MS);
    producer.commit_transaction(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    write(&producer, (story.name, 0), 5, DAY_MS);
    // A marker lies between this offset and the last stable offset.
    let member = story.member("classic");
    commit(&member, (story.name, 0), 1);
    story.both_say(
        "openTransaction",
        "at offset 1, before an open transaction. The oldest there is checkout",
    );
}

fn pending(story: &Story<'_>) {
    story.backlog(0, 10);
    let member = story.member("classic");
    commit(&member, (story.name, 0), 1);
    let mut config = story.cluster.client();
    config
        .set("transactional.id", "billing")
        .set("transaction.timeout.ms", "900000");
    let producer: BaseProducer = config.create().unwrap();
    producer.init_transactions(TIMEOUT).unwrap();
    producer.begin_transaction().unwrap();
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(story.name, 0, Offset::Offset(5)).unwrap();
    let group = member.group_metadata().unwrap();
    producer.send_offsets_to_transaction(&offsets, &group, TIMEOUT).unwrap();
    story.cause("pendingOffsets", "1s", || ());
    producer.abort_transaction(TIMEOUT).unwrap();
    story.cause("stuckPartition", "1s", || ());
}

fn absent(story: &Story<'_>) {
    story.backlog(0, 10);
    commit(&story.member("classic"), (story.name, 0), 1);
    story.both_say("noMembers", "no members, and a lag of 9 records");
    story.page_says("/", "Groups: <a");
}

fn rebalances(story: &Story<'_>) {
    story.backlog(0, 1);
    let mut member = None;
    story.cause("rebalances", "10s", || {
        drop(member.take());
        member = Some(story.member(story.name));
    });
}

fn quota(story: &Story<'_>) {
    story.backlog(0, 2_000);
    story.run("quota set consumer_byte_rate=10 --client-id quota").unwrap();
    let is_set = || Ok(story.run("quota list")?.get(0).map(|_| ()));
    wait_until("the quota", SECONDS, is_set).unwrap();
    let _member = story.member("classic");
    story.both_say("quota", "The quota consumer_byte_rate delays client quota at");
}

fn beyond(story: &Story<'_>) {
    story.backlog(0, 687);
    commit(&story.consumer("classic"), (story.name, 0), 999_999);
    story.both_say("offsetBeyondLog", "is 999,999, but the log ends at 687");
}

fn unread(story: &Story<'_>) {
    story.cluster.create_topic(&TopicSpec::new("old", 1, 1)).unwrap();
    write(&story.producer, ("old", 0), 10, DAY_MS);
    commit(&story.consumer("classic"), ("old", 0), 3);
    story.backlog(0, 1);
    let member = story.member("classic");
    commit(&member, (story.name, 0), 1);
    story.both_say("topicNotRead", "No member reads old any more");
    let delete = |topic: &str| story.run(&format!("group delete-offsets unread --topic {topic}"));
    let refusal = |topic: &str| format!("{:#}", delete(topic).unwrap_err());
    assert!(refusal("unread").contains("GROUP_SUBSCRIBED_TO_TOPIC"));
    assert_eq!(delete("old").unwrap()["partitions"], json!([0]));
    assert!(refusal("old").contains("has no offsets in topic old"));
    let group = story.run("group describe unread").unwrap()[0].take();
    assert_eq!(
        group["diagnosis"],
        json!({"causes": [], "unchecked": [], "isBehind": false})
    );
    assert_eq!(group["partitions"][0]["committed"], 1);
}

fn slow(story: &Story<'_>) {
    story.backlog(0, 5_000);
    let member = story.member("classic");
    let step = || commit(&member, (story.name, 0), read(&member) + 1);
    assert!(story.cause("catchingUp", "10s", step)["catchUpMs"].as_u64() > Some(0));
    story.cause("tooSlow", "10s", || {
        write(&story.producer, (story.name, 0), 500, 0);
        step();
    });
}

#[test]
fn each_cause_of_lag_is_named() {
    type Plot = fn(&Story<'_>);
    let plots: [(&str, Plot); 10] = [
        ("stuck", stuck),
        ("transaction", transaction),
        ("pending", pending),
        ("absent", absent),
        ("classic", rebalances),
        ("consumer", rebalances),
        ("quota", quota),
        ("beyond", beyond),
        ("unread", unread),
        ("slow", slow),
    ];
    let cluster = &Cluster::start(1).unwrap();
    std::thread::scope(|scope| {
        for (name, plot) in plots {
            cluster.create_topic(&TopicSpec::new(name, 2, 1)).unwrap();
            let producer = cluster.client().create().unwrap();
            scope.spawn(move || {
                plot(&Story {
                    cluster,
                    name,
                    producer,
                })
            });
        }
    });
}
