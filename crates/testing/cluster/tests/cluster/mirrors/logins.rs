//! A move from a source with TLS, SCRAM and ACLs, and the permissions on both sides.

use std::fs;

use cluster::ClusterBuilder;
use processes::free_ports;
use rdkafka::producer::Producer as _;
use tempfile::TempDir;
use tls::Authority;

use super::clients::{ORDERS, PATIENCE};
use super::sites::{SECRETS, STOP, Site, create, nodes_with_acls, two_sites};

/// Stores that `keytool` has made.
const STORES: &str = "../../io/tls/testdata/generated";

/// One node with a second listener, which demands a certificate and the password of the user `mover`.
struct Secured {
    site: Site,
    address: String,
    files: TempDir,
}

impl Secured {
    fn start(builder: ClusterBuilder) -> Self {
        let (files, authority) = (tempfile::tempdir().unwrap(), Authority::new("authority").unwrap());
        let keystore = files.path().join("node.pem");
        fs::write(&keystore, authority.issue("node", &["127.0.0.1"]).unwrap()).unwrap();
        fs::write(files.path().join("authority.pem"), authority.certificate_pem()).unwrap();
        let truststore = fs::canonicalize(format!("{STORES}/trust.pem")).unwrap();
        let builder = builder
            .property(
                "listener.security.protocol.map",
                "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL",
            )
            .property("ssl.keystore.location", keystore.to_str().unwrap())
            .property("ssl.truststore.location", truststore.to_str().unwrap())
            .property("listener.name.secure.ssl.client.auth", "required")
            .property("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .property("klamm.bootstrap.scram", "SCRAM-SHA-256=[name=mover,password=sesame-1]");
        let mut cluster = builder.prepare_only().unwrap();
        let (node, address) = (&cluster.nodes()[0], format!("127.0.0.1:{}", free_ports(1).unwrap()[0]));
        let listeners = format!("PLAINTEXT://{},SECURE://{address}", node.address());
        node.set_property("advertised.listeners", &listeners).unwrap();
        node.set_property(
            "listeners",
            &format!("{listeners},CONTROLLER://127.0.0.1:{}", node.ports().controller),
        )
        .unwrap();
        cluster.start_all().unwrap();
        cluster.nodes()[0].wait_until_ready(60).unwrap();
        Self {
            site: Site(cluster),
            address,
            files,
        }
    }

    /// Writes a client's properties with this password of `mover`, and returns their path.
    fn login(&self, password: u8) -> String {
        let folder = self.files.path().display();
        let text = format!(
            "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\nacks=all\n\
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
             username=\"mover\" password=\"sesame-{password}\";\nssl.truststore.location={folder}/authority.pem\n\
             ssl.keystore.location={STORES}/keytool.jks\nssl.keystore.password=store-secret\nssl.key.password=key-secret\n"
        );
        let path = format!("{folder}/client-{password}.properties");
        fs::write(&path, text).unwrap();
        path
    }
}

#[test]
fn records_transactions_offsets_and_acls_move_from_a_secured_source() {
    let source = Secured::start(nodes_with_acls(1).property("log.retention.ms", "-1"));
    let (old, new) = (&source.site, Site(nodes_with_acls(2).start().unwrap()));
    old.run("topic create orders --partitions 2");
    old.write(ORDERS, "gone a");
    old.delete_before(ORDERS, 1);
    old.begin(ORDERS, "aborted").abort_transaction(PATIENCE).unwrap();
    old.wait_for_offset(ORDERS, 4);
    old.begin(ORDERS, "b c").commit_transaction(PATIENCE).unwrap();
    old.commit("billing", ORDERS, 5);
    old.run("acl allow app --producer --consumer --topic orders --group billing");
    old.run("acl allow mover describe --topic * --group * --cluster");

    let (create, first, second) = (create("old", &source.address), source.login(1), source.login(2));
    new.refuses(&create, "--mirror-config");
    new.refuses(&format!("{create} --mirror-config {second}"), "invalid credentials");
    new.says(
        &format!("{create} --mirror-config {first}"),
        "a mirror doesn't use acks",
    );
    new.refuses("mirror start old", "give it Read and DescribeConfigs");
    old.run("acl allow mover read,describe-configs --topic *");
    new.says("mirror start old --wait", "1 topic (orders) with 2 partitions");

    // That ends the connections that have logged in with the first password.
    old.spawn("user passwd mover").input("sesame-2\n").end(0, "");
    new.comes_to_say("mirror describe old", "invalid credentials");
    old.wait_for_offset(ORDERS, 7);
    old.write(ORDERS, "d");
    new.refuses(
        "mirror alter old --set sasl.password=sesame-2",
        "replaces the whole login",
    );
    new.run(&format!("mirror alter old --mirror-config {second}"));
    new.catch_up();
    new.says("mirror describe old --partitions", "sasl.jaas.config=[hidden]");
    new.says("mirror list --output json", "[hidden]");
    new.refuses("mirror check old --records", "add --mirror-config");
    new.says(
        &format!("mirror check old --records --mirror-config {second}"),
        "the same in 2 partitions",
    );
    new.says("mirror check old --group billing", "can move");
    new.run(STOP);
    assert_eq!(new.read(ORDERS), old.read(ORDERS));
    new.run("mirror delete old");

    // Once retention has deleted an equally old record of another topic, it has had its chance with these.
    new.run("topic create brief");
    new.write(("brief", 0), "expired");
    new.comes_to_have(("brief", 0), "");
    new.begin(ORDERS, "e").commit_transaction(PATIENCE).unwrap();
    new.comes_to_have(ORDERS, "1:a 4:b 5:c 7:d 8:e");
    assert_eq!(new.committed("billing", ORDERS), 5);
    assert_eq!(new.run("acl list app"), old.run("acl list app"));
    for node in new.0.nodes().iter().chain(old.0.nodes()) {
        let shown = node.log() + &node.http_get("metrics").unwrap().1;
        assert!(!SECRETS.iter().any(|secret| shown.contains(secret)), "{shown}");
    }
}

#[test]
fn looking_needs_describe_on_the_cluster_and_changing_needs_alter() {
    let (old, secured) = (
        Site(nodes_with_acls(1).start().unwrap()),
        Secured::start(nodes_with_acls(1)),
    );
    old.run("topic create orders");
    let (new, login) = (
        &secured.site,
        format!("-b {} --command-config {}", secured.address, secured.login(1)),
    );
    let run_all = |calls: &[&str], code, text| {
        for call in calls {
            new.spawn(&format!("mirror {call} {login}")).end(code, text);
        }
    };
    new.run(&create("old", &old.0.bootstrap()));
    new.run("mirror start old");
    new.catch_up();
    let (looks, another) = (
        ["list", "describe old", "check old"],
        format!("create other --from {}", old.0.bootstrap()),
    );
    let changes = [
        &another,
        "alter old --set client.id=a",
        "start old",
        "pause old",
        "resume old",
        "stop old --quiet-for 0",
        "stop old --force --yes",
        "delete old",
    ];
    run_all(&looks, 1, "CLUSTER_AUTHORIZATION_FAILED");
    new.run("acl allow mover describe --cluster");
    run_all(&looks, 0, "");
    run_all(&changes, 1, "CLUSTER_AUTHORIZATION_FAILED");
    assert_eq!(new.status()["state"], "MIRRORING");
    new.run("acl allow mover alter --cluster");
    run_all(&changes, 0, "");
}

#[test]
fn the_acl_that_fences_the_source_does_not_lock_the_new_cluster() {
    let (old, new) = two_sites(&nodes_with_acls(1));
    old.run("acl allow app --producer --topic orders");
    new.run("mirror start old --wait");
    old.run("acl deny * write --topic orders");
    new.refuses(
        "mirror check old",
        "it was copied from the source, and refuses these clients",
    );
    let stop = new.spawn(STOP);
    stop.wait_for("refuses these clients");
    let open = old.begin(ORDERS, "a");
    old.run("acl remove * write --topic orders --deny");
    new.comes_to_say("acl list --deny --output json", "[]");

    // A fence that is set during the stop stays on the source.
    old.run("acl deny * write --topic orders");
    open.commit_transaction(PATIENCE).unwrap();
    stop.end(0, "Stopped 1 topic");
    new.run("acl check app write --topic orders");
}

#[test]
fn a_source_without_its_topics_removes_no_acl() {
    let (old, new) = two_sites(&nodes_with_acls(1));
    old.run("acl allow app read --topic orders");
    new.run("mirror start old --wait");
    new.comes_to_say("acl list", "User:app");
    old.run("topic delete orders");
    old.run("topic create later");
    new.comes_to_say("topic list", "later");
    old.run("acl remove app read --topic orders");
    new.comes_to_say("mirror describe old", "it may have lost its metadata");
    new.run("mirror stop old --force --yes");
    new.run("acl check app read --topic orders");
}

#[test]
fn a_failback_waits_until_a_revoked_acl_is_gone() {
    let (old, new) = two_sites(&nodes_with_acls(1));
    old.run("acl allow eve read --topic orders");
    new.run("mirror start old --wait");
    new.comes_to_say("acl list", "User:eve");
    new.run("mirror stop old --force --yes");
    new.run("acl remove eve read --topic orders");
    new.comes_to_say("acl list --output json", "[]");
    old.run(&create("back", &new.0.bootstrap()));
    old.run("mirror start back --truncate --wait");
    for call in ["check", "check --group billing", "stop"] {
        old.refuses(&format!("mirror {call} back"), "may have been revoked");
    }
    old.run("acl remove eve read --topic orders");
    old.comes_to_say("mirror check back", "Nothing is missing");
    old.run("mirror stop back --quiet-for 0");
}

#[test]
fn a_wildcard_opens_no_group_of_this_cluster() {
    let (old, new) = two_sites(&nodes_with_acls(1));
    new.run("topic create native");
    old.commit("billing", ORDERS, 0);
    old.run("acl allow app read --group *");
    new.run("mirror start old --wait");
    new.comes_to_say("acl list app", "billing");
    new.refuses("acl check app read --group native", "denied");
    old.run("acl allow app write --transactional-id app-*");
    new.refuses("mirror check old", "it isn't copied");
    new.run("acl allow app write --transactional-id app-eu-*");
    new.comes_to_say("mirror check old", "Nothing is missing");
}

#[test]
fn the_deny_of_a_group_refuses_its_members_on_the_standby_too() {
    let (old, new) = two_sites(&nodes_with_acls(1));
    old.run("user groups carol --add guests");
    old.run("acl deny Group:guests all --topic orders");
    old.run("acl allow * read --topic orders");
    new.run("mirror start old");
    new.comes_to_say("acl check ann read --topic orders", "allowed: ");
    new.refuses("acl check carol read --topic orders", "DENY User:carol");

    new.run("user groups carol --add guests");
    new.comes_to_say("acl check carol read --topic orders", "DENY Group:guests");
    old.run("user groups carol --remove guests");
    new.comes_to_say("mirror check old", "only this cluster has carol in Group:guests");
}
