//! Who gets into the console, and what they see there.

use std::fs;
use std::io::Read as _;
use std::net::TcpListener;

use cluster::{Cluster, ClusterBuilder, ConsoleProcess, Visitor, wait_until};
use tempfile::NamedTempFile;

use super::secured::{NODE_JAAS, SCRAM};

const SECONDS: u64 = 60;
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The address at which the first node has said that it serves the console.
fn address(cluster: &Cluster) -> String {
    let log = cluster.nodes()[0].log();
    let (_, rest) = log.rsplit_once("console=http://").unwrap();
    rest.split_whitespace().next().unwrap().to_owned()
}

fn page_with(visitor: &mut Visitor, path: &str, text: &str) -> String {
    let shown = || Ok(Some(visitor.get(path)?.body).filter(|body| body.contains(text)));
    wait_until(&format!("{text} in {path}"), SECONDS, shown).unwrap()
}

fn sign_in(visitor: &mut Visitor, user: &str, password: &str) -> u16 {
    let fields = [("user", user), ("password", password)];
    visitor.post("/sign-in", &fields).unwrap().status
}

#[test]
fn a_node_serves_an_open_cluster_only_on_loopback_and_changes_nothing_without_the_switch() {
    let builder = ClusterBuilder::new(1).property("klamm.console.listener", "0.0.0.0:0");
    let mut cluster = builder.prepare_only().unwrap();
    let node = cluster.node(1).unwrap();
    node.start().unwrap();
    assert!(!node.wait_for_exit(SECONDS).unwrap().success());
    assert!(
        node.log().contains("beyond loopback the console needs TLS"),
        "{}",
        node.log()
    );

    node.set_property("klamm.console.listener", "127.0.0.1:0").unwrap();
    node.start().unwrap();
    node.wait_until_ready(SECONDS).unwrap();
    let exposed = cluster.klamm(&["console", "--listen", "0.0.0.0:0"]).unwrap();
    assert!(
        String::from_utf8_lossy(&exposed.stderr).contains("has no SASL"),
        "{exposed:?}"
    );

    cluster.klamm_json(&["topic", "create", "orders"]).unwrap();
    let mut visitor = Visitor::of(&address(&cluster));
    assert!(!page_with(&mut visitor, "/topics", "name=orders").contains("do=create-topic"));
    let delete = "/topics?do=delete-topic&topic=orders";
    let fields = [("confirmation", "orders"), ("apply", "1")];
    assert_eq!(visitor.post(delete, &fields).unwrap().status, 403);
    let rebound = visitor.send("GET", "/topics", &[("Host", "example.org")], "").unwrap();
    assert_eq!((rebound.status, rebound.body.contains("orders")), (403, false));

    let writing = ConsoleProcess::start(&cluster.bootstrap(), &["--write"]).unwrap();
    let other_site = [("Origin", "http://example.org")];
    let forged = writing
        .visitor()
        .send("POST", delete, &other_site, "confirmation=orders&apply=1");
    assert_eq!(forged.unwrap().status, 403);
    cluster.klamm_json(&["topic", "describe", "orders"]).unwrap();
    assert_eq!(cluster.error_lines(&["beyond loopback"]), [""; 0]);
}

#[test]
fn a_node_runs_without_its_console_if_the_port_is_in_use() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let builder = ClusterBuilder::new(1).property("klamm.console.listener", &address);
    let mut cluster = builder.prepare_only().unwrap();
    cluster.start_all().unwrap();
    let node = &cluster.nodes()[0];
    node.wait_until_ready(SECONDS).unwrap();
    assert!(node.log().contains("the console's port is in use"), "{}", node.log());
}

#[test]
fn users_sign_in_and_see_only_what_their_acls_allow() {
    let users = ["ann", "bob"].map(|name| format!("SCRAM-SHA-256=[name={name},password=of-{name}]"));
    let builder = ClusterBuilder::new(1)
        .property(
            "listener.security.protocol.map",
            "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        )
        .property("sasl.enabled.mechanisms", "SCRAM-SHA-256")
        .property("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-256")
        .property(NODE_JAAS, &format!("{SCRAM} username=node password=sesame;"))
        .property("klamm.bootstrap.scram", &users.join(","))
        .property("authorizer.class.name", AUTHORIZER)
        .property("super.users", "User:node;User:ANONYMOUS")
        .property("connections.max.reauth.ms", "1500")
        .property("connection.failed.authentication.delay.ms", "0")
        .property("klamm.console.listener", "127.0.0.1:0");
    let mut cluster = builder.prepare_only().unwrap();
    cluster.start_all().unwrap();
    cluster.nodes()[0].wait_until_ready(SECONDS).unwrap();
    let file = NamedTempFile::new().unwrap();
    let login = "sasl.mechanism=SCRAM-SHA-256\nsasl.username=node\nsasl.password=sesame";
    fs::write(&file, format!("security.protocol=SASL_PLAINTEXT\n{login}")).unwrap();
    let as_node = ["--command-config", file.path().to_str().unwrap()];
    let klamm = |line: &str| {
        let output = cluster.klamm(&Vec::from_iter(line.split(' ').chain(as_node))).unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    };
    for user in ["ann", "bob"] {
        klamm(&format!("topic create only-{user}"));
        klamm(&format!("acl allow {user} read --topic only-{user}"));
        klamm(&format!("produce only-{user} secret-of-{user}"));
    }

    let separate = ConsoleProcess::start(&cluster.bootstrap(), &[]).unwrap();
    for stranger in [separate.visitor(), Visitor::of(&address(&cluster))] {
        let (mut ann, mut bob) = (stranger.clone(), stranger.clone());
        assert_eq!(
            ann.get("/topics").unwrap().header("location"),
            Some("./sign-in?next=%2Ftopics")
        );
        assert_eq!(sign_in(&mut ann, "ann", "of-ann"), 303);
        assert_eq!(sign_in(&mut bob, "ann", "of-bob"), 403);
        assert_eq!(sign_in(&mut bob, "bob", "of-bob"), 303);
        for path in ["/topics", "/find?q=only"] {
            assert!(!page_with(&mut ann, path, "only-ann").contains("only-bob"));
            assert!(!page_with(&mut bob, path, "only-bob").contains("only-ann"));
        }
        let record = "/download?name=only-ann&record=0-0&part=value";
        assert_eq!(ann.get(record).unwrap().body, "secret-of-ann");
        assert_eq!(bob.get(record).unwrap().status, 403);
    }

    let mut bob = Visitor::of(&address(&cluster));
    sign_in(&mut bob, "bob", "of-bob");
    let mut stream = bob.open("GET", "/events?page=/topics", &[], "").unwrap();
    klamm("user delete bob");
    let mut events = String::new();
    stream.read_to_string(&mut events).unwrap();
    assert!(events.contains("event: reload"), "{events}");
    assert_eq!(bob.get("/topics").unwrap().status, 303);

    let statuses = Vec::from_iter((0..11).map(|_| sign_in(&mut bob, "bob", "of-bob")));
    assert_eq!(statuses[9..], [403, 429]);
    assert_eq!(sign_in(&mut bob, "ann", "of-ann"), 303);
    assert_eq!(sign_in(&mut bob, "a\nb", "guess"), 403);
    let line = r#"failed sign-in to the console user="a\nb" address=127.0.0.1"#;
    wait_until(line, SECONDS, || {
        Ok(cluster.nodes()[0].log().contains(line).then_some(()))
    })
    .unwrap();

    let fixed = ConsoleProcess::start(&cluster.bootstrap(), &as_node).unwrap();
    let mut owner = fixed.visitor();
    assert_eq!(owner.get("/topics").unwrap().status, 303);
    owner.get(&fixed.link[fixed.link.find("/sign-in").unwrap()..]).unwrap();
    assert!(page_with(&mut owner, "/topics", "only-ann").contains("only-bob"));
}
