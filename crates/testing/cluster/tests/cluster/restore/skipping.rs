//! Objects that are gone for good.

use std::fs;

use rdkafka::producer::Producer as _;

use super::backup::{Backup, RESTORE, restart_with};
use crate::mirrors::clients::{ORDERS, PATIENCE};
use crate::mirrors::sites::{Site, nodes};
use crate::pages::Procedure;

#[test]
fn a_damaged_block_costs_only_its_records_and_no_later_point_needs_it() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(1)).property(RESTORE, "latest").start().unwrap());
    site.run("topic create orders -p 1 -c segment.ms=1");
    // The first letter sets the timestamp, and two letters further roll the segment.
    for word in ["apple", "cedar", "elder", "grape"] {
        site.write(ORDERS, word);
    }
    backup.objects_with("pieces", "elder");
    // The next upload begins only after the mark of the previous one.
    site.write(ORDERS, "ivy");
    backup.objects_with("pieces", "grape");
    backup.lose(&mut site);
    for path in backup.objects_with("pieces", "cedar") {
        let mut bytes = fs::read(&path).unwrap();
        bytes[30] ^= 1;
        fs::write(path, bytes).unwrap();
    }
    site.0.start_all().unwrap();
    site.comes_to_say("cluster describe", "klamm log skip orders/0");
    let examples = [("orders/3", "orders/0 --timeout 60000")];
    let mut page = Procedure::new("restore", "Lost objects in a restore", &examples);
    let skipped = page.follow("Give", &mut site.0, &[1]);
    assert!(skipped.contains("Skipped the offsets 1 to 1 of orders-0"));
    site.comes_to_have(ORDERS, "0:apple 2:elder 3:grape 4:ivy");

    backup.lose(&mut site);
    site.0.start_all().unwrap();
    site.0.wait_for_brokers(1, 60).unwrap();
    site.comes_to_have(ORDERS, "0:apple 2:elder 3:grape 4:ivy");
}

#[test]
fn a_lost_abort_marker_commits_nothing_and_later_journals_are_restored() {
    let backup = Backup::new();
    let mut site = Site(backup.behind(nodes(1)).start().unwrap());
    site.run("topic create orders -p 1");
    let producer = site.begin(ORDERS, "apple");
    backup.next_point();
    let kept = backup.objects_with("journals", "");
    producer.abort_transaction(PATIENCE).unwrap();
    site.wait_for_offset(ORDERS, 2);
    backup.next_point();
    let mut lost = backup.objects_with("journals", "");
    lost.retain(|path| !kept.contains(path));
    site.begin(ORDERS, "apple").commit_transaction(PATIENCE).unwrap();
    site.comes_to_have(ORDERS, "2:apple");
    backup.lose(&mut site);
    for path in lost {
        fs::remove_file(path).unwrap();
    }
    restart_with(&mut site.0, RESTORE, "latest,partial");
    site.comes_to_say("cluster describe", "klamm log skip orders/0");
    site.says(
        "log skip --restore --timeout 60000",
        "are aborted, with records from offset 0 on",
    );
    site.comes_to_have(ORDERS, "2:apple");
}
