//! Share groups on three nodes: the stored state and the dead letters survive kills.

use std::collections::BTreeSet;

use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};

use crate::tools::metrics::wait_for_sums;

const SECONDS: u64 = 60;
const STATE_TOPIC: &str = "__share_group_state";
const LAG: &str = r#"klamm_share_group_lag{group="workers",topic="jobs",partition="0"}"#;

pub(super) fn run(cluster: &Cluster, line: &str) -> String {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "klamm {line}: {said}");
    String::from_utf8(output.stdout).unwrap()
}

/// Three nodes with the share group `workers`, which starts at the beginning of the topic `jobs`. One coordinator has
/// all states, and prunes its log often.
pub(super) fn queue() -> Cluster {
    let cluster = ClusterBuilder::new(3)
        .property("offsets.topic.num.partitions", "1")
        .property("share.coordinator.state.topic.num.partitions", "1")
        .property("share.coordinator.state.topic.prune.interval.ms", "100")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new("jobs", 1, 3)).unwrap();
    run(
        &cluster,
        "group reset-offsets workers --share -t jobs --to-earliest --execute",
    );
    cluster
}

/// Takes records as a new member. Returns each one's value and delivery count.
pub(super) fn take(cluster: &Cluster, options: &str) -> Vec<String> {
    let printed = run(
        cluster,
        &format!("consume jobs --share -g workers --output json {options}"),
    );
    let records = printed
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    let pairs = records.map(|record| format!("{}{}", record["value"].as_str().unwrap(), record["deliveryCount"]));
    pairs.collect()
}

fn restart_all(cluster: &mut Cluster) {
    cluster.kill9_all().unwrap();
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(3, SECONDS).unwrap();
}

#[test]
fn the_pruned_state_survives_a_kill_of_its_coordinator_and_of_all_nodes() {
    let mut cluster = queue();
    run(&cluster, "produce jobs a b c d e");
    assert_eq!(take(&cluster, "-n 1"), ["a1"]);
    assert_eq!(take(&cluster, "-n 1 --acknowledge release"), ["b1"]);
    wait_until("the pruning of the state topic", SECONDS, || {
        let first = run(&cluster, &format!("consume {STATE_TOPIC} --from-beginning -n 1 -f %o"));
        Ok((first.trim() != "0").then_some(()))
    })
    .unwrap();
    wait_for_sums(&cluster, "metrics", &[(LAG, Some(4))]);

    let coordinator = cluster.leader(STATE_TOPIC, 0).unwrap();
    cluster.kill9(coordinator).unwrap();
    assert_eq!(take(&cluster, "-n 2"), ["b2", "c1"]);
    assert_eq!(take(&cluster, "-n 1 --acknowledge release"), ["d1"]);

    restart_all(&mut cluster);
    wait_for_sums(&cluster, "metrics", &[(LAG, Some(2))]);
    assert_eq!(take(&cluster, "--exit-at-end"), ["d2", "e1"]);
    run(&cluster, "group delete workers");
    wait_for_sums(
        &cluster,
        "metrics",
        &[(LAG, None), ("klamm_share_coordinator_states", Some(0))],
    );
}

#[test]
fn a_rejected_record_waits_for_its_dead_letter_through_a_kill_of_all_nodes() {
    let mut cluster = queue();
    // The source's leader must send the letters to another node, which has their only replica.
    let source = cluster.leader("jobs", 0).unwrap();
    let holder = source % 3 + 1;
    let options = "--config errors.deadletterqueue.group.enable=true --config min.insync.replicas=1";
    let bootstrap = cluster.bootstrap();
    run(
        &cluster,
        &format!(
            "kafka-topics --bootstrap-server {bootstrap} --create --topic dlq.jobs --replica-assignment {holder} {options}"
        ),
    );
    let settings = "-c errors.deadletterqueue.topic.name=dlq.jobs -c errors.deadletterqueue.copy.record.enable=true";
    run(&cluster, &format!("config alter group workers {settings}"));
    run(&cluster, "produce jobs --header trace=7 a b c");
    assert_eq!(take(&cluster, "-n 1 --acknowledge reject"), ["a1"]);
    wait_for_sums(
        &cluster,
        "metrics",
        &[(LAG, Some(2)), ("_dead_letters_written", Some(1))],
    );

    cluster.kill9(holder).unwrap();
    assert_eq!(take(&cluster, "-n 1 --acknowledge reject"), ["b1"]);
    assert_eq!(take(&cluster, "-n 1"), ["c1"]);
    wait_for_sums(
        &cluster,
        "metrics",
        &[
            (LAG, Some(1)),
            ("_dead_letters_waiting", Some(1)),
            ("_records_in_flight{", Some(0)),
        ],
    );

    restart_all(&mut cluster);
    // No member fetches, so only the share coordinator knows of the waiting record.
    wait_for_sums(&cluster, "metrics", &[(LAG, Some(0))]);
    assert_eq!(take(&cluster, "--exit-at-end"), [""; 0]);
    let letters = run(&cluster, "consume dlq.jobs --from-beginning --exit-at-end -f %v,%h");
    assert!(letters.lines().all(|letter| letter.ends_with("trace=7")), "{letters}");
    let values = BTreeSet::from_iter(letters.lines().map(|letter| &letter[..1]));
    assert_eq!(values, ["a", "b"].into());
}
