//! A broker that advertises a wrong port.

use cluster::{Cluster, ClusterBuilder, TopicSpec, Workload, WorkloadSpec, wait_until};

use crate::{PARTITIONS, TOPIC, verify};

const PROGRESS: usize = 1_000;
const RECOVERY_SECONDS: u64 = 60;
const WRONG: i32 = 4;

fn leads(cluster: &Cluster, topic: &str, node: i32) -> bool {
    let partitions = cluster.partitions(topic).unwrap();
    partitions.iter().any(|partition| partition.leader == node)
}

#[test]
fn a_broker_with_a_wrong_advertised_port_is_reported_and_leads_nothing_until_it_is_corrected() {
    let mut cluster = ClusterBuilder::new(4).prepare_only().unwrap();
    // The wrong port is the one reserved for this node's controller listener. The node has no controller role, so that
    // port refuses connections.
    let right = cluster.node(WRONG).unwrap().address();
    let wrong = format!("127.0.0.1:{}", cluster.node(WRONG).unwrap().ports().controller);
    let advertise = |cluster: &mut Cluster, address: &str| {
        let node = cluster.node(WRONG).unwrap();
        let listener = format!("PLAINTEXT://{address}");
        node.set_property("advertised.listeners", &listener).unwrap();
    };
    advertise(&mut cluster, &wrong);
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(4, RECOVERY_SECONDS).unwrap();

    let told = format!("address=\"{wrong}\"");
    let names = |cluster: &Cluster, text: &str| {
        let logs = cluster.nodes().iter().map(cluster::Node::log);
        let mut lines = logs.flat_map(|log| log.lines().map(str::to_owned).collect::<Vec<_>>());
        lines.any(|line| line.contains("WARN") && line.contains(text) && line.contains(&told))
    };
    wait_until("both logs to name the address", RECOVERY_SECONDS, || {
        let both = names(&cluster, "a broker's advertised address refuses connections")
            && names(&cluster, "check advertised.listeners");
        Ok(both.then_some(()))
    })
    .unwrap();
    let nodes = &cluster.describe().unwrap()["nodes"];
    let refusing = nodes
        .as_array()
        .unwrap()
        .iter()
        .filter(|node| node["unreachableForBrokers"] == true);
    assert!(refusing.map(|node| &node["id"]).eq([WRONG]), "{nodes}");

    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 3)).unwrap();
    cluster.create_topic(&TopicSpec::new("alone", 8, 1)).unwrap();
    assert!(!leads(&cluster, TOPIC, WRONG) && !leads(&cluster, "alone", WRONG));
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS)).unwrap();
    load.wait_for_acks(PROGRESS, RECOVERY_SECONDS).unwrap();

    // The next active controller must also know that the broker is unreachable.
    let active = cluster.active_controller().unwrap();
    cluster.kill9(active).unwrap();
    load.wait_for_acks(PROGRESS, RECOVERY_SECONDS).unwrap();
    cluster.restart(active).unwrap();
    cluster.wait_for_isr(TOPIC, 3, RECOVERY_SECONDS).unwrap();
    assert!(!leads(&cluster, TOPIC, WRONG));

    cluster.terminate(WRONG).unwrap();
    advertise(&mut cluster, &right);
    cluster.restart(WRONG).unwrap();
    cluster.wait_for_isr(TOPIC, 3, RECOVERY_SECONDS).unwrap();
    cluster.create_topic(&TopicSpec::new("mended", 8, 1)).unwrap();
    assert!(leads(&cluster, "mended", WRONG));
    let history = verify(&cluster, load);
    assert!(history.not_acked().is_empty(), "{:?}", history.not_acked().first());
}
