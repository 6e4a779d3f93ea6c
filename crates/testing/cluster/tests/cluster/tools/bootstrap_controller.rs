//! `--bootstrap-controller` in Klamm's commands and in its versions of Kafka's tools.

use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};

fn controller(cluster: &Cluster, id: i32) -> String {
    let node = cluster.nodes().iter().find(|node| node.id() == id).unwrap();
    format!("127.0.0.1:{}", node.ports().controller)
}

/// The standard output of a command that succeeds, or all output of one that fails.
fn run(cluster: &Cluster, line: &str) -> Result<String, String> {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    if output.status.success() {
        Ok(text)
    } else {
        Err(format!("{text}{}", String::from_utf8_lossy(&output.stderr)))
    }
}

#[test]
fn commands_find_the_active_controller_without_a_broker_and_name_the_wrong_kind_of_port() {
    let mut cluster = ClusterBuilder::separate(3, 1)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
    let active = cluster.active_controller().unwrap();
    let standbys = Vec::from_iter((101..=103).filter(|id| *id != active));
    let (port, broker) = (controller(&cluster, standbys[0]), cluster.bootstrap());
    let at = format!("--bootstrap-controller {port}");
    for (line, expected) in [
        (format!("topic list -b {port}"), "is a controller's listener"),
        (
            format!("quorum describe --bootstrap-controller {broker}"),
            "is a broker's listener",
        ),
        (format!("quorum describe {at} -b {broker}"), "cannot be used with"),
        (format!("kafka-cluster cluster-id {at} -b {broker}"), "Only one of"),
        (format!("config describe topic {at}"), "name a broker"),
        (format!("config describe broker 1 {at}"), "name a broker"),
        (format!("cluster reassign t/0=1 {at}"), "name a broker"),
        (
            format!("kafka-configs --describe --entity-type users {at}"),
            "name a broker",
        ),
    ] {
        let error = run(&cluster, &line).unwrap_err();
        assert!(error.contains(expected), "{line}: {error}");
    }

    cluster.kill9(1).unwrap();
    for (line, expected) in [
        ("config alter topic t -c retention.ms=7654321", "altered"),
        ("kafka-configs --describe --topic t", "retention.ms=7654321"),
        ("config alter broker 1 -c message.max.bytes=2000000", "altered"),
        ("config describe broker --all", "process.roles"),
        ("acl allow alice --producer --topic t", "alice"),
        ("kafka-acls --list", "User:alice"),
        ("cluster versions", "controller"),
        ("cluster reassign --cancel", "no move was cancelled"),
        ("kafka-reassign-partitions --list", "No partition reassignments"),
        ("kafka-features describe", "metadata.version"),
        ("kafka-metadata-quorum describe --status", "LeaderId"),
        ("kafka-cluster list-endpoints", "controller"),
    ] {
        let text = run(&cluster, &format!("{line} {at}")).unwrap();
        assert!(text.contains(expected), "{line}: {text}");
    }

    cluster.kill9(active).unwrap();
    let line = format!("quorum describe --timeout 60s {at},{}", controller(&cluster, active));
    let text = run(&cluster, &line).unwrap();
    assert!(
        text.starts_with("Leader: ") && !text.starts_with(&format!("Leader: {active}")),
        "{text}"
    );

    cluster.kill9(standbys[1]).unwrap();
    wait_until("the error about the lost majority", 60, || {
        let error = run(&cluster, &format!("quorum describe --timeout 500 {at}")).err();
        Ok(error.filter(|error| error.contains("active controller")))
    })
    .unwrap();
}
