//! The controller decides forwarded requests with the client's principal, and logs each change with it.

use std::fs;
use std::process::Command;

use cluster::{ClusterBuilder, klamm_binary};

const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

#[test]
fn a_super_user_of_one_broker_changes_nothing_until_the_controller_allows_it() {
    let users = "username=node password=sesame user_node=sesame user_admin=sesame user_ops=sesame";
    let jaas = format!("{PLAIN} {users};");
    let mut cluster = ClusterBuilder::separate(1, 1)
        .property(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .property("super.users", "User:ANONYMOUS;User:admin")
        .prepare_only()
        .unwrap();
    for (key, value) in [
        (
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ("listener.name.plaintext.plain.sasl.jaas.config", jaas.as_str()),
        ("super.users", "User:node;User:admin;User:ops"),
    ] {
        cluster.node(1).unwrap().set_property(key, value).unwrap();
    }
    cluster.start_all().unwrap();
    let node = |id| cluster.nodes().iter().find(|node| node.id() == id).unwrap();
    let (broker, controller) = (node(1), node(101));
    broker.wait_until_ready(60).unwrap();
    let run = |user: &str, line: &str| {
        let login = format!("sasl.jaas.config={PLAIN} username={user} password=sesame;");
        let file = broker.directory(user);
        fs::write(
            &file,
            format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{login}"),
        )
        .unwrap();
        let output = Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args(["--bootstrap-server", &broker.address(), "--command-config"])
            .arg(file)
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    };

    let changes = [
        (
            "kafka-acls --add --allow-principal User:bob --operation Read --topic t",
            "created an ACL",
        ),
        (
            "kafka-configs --alter --user bob --add-config SCRAM-SHA-256=[password=geheim]",
            "set a SCRAM credential",
        ),
        (
            "kafka-configs --alter --user bob --add-config producer_byte_rate=5000",
            "set a quota",
        ),
        (
            "kafka-configs --alter --broker 1 --add-config log.retention.ms=7000",
            "set a configuration",
        ),
    ];
    for line in changes
        .iter()
        .map(|(line, _)| *line)
        .chain(["kafka-topics --create --topic t"])
    {
        let refusal = run("ops", line).expect_err(line);
        assert!(refusal.to_lowercase().contains("authorization"), "{line}: {refusal}");
    }
    assert!(
        controller
            .log()
            .contains("Principal = User:ops is Denied operation = ALTER from host = 127.0.0.1")
    );

    run(
        "admin",
        "kafka-acls --add --allow-principal User:ops --operation All --cluster",
    )
    .unwrap();
    for (line, event) in changes {
        run("ops", line).unwrap();
        let log = controller.log();
        let is_of_change = |line: &&str| line.contains(event) && line.contains("principal=\"User:ops\"");
        assert_eq!(log.lines().filter(is_of_change).count(), 1, "{event}: {log}");
    }
    assert!(!(controller.log() + &broker.log()).contains("geheim"));
}
