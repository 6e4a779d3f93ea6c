//! Points on request: at a stop, and after a loss.

use cluster::{ClusterBuilder, wait_until};

use super::backup::{Backup, RESTORE, restart_with};
use crate::mirrors::clients::ORDERS;
use crate::mirrors::sites::Site;

/// The first point is the only one that these nodes make by themselves.
fn on_request(backup: &Backup) -> Site {
    let nodes = backup
        .behind(ClusterBuilder::separate(1, 1))
        .property("klamm.bucket.point.interval.ms", "600000");
    let site = Site(nodes.start().unwrap());
    site.run("topic create orders -p 1");
    site.says("bucket point", "is complete");
    site
}

#[test]
fn a_clean_stop_ends_with_a_point_even_after_the_controller_has_stopped() {
    let backup = Backup::new();
    let mut site = on_request(&backup);
    site.write(ORDERS, "apple");
    let mut order = Vec::from_iter(site.0.nodes().iter().map(|node| (node.is_broker(), node.id())));
    order.sort_unstable();
    for (_, id) in order {
        site.0.terminate(id).unwrap();
        site.0.node(id).unwrap().wipe().unwrap();
    }
    restart_with(&mut site.0, RESTORE, "latest");
    site.0.wait_for_brokers(1, 60).unwrap();
    site.comes_to_have(ORDERS, "0:apple");
}

#[test]
fn a_point_lacks_the_value_that_a_quiet_topic_has_compacted_away() {
    let backup = Backup::new();
    let mut site = on_request(&backup);
    site.run("config alter broker --default -c log.cleaner.backoff.ms=100");
    site.run("topic alter orders -c cleanup.policy=compact");
    // The value is too small a part of the log to make the copy bloated.
    let other = "x".repeat(2_000);
    site.run(&format!("produce orders -k : customer:private other:{other}"));
    site.run("topic alter orders -c max.compaction.lag.ms=200");
    backup.objects_with("pieces", "private");
    site.run("produce orders --tombstone customer");
    let has_value = |site: &Site| site.run("consume orders --from-beginning -e").contains("private");
    wait_until("the compaction", 60, || Ok((!has_value(&site)).then_some(()))).unwrap();
    site.says("bucket point", "is complete");
    site.0.kill9_all().unwrap();
    for node in site.0.nodes() {
        node.wipe().unwrap();
        // The restored cluster must not compact the log itself.
        node.set_property("log.cleaner.enable", "false").unwrap();
    }
    restart_with(&mut site.0, RESTORE, "latest");
    site.0.wait_for_brokers(1, 60).unwrap();
    site.comes_to_say("consume orders --from-beginning -e", &other);
    assert!(!has_value(&site));
}

#[test]
fn after_a_blank_broker_no_point_is_complete_until_the_operator_accepts_the_loss() {
    let backup = Backup::new();
    let mut site = on_request(&backup);
    site.write(ORDERS, "apple");
    site.run("bucket point");
    // The command replaces a journal that has been lost since.
    for journal in backup.objects_with("journals", "apple") {
        std::fs::remove_file(journal).unwrap();
    }
    site.run("bucket point");
    backup.objects_with("journals", "apple");
    let broker = site.0.nodes().iter().find(|node| node.is_broker()).unwrap().id();
    // The second start must find the loss in the bucket.
    for is_blank in [true, false] {
        site.0.kill9(broker).unwrap();
        if is_blank {
            site.0.node(broker).unwrap().wipe().unwrap();
        }
        site.0.restart(broker).unwrap();
        if is_blank {
            site.0.wait_for_brokers(1, 60).unwrap();
            site.run("cluster elect --all --type unclean");
        }
        site.comes_to_say("cluster describe", "have lost records");
    }
    site.spawn("bucket point").end(1, "accept-loss");
    site.spawn("bucket accept-loss").end(1, "--yes");
    site.says("bucket accept-loss --yes", "Accepted the loss");
    site.says("bucket point", "is complete");
}
