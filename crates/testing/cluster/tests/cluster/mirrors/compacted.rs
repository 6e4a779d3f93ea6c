//! Tombstones that compaction removes before the other cluster has them.

use rdkafka::producer::Producer as _;

use super::clients::{PATIENCE, Place, delivered, send};
use super::sites::{STOP, Site, nodes, two_sites};

const USERS: Place = ("users", 0);
const EAGER: &str = "config alter topic users --config segment.ms=1 --config delete.retention.ms=0 --config min.cleanable.dirty.ratio=0";

fn mirrored_users() -> (Site, Site) {
    let (old, new) = two_sites(&nodes(1));
    old.run("topic create users --partitions 1 --config cleanup.policy=compact");
    old.write(USERS, "alice bob");
    new.run("mirror start old --wait");
    new.catch_up();
    (old, new)
}

#[test]
fn a_missed_tombstone_fails_the_partition_whatever_the_sources_setting_is_now() {
    let (old, new) = mirrored_users();
    new.run("mirror pause old");
    new.comes_to_say("mirror check old", "it is paused");
    old.run(EAGER);
    old.erase(USERS, "a");
    old.run("config alter topic users --config delete.retention.ms=86400000");
    new.run("mirror resume old");
    new.comes_to_say("mirror describe old", "no longer has the key of offset 0");
    new.comes_to_have(USERS, "0:alice 1:bob");
}

#[test]
fn copy_back_deletes_a_key_whose_tombstone_is_gone() {
    let (old, new) = mirrored_users();
    new.run(STOP);
    new.run(EAGER);
    new.erase(USERS, "a");
    new.says("mirror copy-back old --dry-run", "and the deletion of 1 key ");
    new.says("mirror copy-back old", "and the deletion of 1 key ");
    let last = old.read(USERS).pop().unwrap();
    assert!(last.value.is_empty() && last.rest.starts_with("Some([97])"), "{last:?}");
    new.write(USERS, "carol");
    new.says("mirror copy-back old", "Copied 1 record to the source");
}

#[test]
fn a_transaction_whose_marker_is_gone_stays_open_and_fails_the_partition() {
    let (old, new) = mirrored_users();
    let producer = old.begin(USERS, "carol-aborted");
    new.catch_up();
    new.run("mirror pause old");
    new.comes_to_say("mirror check old", "it is paused");
    old.run(EAGER);
    producer.abort_transaction(PATIENCE).unwrap();
    producer.begin_transaction().unwrap();
    delivered(send(&producer, USERS, "carol")).unwrap();
    producer.commit_transaction(PATIENCE).unwrap();
    old.wait_for_offset(USERS, 6);
    // A tombstone goes after two passes of the cleaner, and a marker after three.
    old.erase(USERS, "x");
    old.erase(USERS, "x");
    new.run("mirror resume old");
    new.comes_to_say(
        "mirror describe old",
        "missed the marker of the transaction at offset 2",
    );
    new.run("mirror stop old --force --yes");
    new.comes_to_have(USERS, "0:alice 1:bob");
}
