//! `klamm mirror copy-back`.

use cluster::wait_until;
use rdkafka::consumer::Consumer as _;
use rdkafka::producer::Producer as _;

use super::clients::{ORDERS, PATIENCE, Place};
use super::sites::{STOP, Site, nodes, nodes_with_acls, two_sites};

const COPY_BACK: &str = "mirror copy-back old";
const SECOND: Place = ("orders", 1);

/// The committed records without their offsets.
fn contents(site: &Site, place: Place) -> Vec<(String, String)> {
    site.read(place)
        .into_iter()
        .map(|seen| (seen.value, seen.rest))
        .collect()
}

#[test]
fn committed_records_return_once_and_groups_go_on_with_the_same_record() {
    let (old, new) = two_sites(&nodes(1));
    old.write(ORDERS, "a b");
    old.commit("early", ORDERS, 0);
    new.run("mirror start old --wait");
    new.commit("early", ORDERS, 1);
    new.says(
        COPY_BACK,
        "Copied 0 records to the source, and set the offsets of 1 group (early)",
    );
    assert_eq!(old.committed("early", ORDERS), 1);

    new.run(STOP);
    new.begin(ORDERS, "aborted").abort_transaction(PATIENCE).unwrap();
    new.wait_for_offset(ORDERS, 4);
    new.begin(ORDERS, "c d").commit_transaction(PATIENCE).unwrap();
    new.wait_for_offset(ORDERS, 7);
    let open = new.begin(ORDERS, "e");
    new.write(SECOND, "x y");
    new.commit("before-c", ORDERS, 3);
    new.commit("at-the-end", ORDERS, 7);
    new.refuses(&format!("{COPY_BACK} --dry-run"), "Would copy 4 records");
    old.comes_to_have(ORDERS, "0:a 1:b");
    new.refuses(COPY_BACK, "a transaction is open here");
    old.comes_to_have(ORDERS, "0:a 1:b 2:c 3:d");

    open.commit_transaction(PATIENCE).unwrap();
    new.wait_for_offset(ORDERS, 9);
    new.commit("before-d", ORDERS, 5);
    new.commit("at-the-end", ORDERS, 9);
    let member = new.consumer("before-d");
    member.subscribe(&["orders"]).unwrap();
    wait_until("the member's first record", 60, || Ok(member.poll(PATIENCE).map(drop))).unwrap();
    assert!(
        new.refuses(COPY_BACK, "Copied 1 record ")
            .contains("group before-d: it still has members here")
    );
    drop(member);
    new.comes_to_say(COPY_BACK, "restart the clients");
    old.comes_to_have(ORDERS, "0:a 1:b 2:c 3:d 4:e");
    assert_eq!(contents(&old, ORDERS), contents(&new, ORDERS));
    assert_eq!(old.read(SECOND), new.read(SECOND));
    assert_eq!(
        ["early", "before-c", "before-d", "at-the-end"].map(|group| old.committed(group, ORDERS)),
        [1, 2, 3, 5]
    );

    old.commit("early", ORDERS, 4);
    new.refuses(COPY_BACK, "group early: it is further on the source");
    new.run(&format!("{COPY_BACK} --further keep"));
    assert_eq!(old.committed("early", ORDERS), 4);
    new.run(&format!("{COPY_BACK} --further rewind"));
    assert_eq!(old.committed("early", ORDERS), 1);
}

#[test]
fn a_killed_run_is_finished_without_a_duplicate() {
    let (old, new) = two_sites(&nodes(1));
    new.run("mirror start old --wait");
    new.run(STOP);
    // The low limit makes many small batches, between which the kill can fall.
    old.run("config alter topic orders --config max.message.bytes=1000");
    new.write(
        ORDERS,
        &Vec::from_iter((0..20_000).map(|number| number.to_string())).join(" "),
    );
    let killed = new.spawn(COPY_BACK);
    old.wait_for_offset(ORDERS, 1);
    drop(killed);
    // Not even two runs at a time write a record twice.
    let _rival = new.spawn(COPY_BACK);
    new.comes_to_say(COPY_BACK, "restart the clients");
    assert!(old.read(ORDERS) == new.read(ORDERS));
}

#[test]
fn new_partitions_other_writes_and_deleted_records_are_refused_before_any_write() {
    let (old, new) = two_sites(&nodes(1));
    new.run("mirror start old --wait");
    new.run(STOP);
    new.run("topic create fresh");
    new.run("topic alter orders --partitions 3");
    new.write(ORDERS, "a");
    new.write(("orders", 2), "n");
    assert!(!new.run("mirror describe old").contains("no leader"));
    new.refuses(COPY_BACK, "partition orders-2: it was created here after the stop");
    old.run("topic alter orders --partitions 3");
    assert!(
        new.says(COPY_BACK, "Copied 2 records")
            .contains("topic fresh: it didn't come from this mirror")
    );

    new.write(("orders", 2), "o");
    old.write(ORDERS, "foreign");
    new.write(SECOND, "x y");
    new.delete_before(SECOND, 1);
    let output = new.refuses(
        COPY_BACK,
        "orders-0: the source's log has grown by other writes, from offset 1 on",
    );
    assert!(output.contains("orders-1: the records from the stop at offset 0 to offset 0 were deleted here"));
    old.comes_to_have(("orders", 2), "0:n");
}

#[test]
fn a_repartition_topic_returns_without_the_records_that_its_job_has_processed_and_deleted() {
    let ((old, new), place) = (two_sites(&nodes(1)), ("job-repartition", 0));
    old.run("topic create job-repartition --config retention.ms=-1");
    new.run("mirror start old --wait");
    new.run(STOP);
    new.write(place, "a b c");
    new.commit("job", place, 0);
    new.delete_before(place, 1);
    new.refuses(COPY_BACK, "were deleted here");
    new.commit("job", place, 1);
    new.says(COPY_BACK, "Copied 2 records");
    new.write(place, "d");
    new.commit("job", place, 2);
    new.delete_before(place, 2);
    new.run(COPY_BACK);
    old.comes_to_have(place, "0:b 1:c 2:d");
    assert_eq!(old.committed("job", place), 1);
}

#[test]
fn an_abort_on_the_source_leaves_the_way_open_and_a_dry_run_knows_its_limits() {
    let (old, new) = two_sites(&nodes(1));
    let open = old.begin(ORDERS, "open");
    new.run("mirror start old --wait");
    new.catch_up();
    new.run("mirror stop old --force --yes");
    open.abort_transaction(PATIENCE).unwrap();
    old.wait_for_offset(ORDERS, 2);
    new.catch_up();

    new.write(ORDERS, "a");
    let limit = "config alter topic orders --config message.timestamp.before.max.ms";
    old.run(&format!("{limit}=60000"));
    new.comes_to_say(
        &format!("{COPY_BACK} --dry-run"),
        "message.timestamp.before.max.ms refuses the record",
    );
    old.run(&format!("{limit}={}", i64::MAX));
    new.wait_for_offset(ORDERS, 3);
    new.comes_to_say(COPY_BACK, "Copied 1 record ");
    new.write(ORDERS, "b");
    new.says(COPY_BACK, "Copied 1 record ");
    old.comes_to_have(ORDERS, "2:a 3:b");
}

#[test]
fn records_return_only_to_their_readers() {
    let (old, new) = two_sites(&nodes_with_acls(1));
    old.run("acl allow app read --topic orders");
    old.run("acl allow eve read --topic orders");
    new.run("mirror start old --wait");
    new.run(STOP);
    new.run("acl remove eve");
    new.says(COPY_BACK, "Copied 0 records");
    new.write(ORDERS, "secret");
    new.refuses(COPY_BACK, "User:eve may read it on the source, but not here");
    assert!(old.read(ORDERS).is_empty());
    new.says(
        &format!("{COPY_BACK} --accept-new-readers --dry-run"),
        "Would copy 1 record",
    );
    old.run("acl remove eve");
    new.says(COPY_BACK, "Copied 1 record");
}
