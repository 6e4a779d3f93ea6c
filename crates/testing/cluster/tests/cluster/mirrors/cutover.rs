//! The planned stop, the forced one, and the failback.

use rdkafka::error::RDKafkaErrorCode;
use rdkafka::producer::Producer as _;

use super::clients::{ORDERS, PATIENCE, delivered, send};
use super::sites::{STOP, Site, create, nodes, two_sites};

const OPEN: &str = "a transaction is open on the source";

#[test]
fn a_stop_gives_up_or_waits_with_its_producers_and_a_late_producer_is_reported() {
    let (old, new) = two_sites(&nodes(1));
    let open = old.begin(ORDERS, "a");
    new.run("mirror start old --wait");
    let refusal = |settings| {
        delivered(send(&new.producer(settings), ORDERS, "refused"))
            .unwrap_err()
            .rdkafka_error_code()
    };
    new.refuses(&format!("{STOP} --within 500ms"), "MIRRORING again");
    assert_eq!(refusal(&[]), Some(RDKafkaErrorCode::PolicyViolation));
    new.refuses(
        "produce orders x --timeout=60s",
        "klamm mirror stop old --topics orders",
    );
    let stop = new.spawn(STOP);
    stop.wait_for(OPEN);
    stop.interrupt().end(1, "MIRRORING again");
    assert_eq!(new.status()["state"], "MIRRORING");

    let stop = new.spawn(STOP);
    stop.wait_for(OPEN);
    let producer = new.producer(&[("enable.idempotence", "true")]);
    let waiting = ["c", "d"].map(|value| send(&producer, ORDERS, value));
    assert_eq!(refusal(&[("retries", "0")]), Some(RDKafkaErrorCode::NotEnoughReplicas));
    delivered(send(&open, ORDERS, "b")).unwrap();
    open.commit_transaction(PATIENCE).unwrap();
    stop.end(0, "Stopped 1 topic (orders)");
    waiting.into_iter().try_for_each(delivered).unwrap();
    new.comes_to_have(ORDERS, "0:a 1:b 3:c 4:d");

    old.write(ORDERS, "late later");
    new.refuses("mirror check old", "the source has 2 offsets beyond the stop");
    new.comes_to_say("mirror describe old", "the source has 2 offsets beyond the stop");
    assert_eq!(new.status()["recordsAfterStop"], 2);

    for site in [&old, &new] {
        site.run("topic alter orders --partitions 3");
    }
    old.write(("orders", 2), "added");
    new.comes_to_say("mirror check old", "orders-2: it was added");

    drop(open);
    old.run("topic delete orders");
    new.catch_up();
    new.says("mirror check old", "the source no longer has it");
    old.run("topic create orders --partitions 1 --config retention.ms=-1");
    old.write(ORDERS, "x y z");
    new.refuses("mirror check old", "created again on the source, and has got 3 offsets");
    new.comes_to_say("mirror describe old --output json", r#""recordsAfterStop": 3"#);
}

#[test]
fn after_a_forced_stop_the_old_primary_drops_its_tail_follows_and_takes_over_again() {
    let (mut old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a");
    let open = old.begin(ORDERS, "torn");
    new.run("mirror start old --wait");
    new.says("mirror pause old", "Paused 1 topic");
    open.commit_transaction(PATIENCE).unwrap();
    old.wait_for_offset(ORDERS, 3);
    old.write(ORDERS, "lost");
    old.run(&create("back", &new.0.bootstrap()));
    old.refuses(
        "mirror start back --truncate --yes",
        "mirrors topic orders from this cluster",
    );
    old.0.kill9(1).unwrap();

    let warning = new.refuses("mirror stop old --force", "add --yes");
    assert!(warning.contains("Open transactions in 1 partition are aborted"));
    assert_eq!(new.status()["state"], "PAUSED");
    new.says("mirror stop old --force --yes", "Stopped 1 topic");
    new.wait_for_offset(ORDERS, 3);
    new.write(ORDERS, "b c");
    assert_eq!(new.status()["answer"], "unchecked");

    old.0.restart(1).unwrap();
    old.wait_for_offset(ORDERS, 4);
    old.refuses("mirror start back", "--truncate");
    old.comes_to_say("mirror start back --truncate --dry-run", "The mirror can start");
    old.refuses("mirror start back --truncate", "drops up to 2 records in 1 partition");
    old.comes_to_have(ORDERS, "0:a 1:torn 3:lost");
    old.run("mirror start back --truncate --yes --wait");
    new.says("mirror check old", "the source follows this cluster now");
    old.run("mirror stop back --quiet-for 100ms");
    new.refuses("mirror check old --output json", r#""answer": "unchecked""#);
    old.says("mirror check back --records", "the same in 2 partitions");
    old.write(ORDERS, "d");
    old.comes_to_have(ORDERS, "0:a 3:b 4:c 5:d");
}

#[test]
fn a_failback_asks_before_it_deletes_a_log_that_the_sources_start_has_passed() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a");
    new.run("mirror start old --wait");
    new.run("mirror stop old --force --yes");
    old.write(ORDERS, "only-here");
    // A batch across the old log's end would show the difference, and make the partition FAILED.
    new.write(ORDERS, "b c");
    new.write(ORDERS, "d");
    new.delete_before(ORDERS, 3);

    old.run(&create("back", &new.0.bootstrap()));
    let warning = old.refuses("mirror start back --truncate", "add --yes");
    assert!(warning.contains("all its records are deleted"));
    old.comes_to_have(ORDERS, "0:a 1:only-here");
    old.run("mirror start back --truncate --yes --wait");
    old.comes_to_have(ORDERS, "3:d");
}

#[test]
fn a_stop_waits_for_the_records_above_the_sources_high_watermark() {
    let [mut old, new] = [nodes(2).voters(1), nodes(1)].map(|builder| Site(builder.start().unwrap()));
    // Node 1 leads throughout. Below the min ISR, a new leader might not know its high watermark.
    old.run(&format!(
        "kafka-topics --bootstrap-server {} --create --topic orders --replica-assignment 1:2 \
         --config min.insync.replicas=2 --config retention.ms=-1",
        old.0.bootstrap()
    ));
    old.write(ORDERS, "a");
    new.run(&format!(
        "{} --set groups.exclude=.*",
        create("old", &old.0.bootstrap())
    ));
    new.run("mirror start old");
    new.comes_to_say("topic list", "orders");
    new.catch_up();
    old.0.terminate(2).unwrap();
    delivered(send(&old.producer(&[("acks", "1")]), ORDERS, "b")).unwrap();
    new.comes_to_say("mirror describe old", "copied, 1 record and");
    let stop = new.spawn(STOP);
    stop.wait_for("the source holds them back");
    stop.wait_for("KafkaJS");
    old.0.restart(2).unwrap();
    stop.end(0, "Stopped 1 topic");
    new.comes_to_have(ORDERS, "0:a 1:b");
}
