//! Keystores and truststores that are set at run time (LISTEN-2).

use std::fs;
use std::process::Command;

use cluster::{Cluster, ClusterBuilder, klamm_binary, wait_until};
use tempfile::TempDir;
use tls::Authority;

const STORE: &str = "listener.name.plaintext.ssl";

/// A node that requires client certificates. Its file names the stores of the authority `old`.
struct Setup {
    cluster: Cluster,
    files: TempDir,
}

impl Setup {
    fn start() -> Self {
        let files = tempfile::tempdir().unwrap();
        let path = |name: &str| files.path().join(name).display().to_string();
        let write = |name: &str, text: String| fs::write(path(name), text).unwrap();
        let (old, new) = (Authority::new("old").unwrap(), Authority::new("new").unwrap());
        write("both.ca", old.certificate_pem() + &new.certificate_pem());
        for (name, authority) in [("old", &old), ("new", &new)] {
            write(&format!("{name}.ca"), authority.certificate_pem());
            write(&format!("{name}.key"), authority.issue("node", &["127.0.0.1"]).unwrap());
        }
        // Each client is named after its own authority and the authorities that it trusts.
        for (own, trusted) in [("old", "both"), ("new", "new")] {
            let (keystore, truststore) = (path(&format!("{own}.key")), path(&format!("{trusted}.ca")));
            let stores = format!("ssl.keystore.location={keystore}\nssl.truststore.location={truststore}");
            let settings = format!("security.protocol=SSL\nssl.keystore.type=PEM\nssl.truststore.type=PEM\n{stores}");
            write(&format!("{own}-{trusted}"), settings);
        }
        let mut cluster = ClusterBuilder::new(1)
            .property("listener.security.protocol.map", "PLAINTEXT:SSL,CONTROLLER:PLAINTEXT")
            .property("ssl.client.auth", "required")
            .property("ssl.keystore.type", "PEM")
            .property("ssl.truststore.type", "PEM")
            .property("ssl.keystore.location", &path("old.key"))
            .property("ssl.truststore.location", &path("old.ca"))
            .prepare_only()
            .unwrap();
        cluster.start_all().unwrap();
        cluster.nodes()[0].wait_until_ready(60).unwrap();
        Self { cluster, files }
    }

    fn path(&self, name: &str) -> String {
        self.files.path().join(name).display().to_string()
    }

    fn run(&self, client: &str, line: &str) -> Result<String, String> {
        let output = Command::new(klamm_binary().unwrap())
            .args(line.split(' '))
            .args(["--bootstrap-server", &self.cluster.nodes()[0].address()])
            .args(["--command-config", &self.path(client)])
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    fn set(&self, client: &str, settings: &str) -> Result<String, String> {
        self.run(
            client,
            &format!("kafka-configs --alter --broker 1 --add-config {settings}"),
        )
    }

    fn restart(&mut self) {
        let node = self.cluster.node(1).unwrap();
        node.kill9().unwrap();
        node.start().unwrap();
    }
}

#[test]
fn the_first_connection_after_a_restart_meets_the_dynamic_stores() {
    let mut setup = Setup::start();
    let (keystore, truststore) = (setup.path("new.key"), setup.path("new.ca"));
    let stores = format!("{STORE}.keystore.location={keystore},{STORE}.truststore.location={truststore}");
    setup.set("old-both", &stores).unwrap();

    setup.restart();
    // The client of the removed authority is the first to connect. It must never be served.
    wait_until("a refused certificate", 60, || {
        assert!(setup.run("old-both", "topic list --timeout 1s").is_err());
        // The log begins before the restart, where the tool that changed the stores may have been refused too.
        let log = setup.cluster.nodes()[0].log();
        let since_restart = log.split_once("applied the dynamic settings").map(|(_, rest)| rest);
        Ok(since_restart
            .is_some_and(|lines| lines.contains("failed authentication"))
            .then_some(()))
    })
    .unwrap();
    setup.run("new-new", "topic list").unwrap();
    // The line of the reload is from before the restart. Afterwards, the node had the stores before any reload.
    let log = setup.cluster.nodes()[0].log();
    assert_eq!(log.matches("reloaded the keystore").count(), 1, "{log}");

    // The node doesn't fall back to the stores of its file.
    setup.cluster.node(1).unwrap().kill9().unwrap();
    fs::remove_file(&truststore).unwrap();
    let node = setup.cluster.node(1).unwrap();
    node.start().unwrap();
    assert!(!node.wait_for_exit(60).unwrap().success());
    assert!(node.log().contains("set at run time can't be loaded"), "{}", node.log());
}

#[test]
fn an_empty_truststore_is_refused_and_a_secret_may_come_from_a_provider() {
    let setup = Setup::start();
    let refusal = setup
        .set("old-both", &format!("{STORE}.truststore.location="))
        .unwrap_err();
    assert!(refusal.contains("all public CAs"), "{refusal}");
    setup.run("old-both", "topic list").unwrap();

    let provider = "config.providers=dir,\
                    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider";
    let trust = |file: &str| {
        let variable = format!("${{dir:{}:{file}}}", setup.files.path().display());
        let inline = format!("{STORE}.truststore.location=,{STORE}.truststore.certificates={variable}");
        setup.set("old-both", &format!("{provider},{inline}"))
    };
    let refusal = trust("absent.ca").unwrap_err();
    assert!(refusal.contains("has no file absent.ca"), "{refusal}");
    trust("both.ca").unwrap();
    let client = fs::read_to_string(setup.path("old-both")).unwrap();
    fs::write(setup.path("new-both"), client.replace("old.key", "new.key")).unwrap();
    setup.run("new-both", "topic list").unwrap();
}
