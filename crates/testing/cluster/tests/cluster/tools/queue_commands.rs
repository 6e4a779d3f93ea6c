//! Klamm's own commands for share groups, on one node.

use std::process::{Child, Command, Stdio};
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, klamm_binary, wait_until};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use serde_json::{Value, json};

const DEAD_LETTERS: &str = "-c errors.deadletterqueue.topic.name=dlq.jobs";
const TAKE: &str = "consume jobs --share -g workers";

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&words(line)).unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "klamm {line}: {said}");
    String::from_utf8(output.stdout).unwrap()
}

fn json_of(cluster: &Cluster, line: &str) -> Value {
    cluster.klamm_json(&words(line)).unwrap()
}

fn assert_refused(cluster: &Cluster, line: &str, reason: &str) {
    let output = cluster.klamm(&words(line)).unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && said.contains(reason),
        "klamm {line}: {said}"
    );
}

/// A node with the topics `jobs` and `dlq.jobs`, and the share group `workers` with these settings.
fn queue(settings: &str) -> Cluster {
    let builder = ClusterBuilder::new(1).property("share.coordinator.state.topic.num.partitions", "1");
    let builder = builder.property("transaction.state.log.num.partitions", "1");
    let cluster = builder.start().unwrap();
    run(&cluster, "topic create jobs -p 2");
    run(
        &cluster,
        "topic create dlq.jobs -p 1 -c errors.deadletterqueue.group.enable=true",
    );
    run(&cluster, &format!("config alter group workers {settings}"));
    run(
        &cluster,
        "group reset-offsets workers --share -t jobs --to-earliest --execute",
    );
    cluster
}

/// Waits until the description of partition 1 fulfils the condition, and returns it.
fn partition_when(cluster: &Cluster, is_reached: impl Fn(&Value) -> bool) -> Value {
    wait_until("the state of jobs-1", 30, || {
        let partition = json_of(cluster, "group describe workers")[0]["partitions"][1].clone();
        anyhow::ensure!(is_reached(&partition), "{partition}");
        Ok(Some(partition))
    })
    .unwrap()
}

/// Rejects records, and waits for their dead letters.
fn reject(cluster: &Cluster, count: u32) {
    run(cluster, &format!("{TAKE} --acknowledge reject -n {count}"));
    partition_when(cluster, |partition| partition["lag"] == 0);
}

/// A process that is killed when the test ends.
struct Killed(Child);

impl Drop for Killed {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
    }
}

#[test]
fn a_record_that_was_not_written_out_is_shown_in_flight_and_comes_again() {
    let cluster = queue("-c share.delivery.count.limit=4");
    // The record is larger than a pipe, and nothing reads the pipe.
    let value = "x".repeat(100_000);
    run(&cluster, &format!("produce jobs -p 1 {value}"));
    let blocked = Command::new(klamm_binary().unwrap())
        .args(words(&format!("{TAKE} -f %v%v%v%v%v%v%v%v%v%v%v%v")))
        .env("KLAMM_BOOTSTRAP", cluster.bootstrap())
        .stdout(Stdio::piped())
        .spawn();
    let mut blocked = Killed(blocked.unwrap());
    let held = partition_when(&cluster, |partition| partition["inFlight"][0]["state"] == "acquired");
    let group = json_of(&cluster, "group describe workers")[0].take();
    assert_eq!(held["inFlight"][0]["member"], group["members"][0]["member"]);
    assert!(held["inFlight"][0]["timeLeftMs"].is_u64() && held["lag"] == 1, "{held}");
    assert_eq!(
        json!([group["type"], group["settings"]["deliveryLimit"]]),
        json!(["share", 4])
    );
    assert!(run(&cluster, "group describe workers").contains("klamm-cli"));
    assert_refused(&cluster, "group delete workers", "NON_EMPTY_GROUP");
    assert_refused(
        &cluster,
        "group reset-offsets workers --all-topics --to-latest",
        "has members",
    );

    drop(blocked.0.stdout.take());
    wait_until("the end of the command", 30, || Ok(blocked.0.try_wait()?)).unwrap();
    let again = json_of(&cluster, &format!("{TAKE} -n 1"));
    assert_eq!(json!([again["offset"], again["deliveryCount"]]), json!([0, 2]));
}

#[test]
fn a_queue_is_read_delayed_reset_and_deleted() {
    let cluster = queue("-c klamm.share.retry.delay.ms=200000");
    run(&cluster, "produce jobs -p 1 a b c");
    assert_eq!(run(&cluster, &format!("{TAKE} -n 1 --acknowledge release")), "a\n");
    let next = json_of(&cluster, &format!("{TAKE} -n 1"));
    assert_eq!(json!([next["value"], next["deliveryCount"]]), json!(["b", 1]));
    let waiting = partition_when(&cluster, |partition| partition["lag"] == 2);
    assert_eq!(waiting["inFlight"][0]["state"], "delayed");
    assert!(run(&cluster, "group describe").contains("jobs-1 has a lag of 2, and no member"));

    run(&cluster, "group reset-offsets workers -t jobs:1 --shift-by 1 --execute");
    assert_eq!(run(&cluster, &format!("{TAKE} --exit-at-end")), "b\nc\n");
    assert_refused(&cluster, &format!("{TAKE} --filter a"), "cannot be used with");
    assert_refused(&cluster, &format!("{TAKE} --from-beginning"), "reset-offsets workers");
    assert_eq!(json_of(&cluster, "group list")[0]["type"], "share");
    run(&cluster, "group delete workers");

    let measured = json_of(&cluster, "bench queue --members 3 --poll-records 10 --records 3000");
    assert_eq!(json!([measured["accepted"], measured["failed"]]), json!([3_000, 0]));
    assert!(measured["recordsPerSecond"].as_f64().unwrap() > 0.0, "{measured}");
    assert_eq!(json_of(&cluster, "group list"), json!([]));
}

#[test]
fn the_benchmark_passes_a_stuck_record_with_the_order_and_compares_a_consumer_group() {
    let cluster = queue(DEAD_LETTERS);
    // These are more records than the window holds.
    let ordered = "--records 3000 --keys 100 --stuck --group-config klamm.share.order=key";
    for (load, accepted) in [(ordered, 2_999), ("--records 20 --work 1ms --consumer-group", 20)] {
        let line = format!("bench queue --members 2 --duration 2m {load}");
        assert_eq!(json_of(&cluster, &line)["accepted"], accepted, "{line}");
    }
}

#[test]
fn an_ordered_queue_names_the_record_that_holds_up_its_key_and_a_redrive_warns() {
    let cluster = queue("-c klamm.share.order=key -c klamm.share.retry.delay.ms=200000");
    run(&cluster, "produce jobs -p 1 --fixed-key customer-7 a b c");
    assert_eq!(run(&cluster, &format!("{TAKE} -n 1 --acknowledge release")), "a\n");
    run(&cluster, "produce jobs -p 1 --fixed-key customer-8 d");
    assert_eq!(run(&cluster, &format!("{TAKE} -n 1")), "d\n");
    let partition = partition_when(&cluster, |partition| partition["order"]["unfinished"] == 3);
    let blocker = &partition["order"]["blockers"][0];
    assert_eq!(
        json!([blocker["record"]["firstOffset"], blocker["waiting"]]),
        json!([0, 2])
    );
    let text = run(&cluster, "group describe workers");
    assert!(
        text.contains("ordered by key") && text.contains("hold others up"),
        "{text}"
    );
    assert!(!text.contains("customer-7"), "{text}");

    let redrive = cluster.klamm(&words("group redrive workers --from dlq.jobs --dry-run"));
    assert!(String::from_utf8_lossy(&redrive.unwrap().stderr).contains("after the later records of its key"));
}

#[test]
fn dead_letters_go_back_once_from_their_copy_or_from_the_source() {
    let cluster = queue(DEAD_LETTERS);
    run(&cluster, "produce jobs -p 1 --fixed-key k1 --header trace=1 bare");
    reject(&cluster, 1);
    run(
        &cluster,
        "config alter group workers -c errors.deadletterqueue.copy.record.enable=true",
    );
    run(&cluster, "produce jobs -p 1 --fixed-key k2 --header trace=2 copied");
    reject(&cluster, 1);
    run(&cluster, "produce dlq.jobs stranger");

    let both = json!([{"topic": "jobs", "partition": 1, "records": 2}]);
    for (options, sent) in [("--dry-run", &both), ("", &both), ("", &json!([]))] {
        let result = json_of(&cluster, &format!("group redrive workers {options}"));
        assert_eq!(result["partitions"], *sent, "{options}");
    }
    let again = run(&cluster, &format!("{TAKE} --exit-at-end -f %p,%k,%v,%h"));
    assert_eq!(again, "1,k1,bare,trace=1\n1,k2,copied,trace=2\n");

    // The headers name an offset that the topic doesn't have.
    let headers = ["topic=jobs", "partition=1", "offset=99", "group=workers"];
    let headers = headers
        .map(|header| format!("--header __dlq.errors.{header}"))
        .join(" ");
    let produce = format!("produce dlq.jobs {headers} --empty-as-null");
    let produced = cluster.klamm(&[words(&produce), vec![""]].concat()).unwrap();
    assert!(produced.status.success(), "{produced:?}");
    for _ in 0..2 {
        assert_refused(&cluster, "group redrive workers", "jobs-1 has no record at offset 99");
    }
    assert_eq!(
        json_of(&cluster, "group redrive workers --skip-unsendable")["unsendable"],
        1
    );
    assert_eq!(json_of(&cluster, "group redrive workers")["unsendable"], 0);

    run(&cluster, "topic create dlq.closed -p 1");
    for (topic, problem) in [
        ("jobs", "doesn't begin with dlq."),
        ("dlq.missing", "doesn't exist"),
        ("dlq.closed", "doesn't allow them"),
    ] {
        let setting = format!("errors.deadletterqueue.topic.name={topic}");
        run(&cluster, &format!("config alter group workers -c {setting}"));
        let described = run(&cluster, "group describe workers");
        assert!(described.contains(problem), "{described}");
    }
}

#[test]
fn a_redrive_repeats_records_for_other_groups_only_on_request() {
    let cluster = queue(DEAD_LETTERS);
    run(&cluster, "produce jobs -p 1 a");
    reject(&cluster, 1);
    run(&cluster, "group reset-offsets billing -t jobs --to-latest --execute");
    run(
        &cluster,
        "group reset-offsets audit --share -t jobs --to-latest --execute",
    );
    run(
        &cluster,
        "group reset-offsets watchers -t dlq.jobs --to-latest --execute",
    );
    assert_refused(&cluster, "group redrive workers", "twice: audit, billing\n");
    assert_eq!(run(&cluster, "consume jobs --from-beginning -e"), "a\n");
    run(&cluster, "group redrive workers --repeat-for-others");
    assert_eq!(run(&cluster, &format!("{TAKE} -n 1")), "a\n");
}

#[test]
fn an_unsendable_letter_is_named_and_holds_up_no_other() {
    let cluster = queue(DEAD_LETTERS);
    run(&cluster, &format!("produce jobs -p 1 a b {} c", "x".repeat(5_000)));
    let latin = b"gr\xf6sse".to_vec();
    #[expect(unsafe_code, reason = "rdkafka takes a header's name only as text")]
    // SAFETY: rdkafka only passes the bytes on.
    let key = unsafe { str::from_utf8_unchecked(&latin) };
    let headers = OwnedHeaders::new().insert(Header { key, value: Some("1") });
    let record = BaseRecord::<(), _>::to("jobs").partition(1).payload("odd");
    let producer: BaseProducer = cluster.client().create().unwrap();
    producer.send(record.headers(headers)).unwrap();
    producer.flush(Duration::from_secs(30)).unwrap();
    let read = json_of(&cluster, "consume jobs --last 1 -n 1");
    assert_eq!(read["headers"][0]["nameHex"], "6772f6737365");
    run(&cluster, "produce jobs -p 1 d");
    reject(&cluster, 6);

    run(&cluster, "config alter topic jobs -c max.message.bytes=1000");
    assert_refused(&cluster, "group redrive workers", "offset 2 of dlq.jobs-0 is refused");
    assert_eq!(
        json_of(&cluster, "group redrive workers --skip-unsendable")["unsendable"],
        2
    );
    assert_eq!(run(&cluster, &format!("{TAKE} -n 4")), "a\nb\nc\nd\n");
}

#[test]
fn added_partitions_warn_of_the_ordered_groups_of_that_topic() {
    let cluster = queue("-c klamm.share.order=key");
    for (topic, warns) in [("jobs --dry-run", true), ("jobs", true), ("dlq.jobs", false)] {
        let output = cluster.klamm(&words(&format!("topic alter {topic} -p 3"))).unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{said}");
        assert_eq!(said.contains("group workers keeps the order"), warns, "{topic}: {said}");
    }
}

#[test]
fn a_failing_record_that_fills_the_window_needs_care() {
    let mut cluster = queue("-c klamm.share.order=key -c share.partition.max.record.locks=100");
    run(
        &cluster,
        &format!("produce jobs -p 1 --key-separator : {}", "k:v ".repeat(101)),
    );
    // At the delivery limit, the partition stays loaded without a member.
    run(&cluster, &format!("{TAKE} --acknowledge release -n 5"));
    assert_eq!(cluster.describe().unwrap()["needsCare"][0]["kind"], "queueBlocked");
    let (_, metrics) = cluster.node(1).unwrap().http_get("metrics").unwrap();
    let series = r#"klamm_share_group_blocked_records{group="workers",topic="jobs",partition="1"} 100"#;
    assert!(metrics.contains(series), "{metrics}");
    run(&cluster, &format!("{TAKE} -n 1"));
    assert_eq!(cluster.describe().unwrap()["needsCare"], json!([]));
}

#[test]
fn a_job_outlasts_the_default_delivery_limit_and_needs_care() {
    let cluster = queue("-c share.auto.offset.reset=earliest");
    run(&cluster, "produce jobs -p 1 job");
    run(&cluster, &format!("{TAKE} --acknowledge release -n 5"));
    assert_eq!(cluster.describe().unwrap()["needsCare"][0]["kind"], "queueBlocked");
    let described = run(&cluster, "group describe workers");
    assert!(
        described.contains("no delivery limit") && described.contains("delivery 5 of offset 0"),
        "{described}"
    );
    assert_eq!(run(&cluster, &format!("{TAKE} -n 1")), "job\n");
    assert_eq!(cluster.describe().unwrap()["needsCare"], json!([]));
}

const LATE_RETRIES: &str = "-c klamm.share.retry.delay.ms=300000";

/// In a queue with [`LATE_RETRIES`], lets the record `a` fail once, and finishes the later `b`.
fn half_done(cluster: Cluster) -> Cluster {
    run(&cluster, "produce jobs -p 1 a b c");
    assert_eq!(run(&cluster, &format!("{TAKE} --acknowledge release -n 1")), "a\n");
    assert_eq!(run(&cluster, &format!("{TAKE} -n 1")), "b\n");
    run(&cluster, "config alter group workers -c klamm.share.retry.delay.ms=0");
    cluster
}

/// Checks that the group of [`half_done`] goes on, and that a new group with its name doesn't.
fn assert_goes_on(cluster: &Cluster, topic: &str) {
    let take = format!("consume {topic} --share -g workers -n 1");
    partition_when(cluster, |partition| {
        partition["topic"] == topic && partition["lag"] == 2
    });
    let first = json_of(cluster, &take);
    assert_eq!(json!([first["value"], first["deliveryCount"]]), json!(["a", 2]));
    assert_eq!(run(cluster, &take), "c\n");
    run(cluster, "group delete workers");
    run(
        cluster,
        "config alter group workers -c share.auto.offset.reset=earliest",
    );
    assert_eq!(json_of(cluster, &take)["deliveryCount"], 1);
}

#[test]
fn a_share_group_continues_its_whole_state_in_an_undeleted_topic() {
    let cluster = half_done(queue(LATE_RETRIES));
    run(&cluster, "topic delete jobs --yes");
    run(&cluster, "topic undelete jobs");
    assert_goes_on(&cluster, "jobs");
}

#[test]
fn a_share_group_continues_its_whole_state_in_a_rescued_topic() {
    let cluster = queue(&format!("{LATE_RETRIES} -c share.auto.offset.reset=earliest"));
    run(&cluster, "produce jobs x");
    run(&cluster, "topic delete jobs --yes");
    run(&cluster, "topic create jobs -p 2");
    let cluster = half_done(cluster);
    run(&cluster, "topic undelete jobs --replace");
    wait_until("the replaced logs", 30, || {
        let logs = json_of(&cluster, "log list");
        Ok(logs
            .as_array()
            .unwrap()
            .iter()
            .find(|log| log["partition"] == 1)
            .map(drop))
    })
    .unwrap();
    run(&cluster, "log rescue jobs --as aside");
    assert_goes_on(&cluster, "aside");
}

#[test]
fn a_running_member_gets_the_backlog_of_an_undeleted_topic() {
    let cluster = half_done(queue(LATE_RETRIES));
    run(&cluster, "topic delete jobs --yes");
    run(&cluster, "topic create jobs -p 2");
    let member = Command::new(klamm_binary().unwrap())
        .args(words(&format!("{TAKE} -n 2")))
        .env("KLAMM_BOOTSTRAP", cluster.bootstrap())
        .stdout(Stdio::piped())
        .spawn();
    let mut member = Killed(member.unwrap());
    partition_when(&cluster, |partition| partition["members"] == 1);
    run(&cluster, "topic undelete jobs --replace");
    let output = member.0.stdout.take().unwrap();
    let printed = std::thread::spawn(|| std::io::read_to_string(output));
    wait_until("the member's end", 60, || Ok(member.0.try_wait()?)).unwrap();
    assert_eq!(printed.join().unwrap().unwrap(), "a\nc\n");
}
