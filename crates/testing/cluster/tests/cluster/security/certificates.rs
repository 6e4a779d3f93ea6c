//! Certificates between nodes (NODE-2), and the replacement of certificates and users under load.

use std::io::Write as _;
use std::process::Stdio;

use cluster::wait_until;
use tls::Authority;

use super::secured::{NODE_JAAS, SCRAM, Secured, keystore};

/// The number of records that the long-running producer sends in each call of `send`.
const BURST: usize = 1_000;

#[test]
fn authority_key_password_and_user_change_without_a_failed_send() {
    let (old, new) = (Authority::new("old").unwrap(), Authority::new("new").unwrap());
    let mut secured = Secured::start(3, &old);
    secured.run("topic create load --partitions 3").unwrap();
    let mut producer = secured.command("produce load").stdin(Stdio::piped()).spawn().unwrap();
    let mut sent = 0;
    // Sends records through the long-running producer's existing connection, and one record through a new connection.
    let mut send = |secured: &Secured| {
        let burst = format!("{}\n", "open".repeat(50)).repeat(BURST);
        producer.stdin.as_mut().unwrap().write_all(burst.as_bytes()).unwrap();
        secured.run("produce load new").unwrap();
        sent += BURST + 1;
    };

    // Switch the nodes to a second SCRAM user with a rolling restart. This must happen before the CA and the password
    // change. The long-running producer reconnects with the truststore and password that it read at its start.
    secured
        .run("kafka-configs --alter --user node2 --add-config SCRAM-SHA-256=[password=third]")
        .unwrap();
    for id in 1..=3 {
        let node = secured.cluster.node(id).unwrap();
        node.set_property(NODE_JAAS, &format!("{SCRAM} username=node2 password=third;"))
            .unwrap();
        node.terminate(60).unwrap();
        node.start().unwrap();
        node.wait_until_ready(60).unwrap();
        send(&secured);
    }
    secured
        .run("kafka-configs --alter --user node --delete-config SCRAM-SHA-256")
        .unwrap();
    send(&secured);

    // Keeps sending until both listeners of all nodes have logged `event`.
    let mut send_until = |secured: &Secured, event: &str, times: usize| {
        let done = wait_until(event, 60, || {
            send(secured);
            let mut nodes = secured.cluster.nodes().iter();
            Ok(nodes
                .all(|node| node.log().matches(event).count() >= 2 * times)
                .then_some(()))
        });
        done.unwrap();
    };
    let next = keystore(&new);
    secured.write("keystore", &next[..next.len() / 2]);
    send_until(&secured, "failed to reload the keystore", 1);
    secured.write("keystore", &next);
    send_until(&secured, "would refuse each other", 1);
    secured.write("truststore", &(old.certificate_pem() + &new.certificate_pem()));
    send_until(&secured, "reloaded the keystore", 1);
    secured.write("truststore", &new.certificate_pem());
    send_until(&secured, "reloaded the keystore", 2);
    assert!(producer.wait().unwrap().success());
    secured
        .run("kafka-configs --alter --user alice --add-config SCRAM-SHA-256=[password=second]")
        .unwrap();
    secured.use_password("second");

    // Restart a node, so that it has to open new connections to the other nodes.
    secured.cluster.kill9(1).unwrap();
    secured.cluster.node(1).unwrap().start().unwrap();
    secured.cluster.nodes()[0].wait_until_ready(60).unwrap();
    let stored = || -> Option<usize> {
        let ends = secured.run("kafka-get-offsets --topic load").ok()?;
        ends.lines()
            .map(|line| line.rsplit(':').next()?.parse::<usize>().ok())
            .sum()
    };
    wait_until(&format!("{sent} records"), 60, || {
        Ok((stored() == Some(sent)).then_some(()))
    })
    .unwrap();
}

#[test]
fn a_certificate_of_another_cluster_is_refused_as_a_setting_and_from_a_node() {
    let (ours, theirs) = (Authority::new("ours").unwrap(), Authority::new("theirs").unwrap());
    let mut secured = Secured::start(3, &ours);
    let foreign = secured.write("foreign", &keystore(&theirs));
    let set = |file: &str| {
        secured.run(&format!(
            "kafka-configs --alter --broker 1 --add-config listener.name.plaintext.ssl.keystore.location={file}"
        ))
    };
    let refusal = set(&foreign).unwrap_err();
    assert!(refusal.contains("CN=theirs"), "{refusal}");
    set(&secured.write("renewed", &keystore(&ours))).unwrap();
    secured.cluster.nodes()[0]
        .wait_for_log("reloaded the keystore", 30)
        .unwrap();

    // Node 3 gets a certificate of a foreign CA. It still trusts this cluster, and knows the cluster's id and
    // passwords.
    let both = secured.write("both", &(ours.certificate_pem() + &theirs.certificate_pem()));
    let stranger = secured.cluster.node(3).unwrap();
    stranger.kill9().unwrap();
    stranger.set_property("ssl.keystore.location", &foreign).unwrap();
    stranger.set_property("ssl.truststore.location", &both).unwrap();
    stranger.start().unwrap();
    stranger
        .wait_for_log("failed to authenticate to another node", 60)
        .unwrap();
    assert_eq!(stranger.http_get("readyz").unwrap().0, 503);
    secured.cluster.nodes()[0]
        .wait_for_log("refused an inter-node connection", 60)
        .unwrap();
}
