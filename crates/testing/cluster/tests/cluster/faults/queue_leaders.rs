//! Share groups on three nodes: the next leader of a partition goes on where the last one has stopped.

use super::queues::{queue, run, take};

#[test]
fn the_holes_between_accepted_records_come_once_each_after_a_kill_of_the_leader() {
    let mut cluster = queue();
    // The delay keeps released records from the next members.
    run(
        &cluster,
        "config alter group workers -c klamm.share.retry.delay.ms=300000",
    );
    run(&cluster, "produce jobs a b c d e f");
    assert_eq!(take(&cluster, "-n 2 --acknowledge release"), ["a1", "b1"]);
    assert_eq!(take(&cluster, "-n 1"), ["c1"]);
    assert_eq!(take(&cluster, "-n 1 --acknowledge release"), ["d1"]);
    assert_eq!(take(&cluster, "-n 1 --acknowledge reject"), ["e1"]);

    // Running delays keep their time. The next leader applies the new setting.
    run(&cluster, "config alter group workers -c klamm.share.retry.delay.ms=0");
    let leader = cluster.leader("jobs", 0).unwrap();
    cluster.kill9(leader).unwrap();
    assert_eq!(take(&cluster, "-n 1"), ["a2"]);
    assert_eq!(take(&cluster, "--exit-at-end"), ["b2", "d2", "f1"]);
}
