//! Nodes that the container image's start script configures from the variables of Kafka's images.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;

use cluster::{klamm_binary, wait_until};
use processes::{ServerProcess, free_ports};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer as _};
use tempfile::TempDir;

const START_SCRIPT: &str = include_str!("../../../../../../deploy/docker/root/etc/kafka/docker/run");
const PATIENCE: Duration = Duration::from_secs(60);

struct Container {
    _process: ServerProcess,
    folder: TempDir,
    client: ClientConfig,
}

impl Container {
    /// Starts a node with these variables, and waits until it serves. `@0` and `@1` in a value stand for two free
    /// addresses. Clients use the first.
    fn start(variables: &[(&str, &str)]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let addresses = free_ports(2)
            .unwrap()
            .into_iter()
            .map(|port| format!("127.0.0.1:{port}"));
        let addresses: Vec<String> = addresses.collect();
        symlink(
            klamm_binary().unwrap().canonicalize().unwrap(),
            folder.path().join("klamm"),
        )
        .unwrap();
        let shell = START_SCRIPT.lines().next().unwrap().trim_start_matches("#!");
        let filled = |value: &str| value.replace("@0", &addresses[0]).replace("@1", &addresses[1]);
        let mut command = Command::new(shell);
        command
            .args(["-c", START_SCRIPT])
            .env_clear()
            .env("PATH", format!("{}:/usr/bin:/bin", folder.path().display()))
            .env("KAFKA_LOG_DIRS", folder.path().join("data"))
            .envs(variables.iter().map(|(name, value)| (name, filled(value))));
        let mut process = ServerProcess::new("the container".to_owned());
        process.start(&mut command, &folder.path().join("log")).unwrap();
        let mut client = ClientConfig::new();
        client.set("bootstrap.servers", &addresses[0]);
        let container = Self {
            _process: process,
            folder,
            client,
        };
        let serves = || Ok(container.log().contains("RECOVERY to RUNNING").then_some(()));
        assert!(wait_until("the node", 60, serves).is_ok(), "{}", container.log());
        container
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap()
    }

    /// Writes a record in a transaction, and reads it in a group.
    fn round_trip(&self) {
        let producer: BaseProducer = self.client.clone().set("transactional.id", "job").create().unwrap();
        producer.init_transactions(PATIENCE).unwrap();
        producer.begin_transaction().unwrap();
        producer.send(BaseRecord::<(), _>::to("orders").payload("one")).unwrap();
        producer.commit_transaction(PATIENCE).unwrap();
        let mut reader = self.client.clone();
        reader.set("group.id", "readers").set("auto.offset.reset", "earliest");
        let consumer: BaseConsumer = reader.create().unwrap();
        consumer.subscribe(&["orders"]).unwrap();
        let read = || Ok(consumer.poll(Duration::from_millis(100)).transpose()?.map(drop));
        wait_until("the record", 60, read).unwrap();
    }
}

#[test]
fn one_node_of_bitnami_needs_no_settings_for_its_quorum_groups_or_transactions() {
    let container = Container::start(&[
        ("KAFKA_CFG_NODE_ID", "0"),
        ("KAFKA_CFG_PROCESS_ROLES", "controller,broker"),
        ("KAFKA_CFG_LISTENERS", "PLAINTEXT://@0,CONTROLLER://@1"),
        ("KAFKA_CFG_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"),
        ("KAFKA_CFG_OFFSETS_TOPIC_NUM_PARTITIONS", "1"),
        ("KAFKA_CFG_TRANSACTION_STATE_LOG_NUM_PARTITIONS", "1"),
    ]);
    assert!(container.log().starts_with("Reading the settings like Bitnami's image"));
    container.round_trip();
}

#[test]
fn a_broker_for_zookeeper_keeps_its_authorizer_and_a_login_with_hyphens_and_escapes() {
    let login = "org.apache.kafka.common.security.scram.ScramLoginModule required username=admin password=other;";
    let users = "org.apache.kafka.common.security.plain.PlainLoginModule required \\\n  user_admin=\"secret\";\n";
    let mut container = Container::start(&[
        ("KAFKA_ZOOKEEPER_CONNECT", "unused:2181"),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@leftover:1"),
        ("KAFKA_LISTENERS", "INSIDE://@0,CONTROLLER://@1"),
        (
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
            "INSIDE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("KAFKA_INTER_BROKER_LISTENER_NAME", "INSIDE"),
        ("KAFKA_SASL_ENABLED_MECHANISMS", "PLAIN,SCRAM-SHA-512"),
        ("KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL", "SCRAM-SHA-512"),
        ("KAFKA_LISTENER_NAME_INSIDE_SCRAM-SHA-512_SASL_JAAS_CONFIG", login),
        ("KAFKA_LISTENER_NAME_INSIDE_PLAIN_SASL_JAAS_CONFIG", users),
        ("KAFKA_AUTHORIZER_CLASS_NAME", "kafka.security.authorizer.AclAuthorizer"),
        ("KAFKA_SUPER_USERS", "User:admin"),
        ("KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"),
        ("KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS", "1"),
        ("KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS", "1"),
    ]);
    container
        .client
        .set("security.protocol", "SASL_PLAINTEXT")
        .set("sasl.mechanism", "PLAIN")
        .set("sasl.username", "admin")
        .set("sasl.password", "secret");
    container.round_trip();
}
