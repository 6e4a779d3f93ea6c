//! Transactions end as their producers decide, although their topic is deleted or replaced meanwhile (TXN-1, TXN-2,
//! TXN-4). librdkafka keeps its epoch from one transaction to the next, so only a stored outcome tells them apart.

use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::producer::{FutureProducer, Producer as _};
use rdkafka::{Offset, TopicPartitionList};

use super::undelete::create;
use crate::mirrors::clients::{ORDERS, PATIENCE, delivered, send};
use crate::mirrors::sites::{Site, nodes};

fn start() -> Site {
    let site = Site(nodes(1).property("auto.create.topics.enable", "false").start().unwrap());
    create(&site, "orders", "old");
    create(&site, "other", "");
    site
}

/// Adds an offset of the group `job` in `orders` to the producer's transaction.
fn send_offset(site: &Site, producer: &FutureProducer, offset: i64) {
    let consumer: BaseConsumer = site.0.client().set("group.id", "job").create().unwrap();
    let mut list = TopicPartitionList::new();
    list.add_partition_offset(ORDERS.0, ORDERS.1, Offset::Offset(offset))
        .unwrap();
    list.find_partition(ORDERS.0, ORDERS.1).unwrap().set_metadata("job");
    producer
        .send_offsets_to_transaction(&list, &consumer.group_metadata().unwrap(), PATIENCE)
        .unwrap();
}

#[test]
fn an_outcome_outlasts_the_next_transaction_and_a_kill() {
    let mut site = start();
    let [committed, aborted, open] = ["committed", "aborted", "open"].map(|word| site.begin(ORDERS, word));
    site.run("topic delete orders");
    committed.commit_transaction(PATIENCE).unwrap();
    aborted.abort_transaction(PATIENCE).unwrap();
    for producer in [&committed, &aborted] {
        producer.begin_transaction().unwrap();
        delivered(send(producer, ("other", 0), "next")).unwrap();
    }
    committed.abort_transaction(PATIENCE).unwrap();
    aborted.commit_transaction(PATIENCE).unwrap();
    site.0.kill9(1).unwrap();
    site.0.restart(1).unwrap();
    site.0.wait_for_brokers(1, 60).unwrap();

    let said = site.run("topic undelete orders --as back --accept-open-transactions");
    open.commit_transaction(PATIENCE).unwrap();
    site.comes_to_have(("back", 0), "0:old 1:committed 3:open");
    for fate in ["1 was committed", "2 was aborted", "3 ends as its producer decides"] {
        assert!(said.contains(fate), "{said}");
    }
}

#[test]
fn a_commit_in_the_replaced_topic_counts_there_and_not_for_an_earlier_transaction() {
    let site = start();
    let producer = site.begin(ORDERS, "aborted");
    site.run("topic delete orders");
    producer.abort_transaction(PATIENCE).unwrap();
    create(&site, "orders", "");
    let producer = site.begin(ORDERS, "newer");
    site.run("topic undelete orders --replace --accept-open-transactions");
    producer.commit_transaction(PATIENCE).unwrap();
    site.refuses("log rescue orders --replace", "the logs of an earlier topic");
    site.run("log rescue orders --as orders-new");
    site.comes_to_have(("orders-new", 0), "0:newer");
    site.wait_for_offset(ORDERS, 3);
    site.comes_to_have(ORDERS, "0:old");
}

#[test]
fn a_group_with_a_member_gets_the_offset_that_was_committed_after_the_deletion() {
    let site = start();
    site.write(ORDERS, "apple birch cedar");
    site.commit("job", ORDERS, 1);
    let producer = site.begin(("other", 0), "output");
    send_offset(&site, &producer, 3);
    site.run("topic delete orders");
    producer.commit_transaction(PATIENCE).unwrap();
    let _member = site.spawn("consume other -g job");
    site.comes_to_say("group describe job", "Stable");
    site.run("topic undelete orders");
    assert_eq!(site.committed("job", ORDERS), 3);

    site.run("topic delete orders");
    create(&site, "orders", "newer");
    let _reader = site.spawn("consume orders -g job");
    site.comes_to_say(
        "topic undelete orders --replace --dry-run",
        "group job is reading the newer topic",
    );
}

#[test]
fn a_lost_outcome_is_named_and_hangs_nowhere() {
    let site = start();
    site.commit("job", ORDERS, 0);
    let producer = site.begin(("other", 0), "output");
    send_offset(&site, &producer, 1);
    site.run("topic delete other");
    site.run("topic delete __transaction_state --purge --yes");
    site.begin(ORDERS, "next").commit_transaction(PATIENCE).unwrap();
    site.refuses("topic undelete other --accept-loss", "from offset 0 is open");
    site.run("topic undelete other --accept-open-transactions");
    assert_eq!(site.committed("job", ORDERS), 0);
    for partition in ["other-0", "__consumer_offsets-0"] {
        site.comes_to_say(
            "cluster events --kind repair",
            &format!("in {partition}: its outcome is lost"),
        );
    }
}
