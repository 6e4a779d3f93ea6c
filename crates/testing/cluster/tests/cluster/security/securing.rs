//! A running PLAINTEXT cluster gets TLS, SCRAM and an authorizer under load, in the six steps of
//! `docs/guide/secure-a-running-cluster.md`.
//!
//! Unlike in the guide, the clients' PLAINTEXT listener stays open. The workload and its checks need it, because their
//! librdkafka is built without TLS.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::process::{Child, Command, Output, Stdio};

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, Node, TopicSpec, Workload, WorkloadSpec, klamm_binary, wait_until};
use processes::free_ports;
use tempfile::TempDir;
use tls::Authority;

use super::secured::SCRAM;
use crate::{PARTITIONS, TOPIC, verify};

const SECONDS: u64 = 60;
const PROTOCOLS: &str = "CLIENTS:PLAINTEXT,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKER_TLS:SSL,CONTROLLER_TLS:SSL,\
                         SECURE:SASL_SSL";
/// The new listener for clients.
const SECURE: &str = "SECURE";
const PASSWORD: &str = "sesame";

/// The names of the listeners between nodes, for one security protocol.
struct Names {
    broker: &'static str,
    controller: &'static str,
}

const OLD: Names = Names {
    broker: "BROKER",
    controller: "CONTROLLER",
};
const NEW: Names = Names {
    broker: "BROKER_TLS",
    controller: "CONTROLLER_TLS",
};

#[test]
fn combined_nodes_with_static_voters_are_secured_under_load() {
    secure(ClusterBuilder::new(3), false);
}

#[test]
fn isolated_roles_with_bootstrap_servers_are_secured_under_load() {
    secure(ClusterBuilder::separate(3, 3).bootstrap_servers(), true);
}

fn secure(builder: ClusterBuilder, by_bootstrap_servers: bool) {
    let mut cluster = builder
        .property("listener.security.protocol.map", PROTOCOLS)
        .prepare_only()
        .unwrap();
    let layout = Layout::new(&cluster, by_bootstrap_servers);
    layout.configure(&cluster, &[OLD]);
    cluster.start_all().unwrap();
    cluster.wait_for_brokers(3, SECONDS).unwrap();
    cluster.create_topic(&TopicSpec::new(TOPIC, PARTITIONS, 3)).unwrap();
    let load = Workload::start(&cluster, &WorkloadSpec::new(TOPIC, PARTITIONS).producers(1)).unwrap();

    // Step 1: open the new listeners.
    let authority = Authority::new("cluster").unwrap();
    issue_certificates(&cluster, &authority);
    set(&cluster, "sasl.enabled.mechanisms", "SCRAM-SHA-512");
    set(
        &cluster,
        "listener.name.secure.scram-sha-512.sasl.jaas.config",
        &format!("{SCRAM};"),
    );
    layout.configure(&cluster, &[OLD, NEW]);
    roll(&mut cluster, &load, || ());
    layout.wait_until_described(&cluster, &[OLD, NEW]);

    // Step 2: switch the connections between nodes to the new listeners.
    layout.configure(&cluster, &[NEW, OLD]);
    roll(&mut cluster, &load, || ());
    layout.wait_until_described(&cluster, &[NEW, OLD]);

    // Step 3: move the clients to the new client listener.
    let users = Users::create(&cluster, &layout, &authority);
    users
        .run("admin", "topic create orders --partitions 1 --replication-factor 3")
        .unwrap();
    let mut application = Application::start(&users);
    application.send();

    // Step 4: remove the old listeners, and add the authorizer.
    layout.configure(&cluster, &[NEW]);
    set(
        &cluster,
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    );
    set(&cluster, "super.users", "User:CN=node;User:admin");
    set(&cluster, "allow.everyone.if.no.acl.found", "true");
    roll(&mut cluster, &load, || application.send());
    layout.wait_until_described(&cluster, &[NEW]);

    // Step 5: create the ACLs.
    for rule in [
        format!("User:ANONYMOUS --operation All --topic {TOPIC} --group *"),
        "User:ANONYMOUS --operation Describe --cluster".to_owned(),
        "User:app --producer --topic orders".to_owned(),
    ] {
        users
            .run("admin", &format!("kafka-acls --add --allow-principal {rule}"))
            .unwrap();
    }
    tool(&cluster, "kafka-topics", "--create --topic open").unwrap();
    users.run("app", "produce open allowed").unwrap();

    // Step 6: deny access to resources that have no ACL.
    set(&cluster, "allow.everyone.if.no.acl.found", "false");
    roll(&mut cluster, &load, || application.send());
    for refused in [
        tool(&cluster, "kafka-topics", "--create --topic closed"),
        users.run("app", "produce open refused"),
    ] {
        let refused = refused.unwrap_err().to_string();
        assert!(refused.to_lowercase().contains("authoriz"), "{refused}");
    }
    assert!(application.producer.wait().unwrap().success());

    let history = verify(&cluster, load);
    assert!(history.not_acked().is_empty(), "{:?}", history.not_acked().first());
    assert_eq!(cluster.error_lines(&[]), Vec::<String>::new());
}

/// The ports by node and listener, and how nodes find the quorum.
struct Layout {
    ports: BTreeMap<(i32, &'static str), u16>,
    by_bootstrap_servers: bool,
}

impl Layout {
    fn new(cluster: &Cluster, by_bootstrap_servers: bool) -> Self {
        let names = [OLD.broker, OLD.controller, NEW.broker, NEW.controller, SECURE];
        let listeners: Vec<_> = cluster
            .nodes()
            .iter()
            .flat_map(|node| names.map(|name| (node.id(), name)))
            .collect();
        let ports = free_ports(listeners.len()).unwrap();
        Self {
            ports: listeners.into_iter().zip(ports).collect(),
            by_bootstrap_servers,
        }
    }

    fn address(&self, node: &Node, name: &'static str) -> String {
        format!("127.0.0.1:{}", self.ports[&(node.id(), name)])
    }

    fn listener(&self, node: &Node, name: &'static str) -> String {
        format!("{name}://{}", self.address(node, name))
    }

    /// Configures the nodes with the `open` listeners, effective at their next start. Nodes connect to each other
    /// through `open[0]`.
    fn configure(&self, cluster: &Cluster, open: &[Names]) {
        for node in cluster.nodes() {
            let mut listeners = Vec::new();
            if node.is_broker() {
                listeners.push(format!("CLIENTS://{}", node.address()));
                listeners.extend(open.iter().map(|names| self.listener(node, names.broker)));
                if open.iter().any(|names| names.broker == NEW.broker) {
                    listeners.push(self.listener(node, SECURE));
                }
                node.set_property("inter.broker.listener.name", open[0].broker).unwrap();
            }
            if node.is_controller() {
                listeners.extend(open.iter().map(|names| self.listener(node, names.controller)));
            }
            for key in ["listeners", "advertised.listeners"] {
                node.set_property(key, &listeners.join(",")).unwrap();
            }
        }
        let names: Vec<_> = open.iter().map(|names| names.controller).collect();
        set(cluster, "controller.listener.names", &names.join(","));
        if self.by_bootstrap_servers {
            let servers: Vec<_> = controllers(cluster).map(|node| self.address(node, names[0])).collect();
            set(cluster, "controller.quorum.bootstrap.servers", &servers.join(","));
        } else {
            let voters: Vec<_> = controllers(cluster)
                .map(|node| format!("{}@{}", node.id(), self.address(node, names[0])))
                .collect();
            set(cluster, "controller.quorum.voters", &voters.join(","));
        }
    }

    /// Waits until DescribeQuorum shows exactly the `open` listeners of each controller.
    fn wait_until_described(&self, cluster: &Cluster, open: &[Names]) {
        wait_until("the controllers' listeners", SECONDS, || {
            let status = tool(cluster, "kafka-metadata-quorum", "describe --status")?;
            for node in controllers(cluster) {
                let listeners: Vec<_> = open.iter().map(|names| self.listener(node, names.controller)).collect();
                ensure!(status.contains(&format!("{listeners:?}")), "{status}");
            }
            Ok(Some(()))
        })
        .unwrap();
    }
}

/// The SCRAM users `admin` and `app`. Each user's client properties are in a file named after the user.
struct Users {
    /// The addresses of the new listener.
    bootstrap: String,
    files: TempDir,
}

impl Users {
    /// Creates the users through the old listener, and writes client properties that use the new listener.
    fn create(cluster: &Cluster, layout: &Layout, authority: &Authority) -> Self {
        let files = tempfile::tempdir().unwrap();
        fs::write(files.path().join("authority.pem"), authority.certificate_pem()).unwrap();
        let password = files.path().join("password");
        fs::write(&password, PASSWORD).unwrap();
        for user in ["admin", "app"] {
            let created = Command::new(klamm_binary().unwrap())
                .args(["user", "create", user, "--bootstrap-server", &cluster.bootstrap()])
                .stdin(fs::File::open(&password).unwrap())
                .output()
                .unwrap();
            assert!(created.status.success(), "{created:?}");
            let properties = format!(
                "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=authority.pem\n\
                 sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config={SCRAM} username={user} password={PASSWORD};"
            );
            fs::write(files.path().join(user), properties).unwrap();
        }
        let brokers = cluster.nodes().iter().filter(|node| node.is_broker());
        let servers: Vec<_> = brokers.map(|node| layout.address(node, SECURE)).collect();
        Self {
            bootstrap: servers.join(","),
            files,
        }
    }

    fn command(&self, user: &str, line: &str) -> Command {
        let mut command = Command::new(klamm_binary().unwrap());
        command
            .args(line.split(' '))
            .args(["--bootstrap-server", &self.bootstrap, "--command-config", user])
            .current_dir(&self.files);
        command
    }

    /// Runs a command as this user, and returns its output.
    fn run(&self, user: &str, line: &str) -> anyhow::Result<String> {
        printed(self.command(user, line).output()?)
    }
}

/// A producer of the user `app` that keeps running during the rolling restarts. It exits when its standard input
/// closes.
struct Application<'a> {
    users: &'a Users,
    producer: Child,
    sent: usize,
}

impl<'a> Application<'a> {
    fn start(users: &'a Users) -> Self {
        let mut command = users.command("app", "produce orders");
        Self {
            users,
            producer: command.stdin(Stdio::piped()).spawn().unwrap(),
            sent: 0,
        }
    }

    /// Sends a record, and waits until the topic has exactly the records sent so far.
    fn send(&mut self) {
        writeln!(self.producer.stdin.as_mut().unwrap(), "order").unwrap();
        self.sent += 1;
        let expected = format!("orders:0:{}\n", self.sent);
        wait_until(&expected, SECONDS, || {
            let end = self.users.run("admin", "kafka-get-offsets --topic orders")?;
            ensure!(end == expected, "{end}");
            Ok(Some(()))
        })
        .unwrap();
    }
}

fn controllers(cluster: &Cluster) -> impl Iterator<Item = &Node> {
    cluster.nodes().iter().filter(|node| node.is_controller())
}

fn set(cluster: &Cluster, key: &str, value: &str) {
    for node in cluster.nodes() {
        node.set_property(key, value).unwrap();
    }
}

fn issue_certificates(cluster: &Cluster, authority: &Authority) {
    for node in cluster.nodes() {
        let own = authority.issue("node", &["127.0.0.1"]).unwrap();
        for (store, pem) in [("keystore", own), ("truststore", authority.certificate_pem())] {
            let path = node.properties_path().with_file_name(format!("{store}.pem"));
            fs::write(&path, pem).unwrap();
            node.set_property(&format!("ssl.{store}.type"), "PEM").unwrap();
            node.set_property(&format!("ssl.{store}.location"), path.to_str().unwrap())
                .unwrap();
        }
    }
    set(cluster, "ssl.client.auth", "required");
}

/// Restarts the nodes one by one. With separate roles, the order alternates between brokers and controllers. That way
/// each role has to work with both the old and the new settings of the other role.
fn roll(cluster: &mut Cluster, load: &Workload, mut after_each_restart: impl FnMut()) {
    let mut ids: Vec<i32> = cluster.nodes().iter().map(Node::id).collect();
    ids.sort_by_key(|id| id % 100);
    for id in ids {
        cluster.terminate(id).unwrap();
        cluster.restart(id).unwrap();
        for node in cluster.nodes() {
            node.wait_until_ready(SECONDS).unwrap();
        }
        cluster.wait_for_isr(TOPIC, 3, SECONDS).unwrap();
        load.wait_for_acks(200, SECONDS).unwrap();
        after_each_restart();
    }
}

/// Runs one of Kafka's tools, and returns its output.
fn tool(cluster: &Cluster, name: &str, arguments: &str) -> anyhow::Result<String> {
    let line = format!("{name} --bootstrap-server {} {arguments}", cluster.bootstrap());
    printed(cluster.klamm(&line.split(' ').collect::<Vec<_>>())?)
}

/// The standard output of a successful command.
fn printed(output: Output) -> anyhow::Result<String> {
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}
