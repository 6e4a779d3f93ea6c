//! The operator's tools.

use cluster::{ConsoleProcess, TopicSpec, wait_until};

use crate::site::{SECONDS, TOPIC, next_of_group, run, three_nodes, wait_for_records, with_topic};

#[test]
fn a_mirror_moves_records_and_groups_with_their_offsets() {
    let (old, new) = (with_topic(&three_nodes()), three_nodes().start().unwrap());
    run(&old, "produce orders a b");
    assert_eq!(next_of_group(&old), "a");
    let often = "--set mirror.metadata.refresh.interval.ms=200ms";
    run(&new, &format!("mirror create old --from {} {often}", old.bootstrap()));
    run(&new, "mirror start old --wait");
    run(&new, "mirror stop old --quiet-for 100ms");
    run(&new, "produce orders c");
    wait_for_records(&new, "0:a 1:b 2:c");
    assert_eq!(next_of_group(&new), "b");
}

#[test]
fn a_drained_broker_has_no_replicas() {
    let cluster = three_nodes()
        .property("offsets.topic.replication.factor", "2")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, 1, 2)).unwrap();
    run(&cluster, "produce orders a b");
    let leader = cluster.leader(TOPIC, 0).unwrap();
    run(&cluster, &format!("cluster drain {leader} --yes --within {SECONDS}s"));
    let has_moved = || Ok((!cluster.partitions(TOPIC)?[0].replicas.contains(&leader)).then_some(()));
    wait_until("the new replicas", SECONDS, has_moved).unwrap();
    wait_for_records(&cluster, "0:a 1:b");
}

#[test]
fn the_console_and_kafkas_tools_show_a_topic() {
    let cluster = with_topic(&three_nodes());
    run(&cluster, "produce orders marmalade");
    let describe = format!("kafka-topics --bootstrap-server {} --describe", cluster.bootstrap());
    assert!(run(&cluster, &describe).contains("Topic: orders\tPartition: 0"));
    let console = ConsoleProcess::start(&cluster.bootstrap(), &[]).unwrap();
    let mut visitor = console.visitor();
    let is_shown = || Ok(visitor.get("/topic?name=orders&wait=1")?.body.find("marmalade"));
    wait_until("the record in the console", SECONDS, is_shown).unwrap();
}

#[test]
fn verify_confirms_the_guarantees() {
    let cluster = three_nodes().start().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path().join("out");
    let line = "verify --records 200 --rate 200 --producers 1 --partitions 3 --groups 1 --no-transactions --out";
    let arguments = Vec::from_iter(line.split(' ').chain(out.to_str()));
    let output = cluster.klamm(&arguments).unwrap();
    assert!(output.status.success(), "{output:?}");
}
