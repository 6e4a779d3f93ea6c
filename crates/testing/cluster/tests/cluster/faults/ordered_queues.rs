//! Ordered queues on three nodes. The handover time is an hour, so only a proof lets a backlog go on.

use cluster::{Cluster, TopicSpec, wait_until};

use super::queues::{queue, run, take};

const SECONDS: u64 = 60;

/// A backlog of the key `k`. A delayed record of another key keeps the share-partition loaded between two members.
fn backlog() -> Cluster {
    let cluster = queue();
    let times = "-c klamm.share.order.handover.ms=3600000 -c klamm.share.retry.delay.ms=300000";
    run(
        &cluster,
        &format!("config alter group workers -c klamm.share.order=key {times}"),
    );
    // A broker that has replicated a record of a later topic has applied these settings.
    cluster.create_topic(&TopicSpec::new("later", 1, 3)).unwrap();
    run(&cluster, "produce later x");
    run(&cluster, "produce jobs --fixed-key stuck x y");
    assert_eq!(take(&cluster, "-n 1 --acknowledge release"), ["x1"]);
    run(&cluster, "produce jobs --fixed-key k a b c d");
    assert_eq!(take(&cluster, "-n 1"), ["a1"]);
    cluster
}

/// Waits until the next leader has committed a record.
fn wait_for_leader(cluster: &Cluster, is_wanted: impl Fn(i32) -> bool) {
    let leads = || Ok(is_wanted(cluster.leader("jobs", 0)?).then_some(()));
    wait_until("the change of the leader", SECONDS, leads).unwrap();
    run(cluster, "produce jobs --fixed-key stuck z");
}

#[test]
fn a_backlog_goes_on_after_a_stop_an_election_and_a_move() {
    let mut cluster = backlog();
    let first = cluster.leader("jobs", 0).unwrap();
    cluster.terminate(first).unwrap();
    assert_eq!(take(&cluster, "-n 1"), ["b1"]);

    cluster.restart(first).unwrap();
    cluster.wait_for_isr("jobs", 3, SECONDS).unwrap();
    run(&cluster, "cluster elect jobs/0");
    wait_for_leader(&cluster, |leader| leader == first);
    assert_eq!(take(&cluster, "-n 1"), ["c1"]);

    let (second, third) = (first % 3 + 1, (first + 1) % 3 + 1);
    run(&cluster, &format!("cluster reassign jobs/0={second},{third}"));
    wait_for_leader(&cluster, |leader| leader != first);
    assert_eq!(take(&cluster, "-n 1"), ["d1"]);
}

#[test]
fn after_a_kill_a_new_key_passes_the_backlog() {
    let mut cluster = backlog();
    let leader = cluster.leader("jobs", 0).unwrap();
    cluster.kill9(leader).unwrap();
    run(&cluster, "produce jobs --fixed-key k e");
    run(&cluster, "produce jobs --fixed-key new f g");
    assert_eq!(take(&cluster, "-n 2"), ["f1", "g1"]);
}
