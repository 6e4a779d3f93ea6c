//! Consumers and share groups read records that only the bucket has.

use cluster::{ConsoleProcess, wait_until};
use rdkafka::producer::Producer as _;

use super::tiered::{PATIENCE, Tiered};

#[test]
fn old_records_are_found_by_offset_and_by_time() {
    let tiered = Tiered::start(1);
    let producer = tiered.producer(None);
    tiered.fill(&producer, 0..100);
    tiered.run("config alter topic old -c local.retention.ms=-2");
    tiered.send(&producer, 100..105);

    tiered.assert_holds(0..105);
    assert_eq!(tiered.consume("--offset 42 -n 2"), [42, 43]);
    let special = ["-1", "-2", "-3", "-4", "-5", "-6"].map(|time| tiered.offset(time).unwrap());
    assert_eq!(special, [105, 0, 104, 100, 99, 100]);
    let by_time = [0, 57, 99, 102, 105].map(|number| tiered.offset(&(tiered.time_of(number) - 1).to_string()).unwrap());
    assert_eq!(by_time, [0, 57, 99, 102, -1]);

    let size = tiered.await_problems(&[])["bucket"]["sizeBytes"].as_f64().unwrap();
    let metric = |name| {
        tiered.metric(&format!(
            "kafka_server_brokertopicmetrics_remote{name}{{topic=\"old\"}}"
        ))
    };
    assert!(size > 20_000.0 && metric("copybytes_total") >= size && metric("fetchbytes_total") >= size);
    assert_eq!([metric("logsizebytes"), metric("copylagbytes")], [size, 0.0]);
    assert!(tiered.run("cluster describe").contains("upload lag 0 B"));
    let console = ConsoleProcess::start(&tiered.cluster.bootstrap(), &[]).unwrap();
    let overview = || Ok(console.visitor().get("/")?.body.contains(" to upload").then_some(()));
    wait_until("the bucket on the overview", 60, overview).unwrap();
}

#[test]
fn read_committed_skips_an_aborted_transaction_of_several_pieces() {
    let tiered = Tiered::start(1);
    let producer = tiered.producer(Some("writer"));
    producer.init_transactions(PATIENCE).unwrap();
    for (numbers, commits) in [(0..10, true), (10..80, false), (80..90, true)] {
        producer.begin_transaction().unwrap();
        tiered.send(&producer, numbers);
        if commits {
            producer.commit_transaction(PATIENCE).unwrap();
        } else {
            producer.abort_transaction(PATIENCE).unwrap();
        }
    }
    tiered.await_offset("earliest-local", 93);

    let committed = Vec::from_iter((0..10).chain(80..90));
    assert_eq!(tiered.consume("--from-beginning -n 20"), committed);
    assert_eq!(tiered.consume("--offset 45 -n 1"), [80]);
    assert_eq!(
        tiered.consume("--offset 45 -n 1 --isolation-level read_uncommitted"),
        [44]
    );
    tiered
        .run("config alter group careful -c share.auto.offset.reset=earliest -c share.isolation.level=read_committed");
    assert_eq!(tiered.consume("--share -g careful -n 20"), committed);
    tiered.run(
        "config alter group ordered -c share.auto.offset.reset=earliest -c share.isolation.level=read_committed \
         -c klamm.share.order=key",
    );
    assert_eq!(tiered.consume("--share -g ordered -n 20"), committed);
}

#[test]
fn a_share_group_starts_at_a_time_in_the_bucket_and_its_dead_letters_have_their_records() {
    let tiered = Tiered::start(1);
    tiered.fill(&tiered.producer(None), 0..100);
    tiered.run("topic create dlq.old -p 1 -c errors.deadletterqueue.group.enable=true");
    tiered.run(
        "config alter group workers -c share.auto.offset.reset=by_duration:PT970H30M \
         -c errors.deadletterqueue.topic.name=dlq.old -c errors.deadletterqueue.copy.record.enable=true",
    );
    assert_eq!(tiered.consume("--share -g workers --acknowledge reject -n 1"), [30]);
    assert_eq!(tiered.run("consume dlq.old --from-beginning -n 1"), "30\n");
    assert_eq!(
        tiered.consume("--share -g workers --exit-at-end"),
        Vec::from_iter(31..100)
    );
}
