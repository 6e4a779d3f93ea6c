//! A node that the image's script for Strimzi starts, from settings of the operator's shape and a mock API server.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use cluster::{klamm_binary, wait_until};
use config::security::{Secret, Setting, Store, TlsConfig};
use processes::{ServerProcess, free_ports};
use serde_json::{Value, json};
use tempfile::TempDir;
use tls::Authority;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

const START_SCRIPT: &str = include_str!("../../../../../../deploy/docker/root/opt/kafka/kafka_run.sh");
/// `@0` to `@2` stand for free ports, and `@home` for the pod's folder.
const SETTINGS: &str = include_str!("strimzi.properties");
const HOST: &str = "127.0.0.1";
const CLUSTER_ID: &str = "-kU3OEVBNTcwNTJENDM2Qg";

fn stores(keystore: Option<String>, trusted: &Authority) -> TlsConfig {
    let store = |pem: String| Setting {
        key: "test".to_owned(),
        value: Store::Pem(Secret::new(pem)),
    };
    TlsConfig {
        keystore: keystore.map(store),
        truststore: Some(store(trusted.certificate_pem())),
        ..TlsConfig::default()
    }
}

/// Gives the `secrets`, by their paths, to the bearer of the token `right`. It is overloaded at first.
async fn api_server(socket: TcpListener, server: Arc<tls::Server>, secrets: Value) {
    let mut overloads = [429, 503].into_iter();
    loop {
        let Ok(accepted) = server.accept(socket.accept().await.unwrap().0).await else {
            continue;
        };
        let (mut stream, mut head) = (accepted.stream, String::new());
        while !head.ends_with("\r\n\r\n") {
            head.push(char::from(stream.read_u8().await.unwrap()));
        }
        let (status, body) = match secrets.get(head.split(' ').nth(1).unwrap()) {
            Some(data) if head.contains(": Bearer right\r\n") => (200, json!({"data": data}).to_string()),
            _ => (403, json!({"message": "no such role"}).to_string()),
        };
        let (status, body) = overloads
            .next()
            .map_or((status, body), |status| (status, String::new()));
        let response = format!("HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        stream.write_all(response.as_bytes()).await.unwrap();
        stream.flush().await.unwrap();
    }
}

struct Pod {
    process: ServerProcess,
    home: TempDir,
    runtime: Runtime,
    authority: Authority,
    /// For controllers, brokers, clients, the agent, the probe and the API server.
    ports: Vec<u16>,
}

impl Pod {
    fn new() -> Self {
        let pod = Self {
            process: ServerProcess::new("the pod".to_owned()),
            home: tempfile::tempdir().unwrap(),
            runtime: Runtime::new().unwrap(),
            authority: Authority::new("cluster").unwrap(),
            ports: free_ports(6).unwrap(),
        };
        let own = pod.authority.issue("shop-kafka", &[HOST]).unwrap();
        let (key, chain) = own.split_at(own.find("-----BEGIN CERTIFICATE").unwrap());
        let [key, chain, trusted] =
            [key, chain, pod.authority.certificate_pem().as_str()].map(|pem| BASE64_STANDARD.encode(pem));
        let secrets = json!({
            "/api/v1/namespaces/kafka/secrets/shop-all-0": {"shop-all-0.key": key, "shop-all-0.crt": chain},
            "/api/v1/namespaces/kafka/secrets/shop-trustbundle": {"cluster-ca.crt": trusted},
        });
        let kubernetes = Authority::new("kubernetes").unwrap();
        let certificate = kubernetes.issue("api", &[HOST]).unwrap();
        let server = tls::Server::new(&stores(Some(certificate), &kubernetes)).unwrap();
        let socket = pod.runtime.block_on(TcpListener::bind(pod.address(5))).unwrap();
        pod.runtime.spawn(api_server(socket, server, secrets));
        pod.write("account/ca.crt", &kubernetes.certificate_pem());
        pod.write("account/token", "right");
        pod.write("account/namespace", "kafka");
        pod.write("custom-config/cluster.id", CLUSTER_ID);
        pod.write("custom-config/metadata.version", "4.3-IV0");
        pod.write("init/rack.id", "zone-b");
        pod.write("init/external.address", "nodeport.default.address=127.0.0.1");
        pod.write("kafka_run.sh", START_SCRIPT);
        symlink(klamm_binary().unwrap().canonicalize().unwrap(), pod.path("klamm")).unwrap();
        pod
    }

    fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }

    fn address(&self, port: usize) -> String {
        format!("{HOST}:{}", self.ports[port])
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    fn log(&self) -> String {
        fs::read_to_string(self.path("log")).unwrap()
    }

    /// Starts the node. The lines in `more` win over those of [`SETTINGS`].
    fn start(&mut self, more: &str) {
        let mut settings = format!("{SETTINGS}{more}");
        for (at, port) in self.ports.iter().enumerate().take(3) {
            settings = settings.replace(&format!(":@{at}"), &format!(":{port}"));
        }
        let home = self.home.path().display().to_string();
        self.write("custom-config/server.config", &settings.replace("@home", &home));
        self.write("log", "");
        let mut command = Command::new("/bin/bash");
        command
            .arg(self.path("kafka_run.sh"))
            .arg(format!("--strimzi-agent={}", self.address(3)))
            .arg(format!("--strimzi-probe={}", self.address(4)))
            .env_clear()
            .env("PATH", format!("{home}:/usr/bin:/bin"))
            .env("KAFKA_LOG_DIRS", self.path("default-of-the-image"))
            .env("KLAMM_SERVICE_ACCOUNT_DIR", self.path("account"))
            .env("KUBERNETES_SERVICE_HOST", HOST)
            .env("KUBERNETES_SERVICE_PORT", self.ports[5].to_string());
        let log = self.path("log");
        self.process.start(&mut command, &log).unwrap();
    }

    /// The output of a command, if it succeeds.
    fn klamm(&self, line: &str) -> anyhow::Result<String> {
        let mut command = Command::new(self.path("klamm"));
        command.args(line.split(' ')).env("KLAMM_BOOTSTRAP", self.address(2));
        let output = command.output()?;
        anyhow::ensure!(output.status.success(), "{output:?}\n{}", self.log());
        Ok(String::from_utf8(output.stdout)?)
    }

    fn probe(&self) -> anyhow::Result<String> {
        self.klamm(&format!("healthcheck --url http://{}/v1/ready", self.address(4)))
    }

    fn start_ready(&mut self, more: &str) {
        self.start(more);
        wait_until("the probe", 60, || self.probe().map(Some)).unwrap();
    }

    /// What the agent sends to a client with a certificate of this `issuer`.
    fn broker_state(&self, issuer: Option<&Authority>) -> String {
        let certificate = issuer.map(|issuer| issuer.issue("cluster-operator", &[]).unwrap());
        let client = tls::Client::new(&stores(certificate, &self.authority)).unwrap();
        let mut response = Vec::new();
        // A refusal ends the exchange at any of its steps, and leaves the response empty.
        let _ = self.runtime.block_on(async {
            let mut stream = client.connect(HOST, TcpStream::connect(self.address(3)).await?).await?;
            stream
                .write_all(b"GET /v1/broker-state/ HTTP/1.1\r\nHost: a\r\n\r\n")
                .await?;
            stream.flush().await?;
            anyhow::Ok(stream.read_to_end(&mut response).await?)
        });
        String::from_utf8(response).unwrap()
    }

    fn assert_refused(&mut self, more: &str, cause: &str) {
        self.start(more);
        let status = wait_until("the refusal", 60, || self.process.exited()).unwrap();
        let log = self.log();
        assert!(
            !status.success() && log.contains(cause) && !log.contains("PRIVATE KEY"),
            "{log}"
        );
    }
}

#[test]
fn a_node_starts_from_strimzis_settings_and_takes_its_metadata_to_another_volume() {
    let mut pod = Pod::new();
    pod.start_ready("");
    let cluster = pod.klamm("cluster describe").unwrap();
    assert!(cluster.contains(CLUSTER_ID) && cluster.contains("zone-b"), "{cluster}");
    assert!(pod.broker_state(Some(&pod.authority)).ends_with(r#"{"brokerState":3}"#));
    assert_eq!(pod.broker_state(None), "");
    assert_eq!(pod.broker_state(Some(&Authority::new("clients").unwrap())), "");
    pod.klamm("topic create orders").unwrap();
    pod.klamm("produce orders kept").unwrap();

    pod.process.kill().unwrap();
    pod.start_ready("metadata.log.dir=@home/data-1/kafka-log0");
    assert!(!pod.path("data-0/kafka-log0/__cluster_metadata-0").exists());
    assert_eq!(
        pod.klamm("consume orders --from-beginning --max-messages 1").unwrap(),
        "kept\n"
    );
}

#[test]
fn without_a_quorum_a_controller_is_ready_and_a_broker_is_starting() {
    let voters = format!(
        "controller.quorum.voters=0@{HOST}:@0,1@{HOST}:{}",
        free_ports(1).unwrap()[0]
    );
    let mut pod = Pod::new();
    pod.start(&voters);
    let is_starting = || pod.broker_state(Some(&pod.authority)).ends_with(r#"{"brokerState":1}"#);
    wait_until("the state", 60, || Ok(is_starting().then_some(()))).unwrap();
    assert!(pod.probe().is_err());

    let listener = "listeners=CONTROLPLANE-9090://127.0.0.1:@0";
    Pod::new().start_ready(&format!(
        "{voters}\nprocess.roles=controller\n{listener}\nadvertised.{listener}"
    ));
}

#[test]
fn without_tls_between_nodes_the_operator_reaches_the_agent_and_the_controller() {
    let mut pod = Pod::new();
    pod.start_ready(
        "listener.security.protocol.map=CONTROLPLANE-9090:PLAINTEXT,REPLICATION-9091:PLAINTEXT,OUTSIDE-9094:PLAINTEXT",
    );
    let (agent, controller) = (pod.address(3), pod.address(0));
    pod.klamm(&format!("healthcheck --url http://{agent}/v1/broker-state/"))
        .unwrap();
    pod.klamm(&format!("quorum describe --bootstrap-controller {controller}"))
        .unwrap();
}

#[test]
fn what_cant_work_ends_the_start_with_its_cause() {
    let mut pod = Pod::new();
    pod.assert_refused("metric.reporters=a.CruiseControlMetricsReporter", "spec.cruiseControl");
    pod.assert_refused(
        "listener.name.controlplane-9090.ssl.client.auth=none",
        "strimzi.io/internal-cluster-security",
    );
    pod.assert_refused("authorizer.class.name=a.B", "Java classes can't be loaded");
    let segment = "data-1/kafka-log0/__cluster_metadata-0/00000000000000000000.log";
    pod.write(segment, "records");
    pod.assert_refused("", "metadata log of an Apache Kafka node");
    assert!(pod.path(segment).exists());
    pod.write("account/token", "wrong");
    pod.assert_refused(
        "",
        "kafka/shop-all-0: the API server answers 403 Forbidden: no such role",
    );
    pod.write("account/ca.crt", &pod.authority.certificate_pem());
    pod.assert_refused("", "the request to the API server");
}
