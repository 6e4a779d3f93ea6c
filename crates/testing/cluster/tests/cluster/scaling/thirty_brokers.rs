//! Thirty real brokers: the spread of small topics, and a drain under load.

use cluster::{ClusterBuilder, TopicSpec, Workload, WorkloadSpec, read_all};

use super::spread::{SECONDS, Spread, run};
use crate::TOPIC;

const TOPICS: usize = 300;

#[test]
#[ignore = "it starts 30 nodes"]
fn thirty_brokers_share_small_topics_evenly_and_take_over_from_a_dead_one() {
    // A broker that a busy machine fences for a moment would get fewer replicas.
    let mut cluster = ClusterBuilder::new(30)
        .property("broker.session.timeout.ms", "30000")
        .property("leader.imbalance.check.interval.seconds", "1")
        .start()
        .unwrap();
    for number in 0..TOPICS {
        run(&cluster, &format!("topic create small-{number} --partitions 1"));
    }
    let spread = Spread::wait(&cluster, "all topics", |it| {
        it.leaders.values().sum::<usize>() == TOPICS
    });
    for (what, counts, mean) in [("replicas", spread.replicas, 30), ("leaders", spread.leaders, 10)] {
        let (least, most) = (counts.values().min().unwrap(), counts.values().max().unwrap());
        println!("{TOPICS} topics of one partition: {least} to {most} {what} on each broker");
        let is_even = counts.len() == 30 && counts.values().all(|it| it.abs_diff(mean) <= mean / 10);
        assert!(is_even, "{what}: {counts:?}");
    }

    cluster.create_topic(&TopicSpec::new(TOPIC, 30, 3)).unwrap();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, 30).producers(1)).unwrap();
    load.wait_for_acks(1_000, SECONDS).unwrap();
    cluster.kill9(30).unwrap();
    run(&cluster, "cluster drain 30 --remove --yes");
    let others: Vec<i32> = (1..30).collect();
    Spread::wait(&cluster, "29 even brokers", |it| it.is_even_on(&others));
    load.wait_for_acks(1_000, SECONDS).unwrap();
    let history = load.finish().unwrap();
    assert_eq!(history.acked(), history.sent.len());
    history.check(&read_all(&cluster, TOPIC, SECONDS).unwrap()).unwrap();
}
