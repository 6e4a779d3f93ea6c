//! A cluster with TLS and SCRAM, and commands that log in to it.

use std::fs;
use std::process::Command;

use cluster::{Cluster, ClusterBuilder, klamm_binary};
use tempfile::TempDir;
use tls::Authority;

pub(super) const SCRAM: &str = "org.apache.kafka.common.security.scram.ScramLoginModule required";
/// The configuration key for the JAAS entry with which the nodes log in to each other.
pub(super) const NODE_JAAS: &str = "listener.name.plaintext.scram-sha-256.sasl.jaas.config";

/// Nodes with SASL_SSL for clients and brokers, and SSL without client certificates for controllers.
pub(super) struct Secured {
    pub(super) cluster: Cluster,
    files: TempDir,
}

pub(super) fn keystore(authority: &Authority) -> String {
    authority.issue("node", &["127.0.0.1"]).unwrap()
}

impl Secured {
    pub(super) fn start(nodes: usize, authority: &Authority) -> Self {
        let cluster = ClusterBuilder::new(nodes)
            .property("listener.security.protocol.map", "PLAINTEXT:SASL_SSL,CONTROLLER:SSL")
            .property("ssl.keystore.type", "PEM")
            .property("ssl.truststore.type", "PEM")
            .property("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .property("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-256")
            .property(NODE_JAAS, &format!("{SCRAM} username=node password=sesame;"))
            .property("klamm.bootstrap.scram", "SCRAM-SHA-256=[name=alice,password=first]");
        let mut secured = Self {
            cluster: cluster.prepare_only().unwrap(),
            files: tempfile::tempdir().unwrap(),
        };
        let keystore = secured.write("keystore", &keystore(authority));
        let truststore = secured.write("truststore", &authority.certificate_pem());
        secured.use_password("first");
        for node in secured.cluster.nodes() {
            node.set_property("ssl.keystore.location", &keystore).unwrap();
            node.set_property("ssl.truststore.location", &truststore).unwrap();
        }
        secured.cluster.start_all().unwrap();
        for node in secured.cluster.nodes() {
            node.wait_until_ready(60).unwrap();
        }
        secured
    }

    /// Writes a file, and returns its path.
    pub(super) fn write(&self, name: &str, text: &str) -> String {
        let path = self.files.path().join(name);
        fs::write(&path, text).unwrap();
        path.display().to_string()
    }

    pub(super) fn use_password(&self, password: &str) {
        let fixed = "security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\nssl.truststore.type=PEM\nssl.truststore.location=truststore";
        self.write(
            "client",
            &format!("{fixed}\nsasl.jaas.config={SCRAM} username=alice password={password};"),
        );
    }

    pub(super) fn command(&self, line: &str) -> Command {
        let mut command = Command::new(klamm_binary().unwrap());
        command
            .args(line.split(' '))
            .args([
                "--bootstrap-server",
                &self.cluster.bootstrap(),
                "--command-config",
                "client",
            ])
            .current_dir(&self.files);
        command
    }

    pub(super) fn run(&self, line: &str) -> Result<String, String> {
        let output = self.command(line).output().unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }
}
