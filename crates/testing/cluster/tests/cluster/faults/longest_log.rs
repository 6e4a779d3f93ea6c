//! Elections that compare the logs, after all replicas of a partition have shut down uncleanly.

use std::fs;

use cluster::{Cluster, ClusterBuilder, read_all, wait_until};

use super::damage::{folder, segments};

/// The brokers with a replica. Broker `OUTDATED` is the preferred leader, so it wins if the logs aren't compared.
const OUTDATED: i32 = 2;
const FOLLOWER: i32 = 4;
const LEADER: i32 = 3;

fn run(cluster: &Cluster, line: &str) {
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>()).unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
}

/// Node 1 is the only controller, and stays up. The topic `t` has three records, of which `OUTDATED` has only the first.
fn with_outdated_replica() -> Cluster {
    let builder = ClusterBuilder::new(4).voters(1);
    let builder = builder.property("log.retention.check.interval.ms", "100");
    let mut cluster = builder.start().unwrap();
    let create = format!(
        "kafka-topics --bootstrap-server {} --create --topic t --replica-assignment {OUTDATED}:{LEADER}:{FOLLOWER} \
         --config min.insync.replicas=2",
        cluster.bootstrap()
    );
    run(&cluster, &create);
    cluster.wait_for_isr("t", 3, 60).unwrap();
    run(&cluster, "produce t one");
    cluster.kill9(OUTDATED).unwrap();
    cluster.wait_for_isr("t", 2, 60).unwrap();
    run(&cluster, "produce t two three");
    cluster
}

/// Kills the other two. `kill -9` alone is a clean shutdown, because the page cache survives it. Without the record of its last
/// registration, a broker assumes a power cut.
fn crash_the_rest(cluster: &mut Cluster) {
    cluster.kill9(FOLLOWER).unwrap();
    cluster.wait_for_isr("t", 1, 60).unwrap();
    cluster.kill9(LEADER).unwrap();
    cluster.wait_for_brokers(1, 60).unwrap();
    for broker in [FOLLOWER, LEADER] {
        fs::remove_file(folder(cluster, broker).with_file_name("klamm.incarnation")).unwrap();
    }
}

fn start_all_but_the_leader(cluster: &mut Cluster) {
    cluster.restart(OUTDATED).unwrap();
    cluster.restart(FOLLOWER).unwrap();
    cluster.wait_for_brokers(3, 60).unwrap();
    assert_eq!(cluster.partitions("t").unwrap()[0].leader, -1);
}

fn offsets(cluster: &Cluster) -> Vec<i64> {
    let records = read_all(cluster, "t", 60).unwrap();
    records.iter().map(|record| record.offset).collect()
}

#[test]
fn an_unclean_election_keeps_the_records_that_a_running_replica_has() {
    let mut cluster = with_outdated_replica();
    crash_the_rest(&mut cluster);
    start_all_but_the_leader(&mut cluster);

    run(&cluster, "cluster elect --type unclean t/0");
    cluster.wait_for_isr("t", 2, 60).unwrap();
    run(&cluster, "produce t four");
    assert_eq!(offsets(&cluster), [0, 1, 2, 3]);
}

#[test]
fn no_offset_is_used_again_if_the_records_have_expired_and_the_leader_lost_its_disk() {
    let mut cluster = with_outdated_replica();
    run(&cluster, "topic alter t --config retention.ms=1");
    let log = folder(&mut cluster, FOLLOWER);
    wait_until("an empty log", 90, || {
        let is_empty = |segment| fs::metadata(segment).is_ok_and(|file| file.len() == 0);
        Ok(segments(&log).iter().all(is_empty).then_some(()))
    })
    .unwrap();
    run(&cluster, "topic alter t --config retention.ms=-1");
    crash_the_rest(&mut cluster);
    cluster.node(LEADER).unwrap().wipe().unwrap();

    start_all_but_the_leader(&mut cluster);
    // The leader registers last, so that its new disk is the first candidate.
    cluster.restart(LEADER).unwrap();
    cluster.wait_for_brokers(4, 60).unwrap();
    // The missing disk may have records that the follower has lost, so the operator must give it up.
    assert_eq!(cluster.partitions("t").unwrap()[0].leader, -1);
    run(&cluster, "cluster elect --type unclean t/0");
    cluster.wait_for_isr("t", 3, 60).unwrap();
    run(&cluster, "produce t four");
    assert_eq!(offsets(&cluster), [3]);
}
