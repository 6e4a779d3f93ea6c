//! A running PLAINTEXT cluster gets TLS between all nodes and an authorizer, in rolling restarts under load.

use std::collections::BTreeMap;
use std::fs;

use anyhow::ensure;
use cluster::{Cluster, ClusterBuilder, Node, TopicSpec, Workload, WorkloadSpec, wait_until};
use processes::free_ports;
use tls::Authority;

use crate::{PARTITIONS, TOPIC, verify};

const SECONDS: u64 = 60;
const PROTOCOLS: &str = "CLIENTS:PLAINTEXT,BROKER:PLAINTEXT,CONTROLLER:PLAINTEXT,BROKER_TLS:SSL,CONTROLLER_TLS:SSL";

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

    issue_certificates(&cluster);
    layout.configure(&cluster, &[OLD, NEW]);
    roll(&mut cluster, &load);
    layout.wait_until_described(&cluster, &[OLD, NEW]);

    layout.configure(&cluster, &[NEW, OLD]);
    roll(&mut cluster, &load);
    layout.wait_until_described(&cluster, &[NEW, OLD]);

    layout.configure(&cluster, &[NEW]);
    set(
        &cluster,
        "authorizer.class.name",
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    );
    set(&cluster, "super.users", "User:CN=node");
    set(&cluster, "allow.everyone.if.no.acl.found", "true");
    roll(&mut cluster, &load);
    layout.wait_until_described(&cluster, &[NEW]);

    // The ACL on the cluster resource is created last, because this client can't create ACLs once it exists.
    for rule in [
        format!("--operation All --topic {TOPIC} --group *"),
        "--operation Describe --cluster".to_owned(),
    ] {
        tool(
            &cluster,
            "kafka-acls",
            &format!("--add --allow-principal User:ANONYMOUS {rule}"),
        )
        .unwrap();
    }
    tool(&cluster, "kafka-topics", "--create --topic open").unwrap();
    set(&cluster, "allow.everyone.if.no.acl.found", "false");
    roll(&mut cluster, &load);
    let refused = tool(&cluster, "kafka-topics", "--create --topic closed")
        .unwrap_err()
        .to_string();
    assert!(refused.to_lowercase().contains("authoriz"), "{refused}");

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
        let names = [OLD.broker, OLD.controller, NEW.broker, NEW.controller];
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

    /// Gives the nodes the `open` listeners from their next start on. Nodes connect to each other through `open[0]`.
    fn configure(&self, cluster: &Cluster, open: &[Names]) {
        for node in cluster.nodes() {
            let mut listeners = Vec::new();
            if node.is_broker() {
                listeners.push(format!("CLIENTS://{}", node.address()));
                listeners.extend(open.iter().map(|names| self.listener(node, names.broker)));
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

fn controllers(cluster: &Cluster) -> impl Iterator<Item = &Node> {
    cluster.nodes().iter().filter(|node| node.is_controller())
}

fn set(cluster: &Cluster, key: &str, value: &str) {
    for node in cluster.nodes() {
        node.set_property(key, value).unwrap();
    }
}

fn issue_certificates(cluster: &Cluster) {
    let authority = Authority::new("cluster").unwrap();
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

/// Restarts one node after the other. Nodes with a single role alternate between brokers and controllers, so that each
/// role meets both the old and the new settings of the other role.
fn roll(cluster: &mut Cluster, load: &Workload) {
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
    }
}

/// Runs one of Kafka's tools, and returns its output.
fn tool(cluster: &Cluster, name: &str, arguments: &str) -> anyhow::Result<String> {
    let line = format!("{name} --bootstrap-server {} {arguments}", cluster.bootstrap());
    let output = cluster.klamm(&line.split(' ').collect::<Vec<_>>())?;
    ensure!(output.status.success(), "{output:?}");
    Ok(String::from_utf8(output.stdout)?)
}
