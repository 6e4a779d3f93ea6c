//! The log levels of a running broker and of a running controller.

use cluster::{Cluster, ClusterBuilder, TopicSpec, wait_until};

/// The standard output and standard error of a command.
#[track_caller]
fn run(cluster: &Cluster, line: &str, code: i32) -> String {
    let output = cluster.klamm(&Vec::from_iter(line.split(' '))).unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn levels_change_without_a_restart_show_clients_but_no_secrets_and_are_events() {
    let cluster = ClusterBuilder::separate(1, 1).start().unwrap();
    let node = |id| cluster.nodes().iter().find(|node| node.id() == id).unwrap();
    let at_broker = format!("--bootstrap-server {}", cluster.bootstrap());
    let at_controller = format!("--bootstrap-controller 127.0.0.1:{}", node(101).ports().controller);

    for (id, at) in [(1, &at_broker), (101, &at_controller)] {
        let tool = format!("kafka-configs {at} --entity-type broker-loggers --entity-name {id}");
        let refused = run(
            &cluster,
            &format!("{tool} --alter --add-config broker=TRACE,h2=TRACE"),
            1,
        );
        assert!(refused.contains("Logger h2 does not exist"), "{refused}");
        run(
            &cluster,
            &format!("config alter broker-logger {id} -c root=TRACE --dry-run {at}"),
            0,
        );
        let levels = run(&cluster, &format!("{tool} --describe"), 0);
        assert!(
            levels.contains("  broker=INFO sensitive=false synonyms={}\n"),
            "{levels}"
        );
        assert!(!node(id).log().contains(" DEBUG "));

        run(&cluster, &format!("{tool} --alter --add-config root=TRACE"), 0);
        let levels = run(&cluster, &format!("config describe broker-logger {id} {at}"), 0);
        assert!(
            levels.contains(" TRACE ") && levels.contains(" kafka.request.logger "),
            "{levels}"
        );
        let line = r#"request completed api="DescribeConfigs" user="ANONYMOUS" client_id="klamm-cli""#;
        node(id).wait_for_log(line, 60).unwrap();
        let event = format!("changed the log level of root on node {id} from INFO to TRACE");
        wait_until(&event, 60, || {
            let events = run(&cluster, "cluster events --kind config", 0);
            let line = events.lines().find(|line| line.ends_with(&event));
            Ok(line.map(|line| assert!(line.contains("User:ANONYMOUS from 127.0.0.1"), "{line}")))
        })
        .unwrap();
    }

    cluster.create_topic(&TopicSpec::new("t", 1, 1)).unwrap();
    run(&cluster, "produce t hush-value", 0);
    run(&cluster, "consume t --last 1", 0);
    let secret = "--add-config SCRAM-SHA-256=[password=hush-password]";
    run(
        &cluster,
        &format!("kafka-configs {at_broker} --alter --user ann {secret}"),
        0,
    );
    node(1).wait_for_log(r#"api="Produce""#, 60).unwrap();
    for log in [node(1).log(), node(101).log()] {
        for foreign in ["hush-", " h2::", " openraft", " tonic:"] {
            assert!(!log.contains(foreign), "{foreign}");
        }
    }
}
