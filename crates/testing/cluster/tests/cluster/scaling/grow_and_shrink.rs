//! Under `klamm verify`, a cluster grows from three brokers to six, replaces one, and shrinks to three.

use std::ops::Range;
use std::time::Duration;

use cluster::{Cluster, ClusterBuilder, TopicSpec};

use super::spread::{SECONDS, Spread, run};
use super::verifier::Verifier;

/// New brokers wait for an hour, unless the test lets them fill.
const DELAY: &str = "klamm.balance.new.broker.delay.ms";
const ALTER: &str = "kafka-configs --alter --entity-type brokers --entity-default";

/// A part of the run, with its span in the history.
type Phase = (&'static str, Range<Duration>);

#[test]
fn no_send_fails_while_brokers_come_and_go() {
    let mut cluster = three_of_seven();
    let mut verifier = Verifier::start(&cluster, "--partitions 6 --producers 2 --groups 1 --rate 300");
    verifier.wait_for_records(20);
    come_and_go(&mut cluster, &verifier);
    verifier.finish();
}

#[test]
#[ignore = "it moves gigabytes, and its figures are for the release build"]
fn produce_latency_before_and_during_the_moves() {
    let mut cluster = three_of_seven();
    cluster.create_topic(&TopicSpec::new("ballast", 24, 3)).unwrap();
    run(&cluster, "bench produce --topic ballast --count 1000000");
    let mut verifier = Verifier::start(&cluster, "--partitions 12 --rate 2000");
    verifier.wait_for_records(1_500);
    let before = ("before", verifier.span(|| verifier.wait_for_records(3_000)));
    let phases = come_and_go(&mut cluster, &verifier);
    println!("{} records were sent and acknowledged", verifier.finish());
    let all = verifier.latencies();
    for (name, span) in [before].into_iter().chain(phases) {
        let within = all.iter().filter(|(sent, _)| span.contains(sent));
        let mut latencies: Vec<Duration> = within.map(|(_, latency)| *latency).collect();
        latencies.sort();
        let [p50, p99, max] = [50, 99, 100].map(|percent| latencies[(latencies.len() - 1) * percent / 100]);
        let lasted = span.end - span.start;
        println!("{name}: {lasted:.1?}, produce p50 {p50:.1?}, p99 {p99:.1?}, max {max:.1?}");
    }
}

fn three_of_seven() -> Cluster {
    let mut cluster = ClusterBuilder::new(7)
        .property(DELAY, "3600000")
        // A drain is refused while its target is fenced, and seven nodes on a busy machine can stall.
        .property("broker.session.timeout.ms", "30000")
        .property("transaction.state.log.num.partitions", "3")
        .property("leader.imbalance.check.interval.seconds", "1")
        .prepare_only()
        .unwrap();
    start(&mut cluster, &[1, 2, 3]);
    cluster
}

fn come_and_go(cluster: &mut Cluster, verifier: &Verifier) -> [Phase; 3] {
    start(cluster, &[4, 5, 6]);
    let grow = verifier.span(|| {
        run(cluster, &format!("{ALTER} --add-config {DELAY}=0"));
        Spread::wait(cluster, "six even brokers", |it| it.is_even_on(&[1, 2, 3, 4, 5, 6]));
    });
    run(cluster, &format!("{ALTER} --delete-config {DELAY}"));
    verifier.wait_for_records(10);

    start(cluster, &[7]);
    let replace = verifier.span(|| run(cluster, "cluster replace 6 7 --yes"));
    Spread::wait(cluster, "broker 7 for 6", |it| it.is_even_on(&[1, 2, 3, 4, 5, 7]));
    verifier.wait_for_records(10);

    let shrink = verifier.span(|| {
        for id in [4, 5, 7] {
            run(cluster, &format!("cluster drain {id} --remove --no-wait --yes"));
        }
        Spread::wait(cluster, "three brokers", |it| it.is_even_on(&[1, 2, 3]));
    });
    for id in 4..=7 {
        cluster.terminate(id).unwrap();
    }
    verifier.wait_for_records(10);
    [("grow", grow), ("replace", replace), ("shrink", shrink)]
}

fn start(cluster: &mut Cluster, ids: &[i32]) {
    for id in ids {
        cluster.restart(*id).unwrap();
    }
    for id in ids {
        cluster.node(*id).unwrap().wait_until_ready(SECONDS).unwrap();
    }
}
