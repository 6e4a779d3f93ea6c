//! The cluster finds damage in its bucket, and repairs it from its disks.

use std::fs;

use super::backup::{Backup, comes_to_log};
use crate::mirrors::clients::ORDERS;
use crate::mirrors::sites::{Site, nodes};

#[test]
fn the_drill_replaces_a_piece_and_a_journal_with_a_flipped_bit() {
    let backup = Backup::new();
    let nodes = backup
        .behind(nodes(1))
        .property("klamm.bucket.drill.interval.ms", "100");
    let site = Site(nodes.start().unwrap());
    let check = format!("bucket check {} --read", site.0.nodes()[0].properties_path().display());
    site.run("topic create orders -p 1 -c segment.ms=1");
    site.write(ORDERS, "apple");
    // A timestamp follows the first letter, so this record rolls the segment.
    site.write(ORDERS, "walnut");
    site.run("topic create jobs -p 1");
    site.write(("jobs", 0), "cedar");
    // The drill reads a piece only once a mark names it.
    backup.objects_with("snapshots", "/manifests/");
    backup.next_point();
    for (kind, word) in [("pieces", "apple"), ("journals", "cedar")] {
        for path in backup.objects_with(kind, word) {
            let mut content = fs::read(&path).unwrap();
            content[0] ^= 1;
            fs::write(path, content).unwrap();
        }
        comes_to_log(&site.0, &format!("/{kind}/"));
    }
    site.comes_to_say(&check, "every byte");
    site.comes_to_say("cluster describe", "was read whole");
    let (_, metrics) = site.0.nodes()[0].http_get("metrics").unwrap();
    assert!(metrics.contains("\nklamm_bucket_drill_point_age_seconds "));
}
