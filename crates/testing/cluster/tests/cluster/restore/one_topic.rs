//! Follows docs/guide/topic-from-bucket.md.

use super::backup::Backup;
use crate::mirrors::clients::ORDERS;
use crate::mirrors::sites::{Site, nodes};
use crate::pages::Procedure;

const NEXT_JOB: &str = "consume orders --share --group workers --max-messages 1";
/// The configs that a mirror doesn't copy.
const LEFT_OUT: [&str; 2] = ["min.insync.replicas", "remote.storage.enable"];

#[test]
fn a_purged_topic_returns_from_a_test_copy_although_its_name_is_taken() {
    let backup = Backup::new();
    let two = nodes(2).property("default.replication.factor", "1");
    let mut original = Site(backup.behind(two).start().unwrap());
    original.run("topic create visits -p 1");
    original.run(
        "topic create orders -p 1 --replication-factor 2 -c max.message.bytes=54321 \
         -c min.insync.replicas=2 -c remote.storage.enable=true",
    );
    original.run("config alter group workers --config share.auto.offset.reset=earliest");
    original.write(ORDERS, "apple");
    original.says(NEXT_JOB, "apple");
    original.write(ORDERS, "birch");
    original.commit("billing", ORDERS, 1);
    let (time, _) = backup.next_point();
    original.run("topic delete orders --purge");
    original.run("topic create orders -p 1");
    original.write(ORDERS, "newer");

    let mut copy = Site(backup.behind(nodes(1)).prepare_only().unwrap());
    let (time, address) = (time.to_string(), copy.0.bootstrap());
    let examples = [
        ("2026-01-31T12:00:00Z", time.as_str()),
        ("test-copy:9092", address.as_str()),
        ("replication.factor=3", "replication.factor=2"),
        ("mirror stop copy", "mirror stop copy --quiet-for 100ms"),
    ];
    let mut page = Procedure::new("topic-from-bucket", "Steps", &examples);
    page.follow("Restore", &mut copy.0, &[1]);
    copy.0.start_all().unwrap();
    copy.0.wait_for_brokers(1, 60).unwrap();
    copy.comes_to_have(ORDERS, "0:apple 1:birch");
    let described = page.follow("Look", &mut original.0, &[1]);
    assert!(LEFT_OUT.iter().all(|key| described.contains(key)));

    let from_itself = format!("mirror create copy --from {}", original.0.bootstrap());
    original.spawn(&from_itself).end(1, "this cluster's id");
    let too_early = format!("mirror create copy --from {address} --dry-run");
    original.says(&too_early, "another topic of this name exists here");
    page.follow("Free", &mut original.0, &[1]);
    let created = page.follow("Create", &mut original.0, &[1]);
    assert!(created.contains("1 topic (orders)"));
    original.comes_to_say("mirror describe copy", "acls.exclude=.*");
    original
        .spawn("mirror start copy --truncate --yes")
        .end(1, "with --topics");
    page.follow("Copy", &mut original.0, &[1]);
    page.follow("Set", &mut original.0, &[1]);

    original.0.wait_for_isr("orders", 2, 60).unwrap();
    for config in LEFT_OUT.into_iter().chain(["54321"]) {
        original.comes_to_say("topic describe orders", config);
    }
    assert_eq!(original.committed("billing", ORDERS), 1);
    original.says(NEXT_JOB, "birch");
    original.write(ORDERS, "cedar");
    original.comes_to_have(ORDERS, "0:apple 1:birch 2:cedar");
    original.run("topic undelete orders --as orders-new");
    original.comes_to_have(("orders-new", 0), "0:newer");
}
