//! The SCRAM user with which nodes log in to each other is protected, and its loss is reported.

use anyhow::ensure;
use cluster::wait_until;
use tls::Authority;

use super::secured::Secured;

#[test]
fn deleting_the_nodes_user_needs_force_and_the_failed_logins_are_named() {
    let mut secured = Secured::start(3, &Authority::new("cluster").unwrap());
    for line in [
        "user delete node",
        "user passwd node",
        "kafka-configs --alter --user node --delete-config SCRAM-SHA-256",
    ] {
        let refusal = secured.run(line).unwrap_err();
        assert!(refusal.contains("logs in to other nodes as node"), "{line}: {refusal}");
    }
    let create = "kafka-topics --create --topic t --replica-assignment 1:2:3";
    secured.run(create).unwrap();
    secured.run("user delete node --force").unwrap();
    wait_until("the missing credential, before any restart", 60, || {
        let text = secured.run("cluster describe").err().unwrap_or_default();
        ensure!(text.contains("as node, who has no SCRAM-SHA-256 credential"), "{text}");
        Ok(Some(()))
    })
    .unwrap();
    secured.cluster.terminate(3).unwrap();
    secured.cluster.restart(3).unwrap();
    wait_until("the failed logins", 60, || {
        let (status, why) = secured.cluster.nodes()[2].http_get("readyz")?;
        ensure!(status == 503 && why.contains("failed to log in"), "{why}");
        let text = secured.run("cluster describe").err().unwrap_or_default();
        ensure!(text.contains("node 3 fails to log in to other nodes"), "{text}");
        Ok(Some(()))
    })
    .unwrap();
    secured.cluster.nodes()[0].wait_until_ready(60).unwrap();

    let repair = "kafka-configs --alter --user node --add-config SCRAM-SHA-256=[password=sesame]";
    secured.run(repair).unwrap();
    wait_until("the repair", 60, || {
        secured.run("cluster describe").map(Some).map_err(anyhow::Error::msg)
    })
    .unwrap();

    secured.write("client", "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=b;");
    let refusal = secured.run("topic list").unwrap_err();
    assert!(refusal.contains("set security.protocol=SASL_SSL"), "{refusal}");
}
